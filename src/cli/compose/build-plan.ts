/** Orders a project's builds, and words each for the program that builds. Pure. */
import type { Build } from '../../compose/sections/build.ts';
import type { ServiceImage } from '../../compose/sections/image.ts';
import { withTag } from '../images/cluster-import.ts';
import { commandFailed } from '../terminal/errors.ts';
import { baseImagesOf, hasInsecureStep, withExplicitShell } from './dockerfile.ts';

/** Podman builds with Buildah. `classic` is Docker without the Buildx plugin. */
export type Backend = 'buildkit' | 'classic' | 'buildah';

/** What Docker would read. Each is undefined if it is missing, or in a remote context. */
export interface BuildFiles {
  dockerfile?: string | undefined;
  text?: string | undefined;
  ignoreFile?: string | undefined;
  /** Ignore files that have no effect with Buildah. */
  unapplied?: string[];
}

export interface BuildStep {
  service: string;
  build: Build;
  options: string[];
  /** The text to build, if no file has it. */
  dockerfileText: string | undefined;
  /** The steps that come first, by the name that the Dockerfile has for their image. */
  bases: Map<string, BuildStep>;
}

export interface Planning {
  backend: Backend;
  images: readonly ServiceImage[];
  filesOf(build: Build): BuildFiles;
  warn(text: string): void;
}

const refusal = (service: string, text: string) => commandFailed(`nothing was changed: cannot build ${service}: ${text}`);

/** One step for each of the services. Throws CliError for a key that cannot be honored. */
export function planBuilds(planning: Planning, services: readonly string[]): BuildStep[] {
  const steps = new Map<string, BuildStep>();

  function stepOf(service: string, path: readonly string[]): BuildStep {
    if (path.includes(service))
      throw refusal(service, `build.additional_contexts has a cycle: ${[...path, service].join(' -> ')}`);
    const known = steps.get(service);
    if (known) return known;

    const build = planning.images.find((one) => one.service === service)?.build;
    if (!build)
      throw refusal(path.at(-1)!, `build.additional_contexts names ${service}, which is no active service with a build`);
    const files = planning.filesOf(build);
    const problem = build.problem ?? unsupported(planning.backend, build, files);
    if (problem) throw refusal(service, problem);

    const contexts = new Map([...implicitContexts(planning, build, files), ...build.serviceContexts]);
    const bases = new Map([...contexts].map(([name, base]) => [name, stepOf(base, [...path, service])]));
    const step = { service, build, bases, ...argumentsOf(planning, service, build, files) };
    steps.set(service, step);
    return step;
  }

  return services.map((service) => stepOf(service, []));
}

/** Docker would find the image of a service in `depends_on` by its name. Here it has another one. */
function implicitContexts({ backend, images }: Planning, build: Build, { text = '' }: BuildFiles): [string, string][] {
  if (backend === 'classic' || build.options.includes('--pull')) return [];

  const dependencies = images.filter((one) => one.build && build.dependencies.includes(one.service));
  return baseImagesOf(text)
    .filter((name) => !build.options.some((option) => option.startsWith(`--build-context=${name}=`)))
    .flatMap((name): [string, string][] => {
      const base = dependencies.find((one) => [one.image, ...one.build!.tags].map(withTag).includes(withTag(name)));
      // BuildKit looks a context up without this tag.
      return base ? [[backend === 'buildkit' ? name.replace(/:latest$/, '') : name, base.service]] : [];
    });
}

function unsupported(backend: Backend, { options, serviceContexts }: Build, { text = '' }: BuildFiles): string | undefined {
  const has = (pattern: RegExp) => options.some((option) => pattern.test(option));
  const needsBuildx = (key: string) => `build.${key} needs Docker with the Buildx plugin`;

  if (serviceContexts.size > 0 && has(/^--pull$/))
    return "build.pull would look for the image of a service: context in a registry; set it in that service's build instead";
  if (backend === 'buildkit') return undefined;

  if (hasInsecureStep(text)) return needsBuildx('privileged (RUN --security=insecure)');
  if (has(/^--build-context=[^=]*=oci-layout:/)) return needsBuildx('additional_contexts with oci-layout://');
  if (backend === 'buildah') return undefined;

  if (serviceContexts.size > 0 || has(/^--build-context=/)) return needsBuildx('additional_contexts');
  if (has(/^--secret=/)) return needsBuildx('secrets');
  return has(/^--ssh=/) ? needsBuildx('ssh') : undefined;
}

function argumentsOf(
  { backend, warn }: Planning,
  service: string,
  build: Build,
  { dockerfile, text, ignoreFile, unapplied = [] }: BuildFiles,
): Pick<BuildStep, 'options' | 'dockerfileText'> {
  const options = [...build.options];
  const add = (option: string, values: readonly string[]) => options.push(...values.map((value) => `--${option}=${value}`));

  // Buildah takes only a repository, without a tag. The specification says to ignore unsupported caches.
  const caches = build.cacheFrom.filter((cache) => backend !== 'buildah' || !/[=@]|:[^/]*$/.test(cache));
  for (const cache of build.cacheFrom.filter((one) => !caches.includes(one)))
    warn(`${service}: build.cache_from: ${cache.split(',')[0]} is ignored: only Docker can use it`);
  add('cache-from', caches);

  if (backend === 'buildkit') {
    // Most daemons refuse this entitlement even if no step uses it.
    const isNeeded = (name: string) => name !== 'security.insecure' || text === undefined || hasInsecureStep(text);
    add('allow', build.entitlements.filter(isNeeded));
    if (!options.includes('--no-cache')) add('no-cache-filter', build.uncachedStages);
    options.push('--load');
  } else if (build.uncachedStages.length > 0) options.push('--no-cache');

  let dockerfileText = build.inlineDockerfile;
  if (backend === 'buildah') {
    // The OCI format has no HEALTHCHECK and no SHELL, and Buildah caches layers only on request.
    options.push('--format=docker', '--layers');
    if (ignoreFile) add('ignorefile', [ignoreFile]);
    for (const file of unapplied) warn(`${service}: ${file} is not applied: the image may contain the files that it lists`);

    const explicit = text && withExplicitShell(text);
    if (explicit !== text) dockerfileText = explicit;
  }

  const file = dockerfile ?? build.dockerfile;
  if (file && dockerfileText === undefined) add('file', [file]);
  return { options, dockerfileText };
}
