/** The per-service context passed to each section, and note reporting. */

import type { Healthcheck } from '../../machinery/pods/image-inspection.ts';
import { projectLabel, serviceLabel } from '../names.ts';
import type { Naming } from '../naming.ts';
import type { Project } from '../reading/project.ts';
import type { ReportNote, SourceLocation, Sources } from '../sources.ts';
import { fieldsOf, type Value, wordOf } from '../value.ts';
import { unknownKeyNote } from './unknown-key.ts';

/**
 * What is known of a service's image. `paths` are its `VOLUME`s; unless `isComplete`, the service gets a PVC in any case, and the agent mounts
 * what it finds.
 */
export interface ImageFacts {
  paths: readonly string[];
  isComplete: boolean;
  healthcheck?: Healthcheck | undefined;
  ports?: number[] | undefined;
}

export interface Scope {
  /** The service's name in the file. */
  service: string;
  /** The name of its container, and the plain name of its objects. */
  name: string;
  /** The plain name of the workload that runs it: its own, or that of the service whose network it joins. */
  pod: string;
  location: SourceLocation;
  fields: ReadonlyMap<string, Value>;
  project: Project;
  sources: Sources;
  /** Default size for volumes that specify none. */
  volumeSize: string;
  imageFacts: ImageFacts;
  /** The reference by digest that replaces the file's image. */
  pinnedImage: string | undefined;
  hasPlainValues: boolean;
  naming: Naming;
  /** Whether pods outside its networks are kept out even if all services share a network. */
  isIsolated: boolean;
  /** Undefined if the service is not active. */
  scopeOf(service: string): Scope | undefined;
  report: ReportNote;
}

export const isOnHost = ({ fields }: Scope): boolean => wordOf(fields.get('network_mode')) === 'host';
export const selectorOf = ({ project, pod }: Scope) => ({ [projectLabel]: project.name, [serviceLabel]: pod });
export const objectNameOf = ({ naming, name }: Scope): string => naming.nameOf('Service', name);
/** All active services of the project, including this one. */
export const scopesBeside = ({ project, scopeOf }: Scope): Scope[] =>
  [...project.services.keys()].map((service) => scopeOf(service)!);

/** Each service needs it, and computing it for each would take quadratic time or worse. */
export const oncePerProject = <T>(compute: (scope: Scope) => T) => once(({ project }) => project, compute);
export const oncePerService = <T>(compute: (scope: Scope) => T) => once((scope) => scope, compute);

function once<T>(keyOf: (scope: Scope) => object, compute: (scope: Scope) => T): (scope: Scope) => T {
  const known = new WeakMap<object, T>();
  return (scope) => known.getOrInsertComputed(keyOf(scope), () => compute(scope));
}

export const pinHint = 'with several nodes, pin the service to one: deploy.placement.constraints: [node.hostname == NAME]';

/** `key` is relative to the service, such as `deploy.mode`. */
export function reportKey({ service, report }: Scope, value: Value, key: string, text = 'is ignored'): void {
  report({ location: value.location, of: `services.${service}.${key}`, text });
}

/** Reports a key of the service, if the service has it. */
export function reportField(scope: Scope, key: string, text?: string): void {
  const value = at(scope.fields, ...key.split('.'));
  if (value) reportKey(scope, value, key, text);
}

/** Reports a setting that cannot be ignored. The conversion continues and fails at the end. */
export function refuse({ service, report }: Scope, value: Value, key: string, text: string): void {
  report({ location: value.location, of: `services.${service}.${key}`, text, isError: true });
}

/** Reports all keys below `key` that are not in `read`. */
export function reportUnknownKeys(scope: Scope, value: Value | undefined, key: string, read: readonly string[]): void {
  reportOtherKeys(scope.report, fieldsOf(value), `services.${scope.service}.${key}`, read);
}

/** Like `reportUnknownKeys`, for any part of the file. `path` is its full name. */
export function reportOtherKeys(report: ReportNote, fields: Scope['fields'], path: string, read: readonly string[]): void {
  for (const [key, { location }] of fields) {
    if (!read.includes(key) && !key.startsWith('x-')) report({ location, of: `${path}.${key}`, ...unknownKeyNote(key, read) });
  }
}

/** The value at a path of keys. */
export function at(fields: Scope['fields'], ...[first = '', ...others]: string[]): Value | undefined {
  let value = fields.get(first);
  for (const key of others) value = fieldsOf(value).get(key);
  return value;
}
