/** Records field ownership with every write, using machinery/patches/apply. Objects without managedFields get them with the next apply. */

import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/time/clock.ts';
import type { PatchType } from '../../machinery/client/client.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import {
  decodeEntries,
  entriesOf,
  type ManagedEntry,
  managerProblem,
  type Owner,
  restoreManager,
} from '../../machinery/patches/apply/managers.ts';
import { type Form, type Forms, trackUpdate, type WriteFacts } from '../../machinery/patches/apply/ownership.ts';
import { shapeOf } from '../../machinery/patches/apply/shapes.ts';
import type { KindDefinition, KindVersion } from '../../machinery/resources/kind.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { type FieldError, invalid } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import type { AdmissionChain } from '../admission/chain.ts';
import type { AdmissionContext, AdmissionRequest } from '../admission/types.ts';
import { apiVersionOf } from '../objects/kind-table.ts';
import { fromStorage, toStorage } from '../objects/stored-objects.ts';
import type { Change, NamedTarget, WriteOptions } from '../requests/types.ts';
import { statusSubresourcesOf } from '../subresource-table.ts';

/**
 * Computes the managedFields of `next`, which is in the storage version and not yet stored. `current` is undefined for a new object;
 * `given` are the managedFields that the caller sent.
 */
export type Track = (current: KubeObject | undefined, next: KubeObject, given: unknown) => readonly unknown[];

interface KindForm extends Form {
  version: KindVersion;
}

/** The versions of a kind. Versions that differ only in their apiVersion, and unknown ones, share the stored form. */
class KindForms implements Forms {
  readonly stored: KindForm;
  readonly #kind: KindDefinition;
  readonly #forms = new Map<string, KindForm>();

  constructor(kind: KindDefinition) {
    this.#kind = kind;
    this.stored = formOf(kind.versions[0]);
    for (const version of kind.versions) {
      const converts = version.toStorage !== undefined || version.fromStorage !== undefined;
      this.#forms.set(apiVersionOf({ kind, version }), converts ? formOf(version) : this.stored);
    }
  }

  of(apiVersion: string): KindForm {
    return this.#forms.get(apiVersion) ?? this.stored;
  }

  convert(object: object, from: Form, to: Form): object {
    if (from === to) return object;
    const resolved = (form: Form) => ({ kind: this.#kind, version: (form as KindForm).version });
    const copy = copyJson(object) as KubeObject;
    return fromStorage(resolved(to), toStorage(resolved(from), copy));
  }
}

function formOf(version: KindVersion): KindForm {
  return { version, shape: version.shape ?? shapeOf(version.schema) };
}

const forms = new WeakMap<KindDefinition, KindForms>();

export function formsOf(kind: KindDefinition): KindForms {
  return forms.getOrInsertComputed(kind, () => new KindForms(kind));
}

/** Which fields a write to this target can own, and under which manager. Objects are in the storage version. */
export function writeFacts(
  context: { clock: Clock },
  target: NamedTarget,
  options: WriteOptions,
  operation: Owner['operation'],
): WriteFacts {
  const { kind } = target.resolved;
  const { subresource } = target;
  const manager = options.fieldManager || options.defaultManager || 'unknown';
  const all = formsOf(kind);
  const status = subresource !== undefined && statusSubresourcesOf(kind).includes(subresource);
  return {
    forms: all,
    form: all.stored,
    owner: { manager, operation, apiVersion: apiVersionOf(target.resolved), ...(subresource ? { subresource } : {}) },
    now: timestamp(context.clock.wallMs()),
    unownedStatus: status ? kind.unownedStatus?.[subresource] : undefined,
    inScope(field) {
      if (status) return field === 'status' || (field === 'metadata' && kind.statusKeeps !== 'all');
      return !(field === 'status' && kind.hasStatus) && !(field === 'spec' && kind.unownedSpec);
    },
  };
}

/** Tracks creates, updates and patches: the manager that changes a field owns it. */
export function updateTracker(
  context: { clock: Clock },
  target: NamedTarget,
  options: WriteOptions,
  optionsKind: 'CreateOptions' | 'UpdateOptions' = 'UpdateOptions',
): Track {
  checkManager(options, optionsKind);
  return (current, next, given) => {
    if (options.fieldManager === restoreManager && !target.subresource)
      return requestedEntries(current ? entriesOf(current) : [], given);

    const facts = writeFacts(context, target, options, 'Update');
    if (!current) return trackUpdate(undefined, next, [], facts);
    const entries = target.subresource ? entriesOf(current) : requestedEntries(entriesOf(current), given);
    return entries.length > 0 ? trackUpdate(current, next, entries, facts) : entries;
  };
}

/** Callers may set managedFields themselves. Invalid or empty lists are ignored. */
function requestedEntries(entries: readonly ManagedEntry[], given: unknown): readonly ManagedEntry[] {
  if (given === undefined || isDeepStrictEqual(given, entries)) return entries;
  const requested = decodeEntries(given);
  if (requested === 'reset') return [];
  return Array.isArray(requested) && requested.length > 0 ? requested : entries;
}

export function setManaged({ metadata }: KubeObject, entries: readonly unknown[]): void {
  if (entries.length > 0) metadata.managedFields = entries;
  else delete metadata.managedFields;
}

/** Runs mutating admission on the caller's object. Its changes get no new field manager. `settle` as for the chain. */
export async function mutateTracked(
  context: AdmissionContext & { admission: AdmissionChain },
  request: AdmissionRequest,
  { track }: Pick<Change, 'track'>,
  settle: (object: KubeObject) => void,
): Promise<KubeObject> {
  const given = request.object as KubeObject;
  settle(given);
  await context.turns.afterStep(request.target.lane);
  track(given);
  const { managedFields = [] } = given.metadata;
  const next = await context.admission.mutate(request, context, settle);
  setManaged(next, managedFields);
  return next;
}

function checkManager({ fieldManager = '' }: WriteOptions, optionsKind: string): void {
  const problem = managerProblem(fieldManager);
  if (problem) refuseOptions(optionsKind, { ...problem, field: 'fieldManager', value: fieldManager });
}

/** StatusError 422 for options that do not apply to this type of patch. */
export function checkPatchOptions(type: PatchType, options: WriteOptions): void {
  checkManager(options, 'PatchOptions');
  if (type !== 'apply' && options.force !== undefined) {
    refuseOptions('PatchOptions', { type: 'Forbidden', field: 'force', detail: 'may not be specified for non-apply patch' });
  }
  if (type === 'apply' && !options.fieldManager) {
    refuseOptions('PatchOptions', { type: 'Required', field: 'fieldManager', detail: 'is required for apply patch' });
  }
}

function refuseOptions(optionsKind: string, error: FieldError): never {
  throw invalid('meta.k8s.io', optionsKind, '', [error]);
}
