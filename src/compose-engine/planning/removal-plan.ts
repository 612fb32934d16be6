/**
 * What `up` and `down` may remove. A file may be partial, or belong to another project of the same name, so a volume is never
 * deleted just because the file omits it. Pure.
 */

import type { Converted } from '../../compose/convert.ts';
import { anonymousLabel, directoryAnnotation } from '../../compose/names.ts';
import { isVersioned } from '../../compose/pod-content.ts';
import { isOfMiddleware } from '../../compose/traefik/middlewares.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { containersIn } from '../project/containers.ts';
import { isVolume, keyOf, type Made, serviceOf, servicesIn, templateOf } from '../project/project-objects.ts';
import { hasFinished } from '../project/workload-state.ts';
import { EngineError, failed } from '../session.ts';

type Files = Pick<Converted, 'objects' | 'directory' | 'inactiveServices'>;

/** The directory that the object was deployed from, if that is known and is not the one of `files`. */
export function otherDirectory({ object }: Made, files: Pick<Files, 'directory'>): string | undefined {
  const directory = object.metadata.annotations?.[directoryAnnotation];
  return directory === files.directory ? undefined : directory;
}

/**
 * `stale`: what a service of the files no longer has. `orphans`: services that have left the files, and what only they use. Neither has volumes,
 * the services of inactive profiles, or what was deployed from another directory under the same project name.
 */
export function leftOver(files: Files, before: readonly Made[]): { stale: Made[]; orphans: Made[] } {
  const wanted = new Set(files.objects.map(keyOf));
  const services = new Set(files.objects.flatMap((object) => serviceOf(object) ?? []));
  const rest = before.filter((made) => !wanted.has(keyOf(made.object)) && !isVolume(made) && !isVersioned(made.object));
  const stale = rest.filter(({ object }) => services.has(serviceOf(object) ?? ''));

  const others = rest.filter((made) => !stale.includes(made));
  const staying = others.filter(
    (made) => files.inactiveServices.includes(serviceOf(made.object) ?? '') || otherDirectory(made, files) !== undefined,
  );

  const mounted = new Set(
    [...files.objects, ...staying.map(({ object }) => object)]
      .flatMap((object) => templateOf(object)?.spec?.volumes ?? [])
      .flatMap(({ secret, configMap }) => [`Secret/${secret?.secretName}`, `ConfigMap/${configMap?.name}`]),
  );
  const hasOtherRoutes = staying.some(({ object }) => object.kind === 'IngressRoute');
  const isInUse = ({ object }: Made) => mounted.has(keyOf(object)) || (hasOtherRoutes && isOfMiddleware(object));
  return { stale, orphans: others.filter((made) => !staying.includes(made) && !isInUse(made)) };
}

/**
 * `up` starts containers that have exited, as Docker does. It does so by removing their pod or, if no other pod is left, their workload: an old
 * version's controller would run the old command once more.
 */
export function startedAgain(files: Pick<Files, 'objects'>, before: readonly Made[], pods: readonly Pod[]): Made[] {
  const wanted = new Set(files.objects.filter(templateOf).map(keyOf));
  return before.flatMap((made): Made[] => {
    const { kind, metadata } = made.object;
    if (!wanted.has(keyOf(made.object))) return [];
    const service = serviceOf(made.object) ?? metadata.name;
    if (hasFinished(made.object)) return [made];
    if (kind === 'Job') return [];
    const own = pods.filter((pod) => serviceOf(pod) === service && pod.status?.phase !== 'Failed');
    const exited = own.filter((pod) => containersIn(pod).some(({ exitCode }) => exitCode !== undefined));
    if (exited.length > 0 && exited.length === own.length) return [made];
    return exited.map((object) => ({ resource: r.pods, object }));
  });
}

/** The objects that only these services have. EngineError if one of them shares its pod with a service that is not named. */
export function ofServices(made: readonly Made[], services: readonly string[]): Made[] {
  for (const { object } of made) {
    const members = servicesIn(object);
    if (members.some((name) => services.includes(name)) && !members.every((name) => services.includes(name)))
      throw new EngineError('Usage', `nothing was removed: ${members.join(', ')} share a pod; name all of them`);
  }
  return made.filter(({ object }) => services.includes(serviceOf(object) ?? ''));
}

export interface DownRequest {
  /** Undefined: the user has named only the project, and so means all of it. */
  files: Files | undefined;
  /** The user has typed the project's name, so it is no coincidence of two directories. */
  isNamed: boolean;
  volumes: boolean;
}

/** The part of `made` that `down` removes. EngineError if that would include a volume of another directory. */
export function removedByDown(made: readonly Made[], { files, isNamed, volumes }: DownRequest): Made[] {
  if (!files) return made.filter((one) => volumes || !isVolume(one));

  const named = new Set(files.objects.map(keyOf));
  const services = new Set(files.objects.flatMap((object) => serviceOf(object) ?? []));
  const isInFiles = ({ object }: Made) =>
    named.has(keyOf(object)) || (object.metadata.labels?.[anonymousLabel] !== undefined && services.has(serviceOf(object) ?? ''));
  const isForeign = (one: Made) => !isNamed && otherDirectory(one, files) !== undefined;

  function fateOf(one: Made): 'remove' | 'keep' | 'refuse' {
    if (isVolume(one)) {
      if (!volumes || !isInFiles(one)) return 'keep';
      return isForeign(one) ? 'refuse' : 'remove';
    }
    if (isInFiles(one) || services.has(serviceOf(one.object) ?? '')) return 'remove';
    return isForeign(one) ? 'keep' : 'remove';
  }

  const foreign = made.filter((one) => fateOf(one) === 'refuse');
  if (foreign.length === 0) return made.filter((one) => fateOf(one) === 'remove');

  const lines = foreign.map((one) => `the volume ${one.object.metadata.name} was created from ${otherDirectory(one, files)}`);
  const fix = `if that is the same project as ${files.directory}, confirm it with --project-name`;
  throw failed(['nothing was removed:', ...lines, fix].join('\n'));
}
