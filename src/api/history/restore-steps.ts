/**
 * Runs a restore as the caller, all or nothing: every step is dry-run first, and if one still fails, the earlier steps are rolled
 * back. Concurrent changes, such as status updates, trigger a new plan, which may do only what the first one did.
 */

import type { RestoreStep } from '../../history/client/restore-plan.ts';
import type { RestorationFailure } from '../../history/client/restore-text.ts';
import { awaitingOwner, awaitsOwner, builtInKind, withNewOwners } from '../../history/restore/restored-object.ts';
import { poll } from '../../lib/async/poll.ts';
import { allOrFirstError } from '../../lib/async/promises.ts';
import { retry } from '../../lib/async/retry.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, ObjectMeta, Pod } from '../../machinery/kinds/types.ts';
import { restoreManager } from '../../machinery/patches/apply/managers.ts';
import { persistentVolumes } from '../../machinery/resources/resources.ts';
import { ifFound, isReason, type StatusReason } from '../../machinery/values/status.ts';
import { isProvisioned } from '../../machinery/volumes/local.ts';
import { defaultTrashRetention, trashRetentionAnnotation } from '../../machinery/volumes/trash.ts';

/** The status of a workload that just changed is written several times a second. */
const plansMax = 10;
const pauseMs = 250;
/** Concurrent dry runs share their read barrier. Further ones wait. */
const dryRunsMax = 8;
/** Pods are refused until their service account exists. Controllers make that of a new namespace. */
const accountTimeoutMs = 15_000;
/** Timeout for a node to recover a volume from its trash. After it the restore is rolled back. */
const volumeTimeoutMs = 120_000;
/** Transient errors: the object changed, or the response was lost in a leader change. */
const transientReasons: readonly StatusReason[] = [
  'Conflict',
  'AlreadyExists',
  'ServiceUnavailable',
  'Timeout',
  'TooManyRequests',
];

export interface RestoringOptions {
  client: Client;
  /** Writes the steps that recover volumes from the trash. Default: `client`. */
  provisioner?: Client;
  /** Replans from the current state on each call. */
  plan: () => Promise<readonly RestoreStep[]>;
  hasAccount: (namespace: string, name: string) => boolean;
  clock: Clock;
  /** Stops without a rollback. Repeating the restore completes it. */
  signal: AbortSignal;
  /** Called after each written object. */
  onWritten?: (step: RestoreStep, uid: string, count: number) => Promise<void>;
}

/** Undefined on success. `left`: written objects that could not be rolled back. */
export type Failed = { failure: RestorationFailure; left: string[] } | undefined;

const isClaim = (object: KubeObject) => builtInKind(object) === 'PersistentVolumeClaim';

/** A PVC that would now be empty is a different step from one that gets its volume back. */
export function shownOf({ verb, title, changes, object }: RestoreStep): string {
  const volume = verb === 'create' && isClaim(object) ? (object as PersistentVolumeClaim).spec?.volumeName : undefined;
  return JSON.stringify([verb, title, changes, ...(volume ? [volume] : [])]);
}

/** Rejects only when aborted. */
export async function restore(steps: readonly RestoreStep[], options: RestoringOptions): Promise<Failed> {
  const restoring = new Restoring(options);
  try {
    await restoring.run(steps);
    return undefined;
  } catch (error) {
    options.signal.throwIfAborted();
    const failure = error instanceof Refusal ? error.failure : { reason: 'Refused' as const, message: errorMessage(error) };
    return { failure, left: await restoring.undo() };
  }
}

/** The steps that a dry run rejects. Undefined when their namespace must be created first. Rejects when the API cannot decide. */
export async function refusals(
  steps: readonly RestoreStep[],
  options: Pick<RestoringOptions, 'client' | 'provisioner'>,
): Promise<RestorationFailure[] | undefined> {
  if (steps.some(makesNamespace)) return undefined;
  const refused = await dryRunAll(steps, async (step) => {
    try {
      await send(clientFor(step, options), step, step.object, true);
      return [];
    } catch (error) {
      if (isReason(error, 'Conflict')) return [];
      if (transientReasons.some((reason) => isReason(error, reason)) && !isReason(error, 'AlreadyExists')) throw error;
      return [refusalOf(step, error)];
    }
  });
  return refused.flat();
}

/** Calls `dryRun` for the steps that can have one. The results, and the error if several fail, follow the order of the steps. */
async function dryRunAll<T>(steps: readonly RestoreStep[], dryRun: (step: RestoreStep) => Promise<T>): Promise<T[]> {
  const checked = steps.filter((step) => !needsEarlierStep(step, steps));
  const results: T[] = [];
  for (let at = 0; at < checked.length; at += dryRunsMax) {
    const batch = checked.slice(at, at + dryRunsMax).map(dryRun);
    await allOrFirstError(batch);
    results.push(...(await Promise.all(batch)));
  }
  return results;
}

const clientFor = (step: RestoreStep, { client, provisioner = client }: Pick<RestoringOptions, 'client' | 'provisioner'>) =>
  step.isFromTrash ? provisioner : client;

class Refusal extends Error {
  readonly failure: RestorationFailure;

  constructor(failure: RestorationFailure, cause?: unknown) {
    super(failure.reason, { cause });
    this.failure = failure;
  }
}

const refusalOf = ({ title }: RestoreStep, error: unknown): RestorationFailure => ({
  reason: 'Refused',
  object: title,
  message: errorMessage(error),
});

class Restoring {
  readonly #options: RestoringOptions;
  readonly #undo: { title: string; revert: () => Promise<unknown> }[] = [];
  /** Volumes go back to the trash before the deletion of their PVCs can erase them. */
  readonly #undoFirst: { title: string; revert: () => Promise<unknown> }[] = [];
  /** Old uid → new uid of recreated objects. */
  readonly #uids = new Map<string, string>();
  readonly #newNamespaces = new Set<string>();
  readonly #written = new Set<string>();
  /** Steps whose response was lost, so they may have been written. */
  readonly #unknown = new Set<string>();

  constructor(options: RestoringOptions) {
    this.#options = options;
  }

  async run(agreed: readonly RestoreStep[]): Promise<void> {
    const { clock, signal } = this.#options;
    const isRetryable = (error: unknown) => {
      const { cause = error } = error as Error;
      return !signal.aborted && transientReasons.some((reason) => isReason(cause, reason));
    };

    await retry({ clock, delayMs: pauseMs, attemptsMax: plansMax, isRetryable, signal }, async (attempt) => {
      const steps = attempt === 1 ? agreed : await this.#rest(agreed);
      await this.#write(steps);
      // Only a new plan has the adoptions of overwritten objects.
      if (steps.some(({ present, formerUid }) => present && formerUid)) await this.#write(await this.#rest(agreed));
    });
  }

  async #rest(agreed: readonly RestoreStep[]): Promise<RestoreStep[]> {
    const planned = (await this.#options.plan()).filter(({ title, isAdoption }) => isAdoption || !this.#written.has(title));
    const allowed = new Set(agreed.map(shownOf));
    const creations = agreed.filter(({ verb }) => verb === 'create');
    const steps = planned.map((step) => {
      if (allowed.has(shownOf(step))) return step;

      const creation = creations.find(({ title }) => title === step.title);
      if (creation && step.isAdoption) return step;
      if (creation && step.present && this.#isSideEffect(step.present)) return overwriting(step, creation);
      throw new Refusal({ reason: 'Changed' });
    });

    const missing = new Set(steps.filter(({ isAdoption }) => !isAdoption).map(({ title }) => title));
    for (const title of this.#unknown) if (!missing.has(title)) this.#written.add(title);

    // A PVC that another client has created meanwhile does not have the data.
    if (creations.some(({ title, object }) => isClaim(object) && !missing.has(title) && !this.#written.has(title)))
      throw new Refusal({ reason: 'Changed' });
    return steps;
  }

  /** Controllers react to the restore: they create the default ServiceAccount of a new namespace, for example. */
  #isSideEffect({ metadata: { namespace, ownerReferences = [] } }: KubeObject): boolean {
    const created = new Set(this.#uids.values());
    return this.#newNamespaces.has(namespace ?? '') || ownerReferences.some(({ uid }) => created.has(uid));
  }

  /** Returns the names of objects that could not be rolled back. */
  async undo(): Promise<string[]> {
    const left = new Set<string>();
    for (const { title, revert } of [...this.#undoFirst, ...this.#undo.reverse()]) await revert().catch(() => left.add(title));
    if (this.#unknown.size === 0) return [...left];
    // Steps that were not written appear in the new plan again.
    const missing = await this.#options.plan().catch(() => []);
    return [
      ...left,
      ...[...this.#unknown].filter((lost) => !missing.some(({ title, isAdoption }) => title === lost && !isAdoption)),
    ];
  }

  async #write(steps: readonly RestoreStep[]): Promise<void> {
    for (const step of steps.filter(makesNamespace)) {
      await this.#writeOne(step);
      this.#newNamespaces.add(step.object.metadata.name);
    }

    const rest = steps.filter((step) => !makesNamespace(step));
    await dryRunAll(rest, async (step) => {
      await this.#accountOf(step);
      await this.#send(step, step.object, true);
    });
    for (const step of rest) {
      await this.#accountOf(step);
      await (step.isAdoption ? this.#adopt(step) : this.#writeOne(step));
    }
  }

  async #adopt(step: RestoreStep): Promise<void> {
    const { client } = this.#options;
    const { title, formerUid, object, ownerUids = {} } = step;
    const { ownerReferences: owners = [] } = withNewOwners(object, this.#uids).metadata;
    const otherOwners = ({ ownerReferences = [] }: ObjectMeta) =>
      ownerReferences.filter(({ uid }) => !owners.some((owner) => owner.uid === uid));

    let adoptedUid: string | undefined;
    const adopt = (current: ObjectMeta) => {
      if (current.annotations?.[awaitsOwner] !== formerUid) return undefined;
      adoptedUid = current.uid;
      const { managedFields } = withNewOwners(
        { ...object, metadata: current },
        new Map([...Object.entries(ownerUids), ...this.#uids]),
      ).metadata;
      return { ownerReferences: [...owners, ...otherOwners(current)], managedFields, annotations: { [awaitsOwner]: null } };
    };
    const release = (current: ObjectMeta) =>
      current.uid === adoptedUid
        ? { ownerReferences: otherOwners(current), annotations: { [awaitsOwner]: formerUid } }
        : undefined;

    // The rollback deletes the owner, which must not take an object of an earlier attempt with it.
    if (!this.#written.has(title)) this.#undo.push({ title, revert: () => patchMetadata(client, step, release) });
    await patchMetadata(client, step, adopt).catch((error: unknown) => {
      throw new Refusal(refusalOf(step, error), error);
    });
  }

  async #writeOne(step: RestoreStep): Promise<void> {
    const { onWritten } = this.#options;
    const client = clientFor(step, this.#options);
    const { title, present, formerUid, resource, object } = step;
    const { name, namespace } = object.metadata;
    this.#unknown.add(title);
    const { uid = '' } = (await this.#send(step, withNewOwners(object, this.#uids), false)).metadata;
    this.#unknown.delete(title);
    if (formerUid) this.#uids.set(formerUid, uid);
    const remove = () => ifFound(client.delete(resource, name, { namespace, preconditions: { uid } }));
    if (step.isFromTrash) this.#undoFirst.push({ title, revert: () => backToTrash(client, name, uid) });
    else this.#undo.push({ title, revert: present ? () => putBack(client, step, present) : remove });
    this.#written.add(title);
    await onWritten?.(step, uid, this.#written.size);
    if (step.isFromTrash) await this.#awaitData(step, client);
  }

  /** The trash may have lost the data since the plan was made, or its node may have failed. */
  async #awaitData({ title, object }: RestoreStep, client: Client): Promise<void> {
    const { clock, signal } = this.#options;
    const deadlineMs = clock.monotonicMs() + volumeTimeoutMs;
    const refusal = (message: string) => new Refusal({ reason: 'Refused', object: title, message });

    const isRestored = await poll({ clock, intervalMs: pauseMs, deadlineMs, signal }, async () => {
      const volume = await ifFound(client.get<PersistentVolume>(persistentVolumes, object.metadata.name));
      if (volume && isProvisioned(volume)) return true;
      // The PV controller deletes a volume that has failed.
      if (!volume || volume.status?.phase === 'Failed')
        throw refusal(volume?.status?.message ?? 'its node failed to restore the data from the trash');
      return false;
    });
    if (!isRestored) throw refusal('timed out waiting for its node to restore the data from the trash');
  }

  async #send(step: RestoreStep, object: KubeObject, dryRun: boolean): Promise<KubeObject> {
    this.#options.signal.throwIfAborted();
    try {
      return await send(clientFor(step, this.#options), step, object, dryRun);
    } catch (error) {
      // After these errors the outcome is unknown. After any other, the write did not happen.
      const isUnknown = isReason(error, 'ServiceUnavailable') || isReason(error, 'Timeout');
      if (!isUnknown) this.#unknown.delete(step.title);
      throw new Refusal(refusalOf(step, error), error);
    }
  }

  /** Waits for a pod's service account. If it does not appear, admission reports that. */
  async #accountOf({ verb, object }: RestoreStep): Promise<void> {
    const { hasAccount, clock, signal } = this.#options;
    if (verb !== 'create' || builtInKind(object) !== 'Pod') return;
    const { namespace = '' } = object.metadata;
    const exists = () => hasAccount(namespace, accountName(object));
    await poll({ clock, intervalMs: pauseMs, timeoutMs: accountTimeoutMs, signal }, exists);
  }
}

/** The update that replaces a creation, because a controller has created the object first. It needs the same owners. */
function overwriting(update: RestoreStep, { object, formerUid }: RestoreStep): RestoreStep {
  const { ownerReferences, annotations } = object.metadata;
  if (!ownerReferences && !annotations?.[awaitsOwner]) return update;
  return { ...update, formerUid, object: awaitingOwner(update.object, formerUid) };
}

/** Other objects cannot be dry-run before their namespace exists. */
const makesNamespace = ({ verb, object }: RestoreStep) => verb === 'create' && builtInKind(object) === 'Namespace';

const accountName = (pod: KubeObject) => (pod as Pod).spec?.serviceAccountName || 'default';

/** Whether the step cannot be dry-run, because admission looks up an object that another step writes first. */
function needsEarlierStep({ object, isAdoption }: RestoreStep, steps: readonly RestoreStep[]): boolean {
  if (isAdoption) return true;

  const isWritten = (kind: string, name: string) =>
    steps.some((one) => one.object.metadata.name === name && builtInKind(one.object) === kind);
  if (builtInKind(object) === 'Pod') return isWritten('ServiceAccount', accountName(object));

  const { roleRef } = object as { roleRef?: { kind: string; name: string } };
  return roleRef ? isWritten(roleRef.kind, roleRef.name) : false;
}

/** Applies the merge patch that `change` returns for the current metadata, if any. */
async function patchMetadata(
  client: Client,
  { resource, object }: RestoreStep,
  change: (current: ObjectMeta) => object | undefined,
): Promise<void> {
  const { name, namespace } = object.metadata;
  await retryingConflicts(async () => {
    const current = await ifFound(client.get(resource, name, { namespace }));
    const patch = current && change(current.metadata);
    if (!patch) return;

    const metadata = { ...patch, resourceVersion: current.metadata.resourceVersion };
    await client.patch(resource, name, 'merge', { metadata }, { namespace, fieldManager: restoreManager });
  });
}

function send(client: Client, { verb, resource }: RestoreStep, object: KubeObject, dryRun: boolean): Promise<KubeObject> {
  const options = { namespace: object.metadata.namespace, dryRun, fieldManager: restoreManager };
  return verb === 'create' ? client.create(resource, object, options) : client.update(resource, object, options);
}

/** The PV controller does not change a deleted volume's retention, so this works even if the trash was disabled meanwhile. */
async function backToTrash(client: Client, name: string, uid: string): Promise<void> {
  await ifFound(client.delete(persistentVolumes, name, { preconditions: { uid } }));
  const metadata = { uid, annotations: { [trashRetentionAnnotation]: defaultTrashRetention } };
  await ifFound(client.patch(persistentVolumes, name, 'merge', { metadata }));
}

function putBack(client: Client, step: RestoreStep, present: KubeObject): Promise<KubeObject> {
  const { name, namespace } = present.metadata;
  return retryingConflicts(async () => {
    const { resourceVersion } = (await client.get(step.resource, name, { namespace })).metadata;
    return send(client, step, { ...present, metadata: { ...present.metadata, resourceVersion } }, false);
  });
}

async function retryingConflicts<T>(write: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await write();
    } catch (error) {
      if (attempt === plansMax || !isReason(error, 'Conflict')) throw error;
    }
  }
}
