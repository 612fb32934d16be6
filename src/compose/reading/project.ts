/** A project: its files, name and active services. */
import { basename, dirname, resolve } from 'node:path';
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { Budget } from '../budget.ts';
import { ComposeError } from '../errors.ts';
import type { ReportNote, Sources } from '../sources.ts';
import { type Fields, fieldsOf, isFields, itemsOf, pairsOf, stringOf, type Value, wordOf } from '../value.ts';
import type { Variables } from './interpolation.ts';
import { Loader, sections } from './loader.ts';

export interface ProjectOptions {
  /** Absolute paths; later files are merged into earlier ones. Relative paths resolve against the first file's directory. */
  files: readonly string[];
  /** Default: COMPOSE_PROJECT_NAME, else the name in the file, else the directory name. */
  name?: string | undefined;
  profiles?: readonly string[];
  /** Absolute paths. Default: `.env` beside the first file, if it exists. */
  envFiles?: readonly string[] | undefined;
  /** These override `.env`, but not the environment. */
  variables?: Variables;
  /** Selects these services and their dependencies. Omitted or empty: all. */
  services?: readonly string[];
}

export interface Project {
  name: string;
  /** Services of the active profiles. */
  services: ReadonlyMap<string, Fields>;
  inactiveServices: readonly string[];
  /** Maps each service with `network_mode: service:…` to the service whose pod it runs in. */
  hosts: ReadonlyMap<string, string>;
  /** The requested subset of `services`, in whole pods. */
  selected: ReadonlySet<string>;
  /** The directory of the first file. */
  directory: string;
  /** The name that Compose prefixes to its networks and images. Unlike `name`, it need not be a valid label value. */
  prefix: string;
  volumes: ReadonlyMap<string, Value>;
  networks: ReadonlyMap<string, Value>;
  secrets: ReadonlyMap<string, Value>;
  configs: ReadonlyMap<string, Value>;
  variables: Variables;
  /** The absolute paths of `--env-file`. */
  envFiles: readonly string[];
  /** What is left after reading the files. */
  budget: Budget;
}

/** The NetworkPolicy of each service lists all the others. More active services are refused. */
const servicesMax = 1_000;

const known = new Set<string>([...sections, 'include', 'name', 'version']);

export function readProject(options: ProjectOptions, sources: Sources, report: ReportNote): Project {
  const { files, profiles = [], envFiles, services: named = [] } = options;
  const root = dirname(files[0] ?? '/');
  const loader = new Loader(root, sources, report);
  const given = loader.variables(root, envFiles, (name) => ownProperty(sources.environment, name) ?? options.variables?.(name));
  const [written, fromVariable] = [loader.name(files, given), given('COMPOSE_PROJECT_NAME')];
  const wantedName = options.name || fromVariable || wordOf(written) || basename(root);
  const prefix = normalized(wantedName);
  const file = loader.shown(files[0] ?? '');
  if (prefix === '') {
    const fix = 'choose one with -p, or with name: in the file. If you have deployed it before, its name is "compose"';
    throw new ComposeError({ file }, `"${wantedName}" is no project name, since it has no ASCII letter or digit; ${fix}`);
  }
  if (written && fromVariable && !options.name && normalized(stringOf(written)) !== prefix) {
    const text = `is overridden by COMPOSE_PROJECT_NAME; to use it: -p ${stringOf(written)}`;
    report({ location: written.location, of: 'name', text });
  }
  const variables: Variables = (name) => (name === 'COMPOSE_PROJECT_NAME' ? prefix : given(name));
  const whole = loader.load(files, root, variables);
  for (const [key, value] of whole) {
    if (!known.has(key) && !key.startsWith('x-')) report({ location: value.location, of: key, text: 'is ignored' });
  }
  const sectionFields = (section: (typeof sections)[number]) => fieldsOf(whole.get(section));
  const all = new Map([...sectionFields('services')].filter((entry): entry is [string, Fields] => isFields(entry[1])));
  if (all.size === 0) throw new ComposeError({ file }, 'no services are defined');
  const unknown = named.find((service) => !all.has(service));
  if (unknown !== undefined)
    throw new ComposeError({ file }, `no such service: ${unknown}; the services are ${[...all.keys()].join(', ')}`);
  const chosen = new Set([
    ...(profiles.length > 0 ? profiles : (variables('COMPOSE_PROFILES') ?? '').split(',').map((one) => one.trim())),
    ...named.flatMap((service) => profilesOf(all.get(service)!)),
  ]);
  const isChosen = (wanted: string[]) => wanted.length === 0 || chosen.has('*') || wanted.some((one) => chosen.has(one));
  const services = new Map([...all].filter(([, service]) => isChosen(profilesOf(service))));
  if (services.size === 0)
    throw new ComposeError({ file }, 'all services belong to profiles, and none of these profiles is enabled');
  if (services.size > servicesMax)
    throw new ComposeError({ file }, `the project has more than ${servicesMax} active services; split it, or use profiles`);
  const hosts = hostsOf(services);
  return {
    name: prefix.slice(0, 63).replace(/[-_]+$/, ''),
    prefix,
    services,
    inactiveServices: [...all.keys()].filter((service) => !services.has(service)),
    hosts,
    selected: named.length > 0 ? withDependencies(named, services, hosts) : new Set(services.keys()),
    directory: root,
    volumes: sectionFields('volumes'),
    networks: sectionFields('networks'),
    secrets: sectionFields('secrets'),
    configs: sectionFields('configs'),
    variables,
    envFiles: envFiles ?? [],
    budget: loader.budget,
  };
}

const profilesOf = ({ fields }: Fields) => itemsOf(fields.get('profiles')).map(stringOf);

const normalized = (text: string) =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, '')
    .replace(/^[-_]+/, '');

/** Has no entry for a service that names a container outside the project. */
function hostsOf(services: ReadonlyMap<string, Fields>): Map<string, string> {
  const direct = (service: string) => {
    const [kind, name] = (wordOf(services.get(service)?.fields.get('network_mode')) ?? '').split(':');
    if (kind === 'service') return services.has(name ?? '') ? name : undefined;
    if (kind !== 'container') return undefined;
    return [...services].find(([, { fields }]) => wordOf(fields.get('container_name')) === name)?.[0];
  };
  const directHosts = new Map([...services.keys()].map((service) => [service, direct(service)]));
  const hosts = new Map<string, string>();
  for (const [service, { location }] of services) {
    const chain = new Set([service]);
    for (let next = directHosts.get(service); next !== undefined; next = directHosts.get(next)) {
      if (chain.has(next)) throw new ComposeError(location, `network_mode cycle: ${[...chain, next].join(', ')}`);
      chain.add(next);
      hosts.set(service, next);
    }
  }
  return hosts;
}

function withDependencies(named: readonly string[], services: Project['services'], hosts: Project['hosts']): Set<string> {
  const selected = new Set(named);
  for (const service of selected) {
    const { fields } = services.get(service)!;
    const linked = itemsOf(fields.get('links')).map((link) => stringOf(link).split(':')[0]!);
    const samePod = [...hosts].filter((pair) => pair.includes(service)).flat();
    for (const other of [...pairsOf(fields.get('depends_on')).keys(), ...linked, ...samePod])
      if (services.has(other)) selected.add(other);
  }
  return selected;
}

/** Default file names, in Compose's search order. */
const usual = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
const overriding = ['compose', 'docker-compose'].flatMap((name) => [`${name}.override.yml`, `${name}.override.yaml`]);

/**
 * Finds the files for a command run in `directory`: `named`, else COMPOSE_FILE, else the defaults. `files` is empty if there are
 * none. The directory's `.env` also applies when COMPOSE_FILE points elsewhere.
 */
export function projectFiles(
  directory: string,
  named: { files: readonly string[]; envFiles: readonly string[] },
  sources: Sources,
): Pick<ProjectOptions, 'files' | 'envFiles' | 'variables'> {
  const paths = (names: readonly string[]) => names.filter(Boolean).map((name) => resolve(directory, name));
  const listed = paths(named.envFiles.length > 0 ? named.envFiles : (sources.environment.COMPOSE_ENV_FILES ?? '').split(','));
  const envFiles = listed.length > 0 ? listed : undefined;
  if (named.files.length > 0) return { files: paths(named.files), envFiles };
  // The conversion repeats these notes.
  const loader = new Loader(directory, sources, () => {});
  const variables = loader.variables(directory, envFiles, (name) => ownProperty(sources.environment, name));
  const files = paths((variables('COMPOSE_FILE') ?? '').split(variables('COMPOSE_PATH_SEPARATOR') || ':'));
  if (files.length > 0) return { files, envFiles, ...(dirname(files[0]!) !== directory && { variables }) };
  const [first, other] = [usual, overriding].map((names) => paths(names).find((path) => sources.find(path)?.kind === 'file'));
  return { files: first ? [first, ...(other ? [other] : [])] : [], envFiles };
}
