/** The per-service context passed to each section, and note reporting. */
import type { Healthcheck } from '../../machinery/pods/image-inspection.ts';
import type { Project } from '../reading/project.ts';
import type { SourceLocation } from '../source-location.ts';
import type { ReportNote, Sources } from '../sources.ts';
import { fieldsOf, type Value } from '../value.ts';

/**
 * What is known of a service's image. `paths` are its `VOLUME`s; unless `isComplete`, the service gets a PVC in any case, and the agent mounts
 * what it finds. `in-container`: the pod is as earlier releases converted it, without anonymous volumes, so that it is not replaced.
 */
export type ImageFacts =
  | { paths: readonly string[]; isComplete: boolean; healthcheck?: Healthcheck | undefined }
  | 'in-container';

export interface Scope {
  /** The service's name in the file. */
  service: string;
  /** The name of its objects. */
  name: string;
  /** The name of the workload that runs it: its own, or that of the service whose network it joins. */
  pod: string;
  location: SourceLocation;
  fields: ReadonlyMap<string, Value>;
  project: Project;
  sources: Sources;
  /** Default size for volumes that specify none. */
  volumeSize: string;
  imageFacts: ImageFacts;
  /** Undefined if the service is not active. */
  scopeOf(service: string): Scope | undefined;
  report: ReportNote;
}

export const isEarlier = ({ imageFacts }: Scope): boolean => imageFacts === 'in-container';

export const notCarried = 'is ignored';
export const pinHint = 'with several nodes, pin the service to one: deploy.placement.constraints: [node.hostname == NAME]';

/** `key` is relative to the service, such as `deploy.mode`. */
export function reportKey(
  { service, report }: Pick<Scope, 'service' | 'report'>,
  value: Value,
  key: string,
  text = notCarried,
): void {
  report({ location: value.location, of: `services.${service}.${key}`, text });
}

/** Reports a setting that cannot be ignored. The conversion continues and fails at the end. */
export function refuse({ service, report }: Scope, value: Value, key: string, text: string): void {
  report({ location: value.location, of: `services.${service}.${key}`, text, isError: true });
}

/** Reports all keys below `key` that are not in `read`. */
export function reportUnknownKeys(scope: Scope, value: Value | undefined, key: string, read: readonly string[]): void {
  for (const [name, one] of fieldsOf(value)) {
    if (!read.includes(name) && !name.startsWith('x-')) reportKey(scope, one, `${key}.${name}`);
  }
}

/** The value at a path of keys. */
export function at(fields: ReadonlyMap<string, Value>, first: string, ...others: string[]): Value | undefined {
  let value = fields.get(first);
  for (const key of others) value = fieldsOf(value).get(key);
  return value;
}
