/** What each section is given of a service, and tells. */
import type { Place } from '../place.ts';
import type { Project } from '../reading/project.ts';
import type { Sources, Tell } from '../sources.ts';
import { fieldsOf, type Value } from '../value.ts';

/**
 * What is known of the `VOLUME`s of a service's image. Unless `isComplete`, the service gets a PVC in any case, and the agent mounts what it finds.
 * `in-container`: no anonymous volumes at all, exactly as earlier releases converted the service, so that its running containers are not replaced.
 */
export type ImageVolumes = { paths: readonly string[]; isComplete: boolean } | 'in-container';

export interface Scope {
  /** The service's name in the file. */
  service: string;
  /** The name of its objects. */
  name: string;
  place: Place;
  fields: ReadonlyMap<string, Value>;
  project: Project;
  sources: Sources;
  /** The size of volumes whose file names no size. */
  volumeSize: string;
  imageVolumes: ImageVolumes;
  tell: Tell;
}

export const notCarried = 'is ignored';

/** `key` is relative to the service, such as `deploy.mode`. */
export function tellOf({ service, tell }: Pick<Scope, 'service' | 'tell'>, value: Value, key: string, text = notCarried): void {
  tell({ place: value.place, of: `services.${service}.${key}`, text });
}

/** Names all keys below `key` that nobody reads. */
export function tellOthers(scope: Scope, value: Value | undefined, key: string, read: readonly string[]): void {
  for (const [name, one] of fieldsOf(value)) {
    if (!read.includes(name) && !name.startsWith('x-')) tellOf(scope, one, `${key}.${name}`);
  }
}

/** The value at a path of keys. */
export function at(fields: ReadonlyMap<string, Value>, first: string, ...others: string[]): Value | undefined {
  let value = fields.get(first);
  for (const key of others) value = fieldsOf(value).get(key);
  return value;
}
