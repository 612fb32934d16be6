/**
 * What `up` and `down` may remove. A file may be partial, or belong to another project of the same name. So that it does not name something is
 * never a reason to delete a volume. Pure.
 */
import type { Converted } from '../../compose/convert.ts';
import { anonymousLabel, directoryAnnotation, serviceLabel } from '../../compose/names.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { CliError } from '../terminal/errors.ts';
import { keyOf, type Made, templateOf } from './project-objects.ts';

type Files = Pick<Converted, 'objects' | 'directory' | 'inactiveServices'>;

const isVolume = ({ object }: Made) => object.kind === 'PersistentVolumeClaim';
const serviceOf = ({ metadata }: KubeObject) => metadata.labels?.[serviceLabel];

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
  const rest = before.filter((made) => !wanted.has(keyOf(made.object)) && !isVolume(made));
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
  return { stale, orphans: others.filter((made) => !staying.includes(made) && !mounted.has(keyOf(made.object))) };
}

export interface DownRequest {
  /** Undefined: the user has named only the project, and so means all of it. */
  files: Files | undefined;
  /** The user has typed the project's name, so it is no coincidence of two directories. */
  isNamed: boolean;
  volumes: boolean;
}

/** The part of `made` that `down` removes. CliError if that would include a volume of another directory. */
export function removedByDown(made: readonly Made[], { files, isNamed, volumes }: DownRequest): Made[] {
  if (!files) return made.filter((one) => volumes || !isVolume(one));
  const named = new Set(files.objects.map(keyOf));
  const services = new Set(files.objects.flatMap((object) => serviceOf(object) ?? []));
  const isInFiles = ({ object }: Made) =>
    named.has(keyOf(object)) || (object.metadata.labels?.[anonymousLabel] !== undefined && services.has(serviceOf(object) ?? ''));
  const isForeign = (one: Made) => !isNamed && otherDirectory(one, files) !== undefined;
  const removed = made.filter((one) =>
    isVolume(one) ? volumes && isInFiles(one) : isInFiles(one) || services.has(serviceOf(one.object) ?? '') || !isForeign(one),
  );
  const foreign = removed.filter((one) => isVolume(one) && isForeign(one));
  if (foreign.length === 0) return removed;
  const lines = foreign.map((one) => `the volume ${one.object.metadata.name} was created from ${otherDirectory(one, files)}`);
  const fix = `if that is the same project as ${files.directory}, confirm it with --project-name`;
  throw new CliError('CommandFailed', ['nothing was removed:', ...lines, fix].join('\n'));
}
