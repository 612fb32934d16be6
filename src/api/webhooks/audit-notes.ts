/** Audit annotations about webhooks, with Kubernetes' keys. */
import type { AdmissionNotes } from '../requests/notes.ts';
import type { Hook, Phase, ReviewResponse } from './types.ts';

/** The round (1 for reinvocations, otherwise 0) and the position in that round. */
export interface HookPosition {
  round: 0 | 1;
  index: number;
}

const domain = 'webhook.admission.k8s.io';
const prefixes: Record<Phase, string> = { mutating: `mutation.${domain}`, validating: `validating.${domain}` };
const nameOf = ({ round, index }: HookPosition) => `round_${round}_index_${index}`;

/** Records which webhook was called and whether it changed the object. */
export function noteMutation(notes: AdmissionNotes, at: HookPosition, { configuration, webhook }: Hook, mutated: boolean): void {
  notes.add(`${prefixes.mutating}/${nameOf(at)}`, JSON.stringify({ configuration, webhook: webhook.name, mutated }));
}

/** Records a patch that was applied. */
export function notePatch(
  notes: AdmissionNotes,
  at: HookPosition,
  { configuration, webhook }: Hook,
  { patch = '', patchType }: ReviewResponse,
): void {
  const operations = JSON.parse(Buffer.from(patch, 'base64').toString('utf8')) as unknown[];
  const text = JSON.stringify({ configuration, webhook: webhook.name, patch: operations, patchType });
  notes.add(`patch.${domain}/${nameOf(at)}`, text, { ofBody: true });
}

/** Records that the webhook failed and the write continued without it. */
export function noteFailedOpen(notes: AdmissionNotes, phase: Phase, at: HookPosition, webhook: string): void {
  notes.add(`failed-open.${prefixes[phase]}/${nameOf(at)}`, webhook);
}
