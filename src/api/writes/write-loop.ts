/**
 * Optimistic writes: read the record, plan the change, write it on the condition that the record is unchanged, and repeat if it changed.
 * The first plan uses this peer's state, which may be outdated, so an error or "nothing to do" counts only after a barrier or a failed
 * condition has shown the state to be recent. A usual write therefore takes one round.
 */

import { isDeepStrictEqual } from 'node:util';
import type { TimeSlicer } from '../../lib/async/time-slicer.ts';
import type { RecordDecision } from '../../machinery/diagnosis/decisions.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { identicalJson } from '../../machinery/values/same-json.ts';
import { conflict, StatusError } from '../../machinery/values/status.ts';
import { recordOverheadBytes } from '../../store/counted-size.ts';
import type { ClusterStore, Condition, Operation, StoreRecord } from '../../store/types.ts';
import type { AdmissionChain } from '../admission/chain.ts';
import type { AdmissionContext, AdmissionRequest } from '../admission/types.ts';
import { groupResource } from '../objects/kind-table.ts';
import { dropEmpty } from '../objects/object-metadata.ts';
import { prepareRecords, servedRecord, storedObject } from '../objects/served-records.ts';
import { encodeObject, keepsManaged, keyOf, objectOf, parseValue, withoutManaged } from '../objects/stored-objects.ts';
import type { Charge, SharedResult, SharedWrites } from '../requests/shared-writes.ts';
import type { NamedTarget, Written } from '../requests/types.ts';
import { authorOf } from '../requests/user.ts';
import { checkDiskPressure, type DiskPressure } from './disk-pressure.ts';
import type { NamespaceSizes } from './namespace-sizes.ts';
import type { ServiceClaims } from './services/address-claims.ts';
import { sizeQuotaRefusal } from './size-quota.ts';
import type { SizedWrite } from './sized-write.ts';
import { budgetRefusal, type StateBudget } from './state-budget.ts';
import { checkFence, firstOutcome, writtenAt } from './write-takeover.ts';

/** Attempts of one write that fail for another reason than a change of its own object. Then it gets 409. */
const attemptsMax = 24;

const ownProgram = 'kontiki';

interface LoopContext extends DiskPressure, StateBudget {
  store: ClusterStore;
  shared: SharedWrites;
  turns: TimeSlicer;
  /** Default: neither the budget nor size quotas apply. */
  sizes?: NamespaceSizes;
  admission: Pick<AdmissionChain, 'needsRecent'>;
}

/** What planning and writing an object needs. */
export interface WriteContext extends LoopContext, AdmissionContext {
  admission: AdmissionChain;
  claims: ServiceClaims;
  record?: RecordDecision | undefined;
}

/** The planned write of one attempt. */
export interface Plan {
  /** The new object; undefined deletes it. */
  next: KubeObject | undefined;
  /** The object returned to the caller for a deletion. Default: its previous state. */
  last?: KubeObject;
  /** Conditions in addition to the condition and operation for the object's own key. */
  conditions?: Condition[];
  operations?: Operation[];
  /** Changes to records that other writes change, too. */
  charges?: Charge[];
}

/** Adds to the plan what admission writes in the same transaction. */
export function withAdmitted(plan: Plan, { with: { conditions, operations, charges } }: AdmissionRequest): Plan {
  return {
    ...plan,
    conditions: [...(plan.conditions ?? []), ...conditions],
    operations: [...(plan.operations ?? []), ...operations],
    charges: [...(plan.charges ?? []), ...charges],
  };
}

/**
 * `attempt` gets the present record and returns a plan, or rejects with a StatusError for the caller. It must not change the record's
 * object and may be called several times. While others change the object, it repeats until the request is aborted, as in
 * Kubernetes. StatusError 409 when its other conditions keep failing.
 */
export async function writeLoop(
  context: LoopContext,
  target: NamedTarget,
  dryRun: boolean,
  attempt: (record: StoreRecord | undefined) => Promise<Plan>,
): Promise<Written> {
  const { store } = context;
  const { kind } = target.resolved;
  const ids = dryRun ? undefined : target.ids;
  const key = keyOf(kind, target.namespace, target.name);
  let recent = false;
  const refresh = async () => {
    await store.barrier(target.signal);
    recent = true;
  };
  if (ids?.isOutcomeUnknown) {
    const done = await firstOutcome(store, target, ids);
    if (done) return done;
    ids.isOutcomeUnknown = false;
    recent = true;
  } else if (dryRun || context.admission.needsRecent(target)) await refresh();
  let seenRevision: number | undefined;
  for (let count = 0; count < attemptsMax; count++) {
    target.signal?.throwIfAborted();
    const held = store.get(key);
    if (held?.modRevision !== seenRevision) count = 0;
    seenRevision = held?.modRevision;
    if (held) await prepareRecords(kind, [held], target.signal);
    const record = held && servedRecord(kind, held);
    await context.turns.afterStep(target.lane);
    let plan: Plan;
    try {
      plan = await attempt(record);
    } catch (error) {
      if (recent || !(error instanceof StatusError)) throw error;
      await refresh();
      continue;
    }
    await context.turns.afterStep(target.lane);
    if (plan.next) dropEmpty(plan.next);
    if (plan.next && record) keepTimes(plan.next, objectOf(record));
    const value = plan.next ? encodeObject(plan.next) : undefined;
    await context.turns.afterStep(target.lane);
    const own = plan.next && (await storedObject(kind, plan.next, target.signal));
    const bytes = own === plan.next || !own ? value : encodeObject(own);
    const unchanged = record && value && plan.next && sameContent(value, plan.next, record) && isStored(held, own, bytes);
    if (unchanged && !recent) {
      await refresh();
      continue;
    }
    if (unchanged) return presentState(record);
    const growthBytes = bytes ? bytes.length - (held?.value.length ?? -recordOverheadBytes) : 0;
    if (value && plan.next) {
      const write = { target, object: plan.next, bytes: value.length, previous: record, growthBytes };
      checkDiskPressure(context, target, record?.value.length, write);
      const refusal = sizeRefusal(context, write);
      if (refusal && recent) throw refusal;
      if (refusal) {
        await refresh();
        continue;
      }
    }
    if (dryRun) return new WrittenBytes(value ?? lastValue(plan, record), record?.modRevision ?? 0, !value);
    const transaction = {
      by: { user: authorOf(target.user), program: target.program ?? ownProgram },
      conditions: [{ key, modRevision: record?.modRevision ?? 0 }, ...(plan.conditions ?? [])],
      operations: [
        bytes ? ({ type: 'put', key, value: bytes } as const) : ({ type: 'delete', key } as const),
        ...(plan.operations ?? []),
      ],
    };
    let result: SharedResult;
    if (growthBytes > 0) context.sizes?.pending.add(key, growthBytes);
    try {
      result = plan.charges?.length
        ? await context.shared.write({ ...transaction, charges: plan.charges }, target.signal, ids)
        : await store.write({ ...transaction, requestId: ids?.next() }, target.signal);
    } finally {
      if (growthBytes > 0) context.sizes?.pending.add(key, -growthBytes);
    }
    if ('refused' in result) {
      if (recent) throw result.refused;
      await refresh();
      continue;
    }
    checkFence(result);
    if (result.ok && ids?.shared) return await writtenAt(store, target, result.revision);
    if (result.ok) {
      const stored = bytes && bytes === value && store.get(key);
      if (stored && stored.modRevision === result.revision) {
        return presentState(stored);
      }
      return new WrittenBytes(value ?? lastValue(plan, record), result.revision, !value);
    }
    recent = true;
  }
  throw conflict(groupResource(kind), target.name);
}

function sizeRefusal(context: LoopContext, write: SizedWrite): StatusError | undefined {
  const { store, sizes } = context;
  return sizes && (sizeQuotaRefusal(store, sizes, write) ?? budgetRefusal(context, sizes, write));
}

/**
 * Most callers get the bytes, so the object is parsed lazily. A class, because V8 rebuilds an object literal with a getter for
 * each write, and retains what the getter references until the next full GC.
 */
class WrittenBytes implements Written {
  readonly value: Uint8Array;
  readonly revision: number;
  readonly removed: boolean;
  readonly record: StoreRecord | undefined;
  #parsed: KubeObject | undefined;

  /** The object is shared with its readers if the `record` with these bytes is given. */
  constructor(value: Uint8Array, revision: number, removed: boolean, record?: StoreRecord) {
    this.value = value;
    this.revision = revision;
    this.removed = removed;
    this.record = record;
  }

  get object(): KubeObject {
    this.#parsed ??= this.record ? objectOf(this.record) : parseValue(this.value, this.revision);
    return this.#parsed;
  }
}

const presentState = (record: StoreRecord): Written => new WrittenBytes(record.value, record.modRevision, false, record);

function lastValue({ last }: Plan, record: StoreRecord | undefined): Uint8Array {
  if (last) return encodeObject(last);
  if (!record) throw new RangeError('a plan removes what does not exist');
  return record.value;
}

/**
 * A write that changes only managedFields timestamps is a no-op. Otherwise applying `1000m` over a stored `1` would change the
 * object each time, and loop forever if that event triggers the next apply.
 */
function keepTimes(next: KubeObject, current: KubeObject): void {
  const { metadata } = next;
  if (keepsManaged(metadata) || !metadata.managedFields) return;
  if (!identicalJson(withoutManaged(next), withoutManaged(current))) return;
  const { managedFields: before = [] } = current.metadata;
  const untimed = (entries: readonly unknown[]) =>
    entries.map((entry) => JSON.stringify({ ...(entry as object), time: undefined })).sort();
  if (isDeepStrictEqual(untimed(metadata.managedFields), untimed(before))) metadata.managedFields = before;
}

/** An object may be equal in its served form but stored in an old version; then it is written again. */
function isStored(held: StoreRecord | undefined, own: KubeObject | undefined, bytes: Buffer | undefined): boolean {
  return held !== undefined && own !== undefined && bytes !== undefined && sameContent(bytes, own, held);
}

/** True if both differ at most in the order of members. Equal content has the same length and byte sum, which are quick to compare. */
function sameContent(value: Buffer, next: KubeObject, record: StoreRecord): boolean {
  if (value.length !== record.value.length) return false;
  if (value.equals(record.value)) return true;
  return byteSum(value) === byteSum(record.value) && identicalJson(next, objectOf(record));
}

function byteSum(bytes: Uint8Array): number {
  let sum = 0;
  for (let index = 0; index < bytes.length; index++) sum += bytes[index]!;
  return sum;
}
