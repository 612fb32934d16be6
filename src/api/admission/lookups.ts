/** Shared by plugins: request matching, lookups in this peer's store, and denials. */

import { type AdmissionCheck, AdmissionError } from '../../machinery/diagnosis/findings.ts';
import { forbidden, type StatusError } from '../../machinery/values/status.ts';
import { warningsMax } from '../objects/first-warnings.ts';
import { groupResource } from '../objects/kind-table.ts';
import type { AdmissionRequest } from './types.ts';

type Operation = AdmissionRequest['operation'];

/** True for these operations on the subresource, or by default on the resource itself. */
export function isAbout(
  { operation, target }: AdmissionRequest,
  group: string,
  plural: string,
  operations: Operation[],
  subresource = '',
): boolean {
  const { kind } = target.resolved;
  return (
    kind.plural === plural && kind.group === group && (target.subresource ?? '') === subresource && operations.includes(operation)
  );
}

export const isPodResize = (request: AdmissionRequest): boolean => isAbout(request, '', 'pods', ['UPDATE'], 'resize');

export const isNewPod = (request: AdmissionRequest): boolean => isAbout(request, '', 'pods', ['CREATE']);

export function refusal({ target }: Pick<AdmissionRequest, 'target'>, why: string, check?: AdmissionCheck): StatusError {
  const error = forbidden(groupResource(target.resolved.kind), target.name, why);
  return check ? new AdmissionError(error.status, check) : error;
}

/** A retried write runs its plugins again, but the caller gets each warning once. */
export function warn({ warnings }: AdmissionRequest, text: string): void {
  if (warnings.length < warningsMax && !warnings.includes(text)) warnings.push(text);
}
