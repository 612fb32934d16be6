/** All files of a project as one: several ones merged, `include`, `extends`, `profiles` and the variables of `.env`. */
import { basename, dirname, relative, resolve } from 'node:path';
import { ComposeError } from '../errors.ts';
import type { Place } from '../place.ts';
import type { Sources, Tell } from '../sources.ts';
import { type Fields, fieldsOf, isFields, isText, itemsOf, stringOf, type Value, wordOf } from '../value.ts';
import { composeFile } from './compose-file.ts';
import { envFile } from './env-file.ts';
import type { Variables } from './interpolation.ts';
import { mergedFiles, mergedServices } from './merging.ts';

export interface Asked {
  /** Absolute paths; later ones are merged into the earlier ones. Relative paths in them count from the folder of the first. */
  files: readonly string[];
  /** Left out: what the file says, else the folder's name. */
  name?: string | undefined;
  profiles?: readonly string[];
  /** Absolute paths. Left out: `.env` beside the first file, if it exists. */
  envFiles?: readonly string[] | undefined;
}

export interface Project {
  name: string;
  /** Those of the chosen profiles. */
  services: ReadonlyMap<string, Fields>;
  /** The services of the other profiles. */
  inactiveServices: readonly string[];
  /** The directory of the first file. */
  directory: string;
  volumes: ReadonlyMap<string, Value>;
  networks: ReadonlyMap<string, Value>;
  secrets: ReadonlyMap<string, Value>;
  configs: ReadonlyMap<string, Value>;
  variables: Variables;
}

const sections = ['services', 'volumes', 'networks', 'secrets', 'configs'] as const;
const known = new Set<string>([...sections, 'include', 'name', 'version']);
/** Files that include or extend one another: more are a circle, or nobody understands them. */
const depthMax = 20;

export function readProject({ files, name, profiles = [], envFiles }: Asked, sources: Sources, tell: Tell): Project {
  const root = dirname(files[0] ?? '/');
  const shown = (path: string) => relative(root, path) || path;
  const readFile = (path: string, from?: Place): Buffer => {
    const found = sources.find(path);
    const place = from ?? { file: shown(path) };
    if (found?.bytes) return found.bytes;
    throw new ComposeError(
      place,
      `${path} ${found === undefined ? 'does not exist' : 'is not a regular file, or is larger than 1 MiB'}`,
    );
  };
  const variablesOf = (paths: readonly string[], before: Variables): Variables => {
    let variables = before;
    for (const path of paths) {
      const earlier = variables;
      const refuse = (why: string) => {
        throw new ComposeError({ file: shown(path) }, why);
      };
      const found = envFile(readFile(path).toString(), { variables: earlier, missing: () => {}, refuse });
      // What the person has set counts more than any file, and a later file more than an earlier one.
      variables = (one) => before(one) ?? found.get(one) ?? earlier(one);
    }
    return variables;
  };
  const beside = (folder: string) => [resolve(folder, '.env')].filter((path) => sources.find(path)?.kind === 'file');

  const load = (paths: readonly string[], folder: string, variables: Variables, depth: number): Fields => {
    if (depth > depthMax) throw new ComposeError({ file: shown(paths[0] ?? '') }, 'include cycle: the file includes itself');
    const read = paths.map((path) => composeFile(readFile(path), { file: shown(path), folder, variables, tell }));
    const whole = read.reduce(mergedFiles);
    const extended = new Map(whole.fields);
    const services = fieldsOf(whole.fields.get('services'));
    const complete = [...services].map(([service, value]): [string, Value] => [
      service,
      extendedService(service, services, variables, value.place, depth),
    ]);
    extended.set('services', { place: whole.place, fields: new Map(complete) });
    for (const item of itemsOf(whole.fields.get('include'))) include(item, extended, variables, depth);
    return { ...whole, fields: extended };
  };

  const include = (item: Value, into: Map<string, Value>, variables: Variables, depth: number): void => {
    const of = isText(item) ? new Map([['path', item]]) : fieldsOf(item);
    const paths = itemsOf(of.get('path')).map((path) => resolve(item.place.folder, stringOf(path)));
    if (paths.length === 0) throw new ComposeError(item.place, 'include requires a path');
    const folder = resolve(item.place.folder, wordOf(of.get('project_directory')) ?? dirname(paths[0]!));
    const named = itemsOf(of.get('env_file')).map((path) => resolve(item.place.folder, stringOf(path)));
    const found = load(paths, folder, variablesOf(named.length > 0 ? named : beside(folder), variables), depth + 1);
    for (const section of sections) {
      const fields = new Map(fieldsOf(into.get(section)));
      for (const [key, value] of fieldsOf(found.fields.get(section))) {
        if (section === 'services' && fields.has(key))
          throw new ComposeError(item.place, `${shown(paths[0]!)} also defines the service ${key}`);
        if (!fields.has(key)) fields.set(key, value);
      }
      into.set(section, { place: item.place, fields });
    }
  };

  const extendedService = (
    service: string,
    services: ReadonlyMap<string, Value>,
    variables: Variables,
    from: Place,
    depth: number,
  ): Fields => {
    const value = services.get(service);
    if (!value) throw new ComposeError(from, `cannot extend the service ${service}: it is not defined`);
    if (!isFields(value)) throw new ComposeError(value.place, `the service ${service} is empty`);
    const extending = value.fields.get('extends');
    if (!extending) return value;
    if (depth > depthMax) throw new ComposeError(extending.place, `${service} extends itself`);
    const of = isText(extending) ? new Map([['service', extending]]) : fieldsOf(extending);
    const base = wordOf(of.get('service'));
    if (base === undefined) throw new ComposeError(extending.place, 'extends requires a service');
    const file = wordOf(of.get('file'));
    const fields = new Map(value.fields);
    fields.delete('extends');
    const own = { ...value, fields };
    if (file === undefined) return mergedServices(extendedService(base, services, variables, extending.place, depth + 1), own);
    const path = resolve(extending.place.folder, file);
    const source = readFile(path, extending.place);
    const other = composeFile(source, { file: shown(path), folder: dirname(path), variables, tell });
    const others = fieldsOf(other.fields.get('services'));
    return mergedServices(extendedService(base, others, variables, extending.place, depth + 1), own);
  };

  const variables = variablesOf(envFiles ?? beside(root), (one) => sources.environment[one]);
  const whole = load(files, root, variables, 0);
  for (const [key, value] of whole.fields) {
    if (!known.has(key) && !key.startsWith('x-')) tell({ place: value.place, of: key, text: 'is ignored' });
  }
  const of = (section: (typeof sections)[number]) => fieldsOf(whole.fields.get(section));
  const chosen = new Set([...profiles, ...(variables('COMPOSE_PROFILES') ?? '').split(',')]);
  const isChosen = (service: Fields) => {
    const wanted = itemsOf(service.fields.get('profiles')).map(stringOf);
    return wanted.length === 0 || chosen.has('*') || wanted.some((profile) => chosen.has(profile));
  };
  const services = new Map(
    [...of('services')].filter((entry): entry is [string, Fields] => isFields(entry[1]) && isChosen(entry[1])),
  );
  const file = shown(files[0] ?? '');
  if (of('services').size === 0) throw new ComposeError({ file }, 'no services are defined');
  if (services.size === 0)
    throw new ComposeError({ file }, 'all services belong to profiles, and none of these profiles is enabled');
  return {
    name: projectName(name ?? wordOf(whole.fields.get('name')) ?? variables('COMPOSE_PROJECT_NAME') ?? basename(root)),
    services,
    inactiveServices: [...of('services').keys()].filter((service) => !services.has(service)),
    directory: root,
    volumes: of('volumes'),
    networks: of('networks'),
    secrets: of('secrets'),
    configs: of('configs'),
    variables,
  };
}

/** The name is made as Compose does it, since its images are called so. */
const projectName = (text: string) =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, '')
    .slice(0, 63)
    .replace(/^[-_]+|[-_]+$/g, '') || 'compose';
