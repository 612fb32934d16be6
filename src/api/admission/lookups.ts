/** Shared by plugins: request matching, lookups in this peer's store, and denials. */
import { forbidden, type StatusError } from '../../machinery/status.ts';
import { groupResource } from '../objects/kind-table.ts';
import type { AdmissionRequest } from './types.ts';

type Operation = AdmissionRequest['operation'];

/** True for these operations on the resource itself, not on its subresources. */
export function isAbout(
  { operation, target }: AdmissionRequest,
  group: string,
  plural: string,
  operations: Operation[],
): boolean {
  const { kind } = target.resolved;
  return kind.plural === plural && kind.group === group && !target.subresource && operations.includes(operation);
}

export const isPodResize = ({ operation, target: { resolved, subresource } }: AdmissionRequest): boolean =>
  operation === 'UPDATE' && subresource === 'resize' && resolved.kind.plural === 'pods' && resolved.kind.group === '';

export const isNewPod = (request: AdmissionRequest): boolean => isAbout(request, '', 'pods', ['CREATE']);

export function refusal({ target }: AdmissionRequest, why: string): StatusError {
  return forbidden(groupResource(target.resolved.kind), target.name, why);
}

/** A retried write runs its plugins again, but the caller gets each warning once. */
export function warn({ warnings }: AdmissionRequest, text: string): void {
  if (!warnings.includes(text)) warnings.push(text);
}
