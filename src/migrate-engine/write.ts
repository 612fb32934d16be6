/** Runs the steps of an import. Each can be repeated, so the target is the only record of progress. */
import type { RestoreStep } from '../history/client/restore-plan.ts';
import { awaitsOwner, withNewOwners } from '../history/restore/restored-object.ts';
import { retry } from '../lib/async/retry.ts';
import { errorMessage } from '../lib/errors.ts';
import { systemClock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import { commandFailed } from '../machinery/commands/errors.ts';
import type { Job, PersistentVolumeClaim } from '../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { restoreManager } from '../machinery/patches/apply/managers.ts';
import { jobs } from '../machinery/resources/resources.ts';
import { ifFound, isReason, type StatusReason } from '../machinery/values/status.ts';
import { type Archive, isImported, objectsOf } from './archive.ts';
import { awaitsStatus } from './conversion.ts';
import { isGeneratedServiceAccount } from './plan.ts';
import type { Plan, PlannedVolume } from './plan-types.ts';

/** Then the import stops. */
const attemptsMax = 60;
const pauseMs = 500;
/** Also while a new CRD is not served, a ServiceAccount or a quota's status is missing, or a webhook starts. */
const transientReasons: readonly StatusReason[] = [
  'AlreadyExists',
  'Conflict',
  'Forbidden',
  'InternalError',
  'NotFound',
  'ServiceUnavailable',
  'Timeout',
  'TooManyRequests',
];

export interface WriteContext {
  client: Client;
  archive: Archive;
  /** Returns the name of a PersistentVolume that has the data. */
  importVolume: (volume: PlannedVolume) => Promise<string>;
  onStep?: (title: string) => void;
}

/** Stops at the first failure: a workload must not start without its data, Secrets or NetworkPolicies. */
export async function writePlan({ steps, volumes }: Plan, context: WriteContext): Promise<void> {
  const uids = new Map<string, string>();
  for (const step of steps) {
    context.onStep?.(step.title);
    const volume = volumes.find(({ source }) => source.claim === step.title);
    try {
      if (step.isAdoption) await retrying(() => adopt(context.client, step, uids));
      else uids.set(step.formerUid!, await write(step, volume, uids, context));
    } catch (error) {
      const fix = 'Repeat the command to continue; --except leaves an object out';
      throw commandFailed(`the import stopped at ${step.title}: ${errorMessage(error)}\n${fix}`, error);
    }
  }
}

/** Returns the object's new uid. */
async function write(
  step: RestoreStep,
  volume: PlannedVolume | undefined,
  uids: ReadonlyMap<string, string>,
  context: WriteContext,
): Promise<string> {
  const object = withNewOwners(step.object, uids);
  if (volume) {
    const claim = object as PersistentVolumeClaim;
    claim.spec = { ...claim.spec, volumeName: await context.importVolume(volume) };
  }

  const { metadata } = step.present ?? (await retrying(() => create({ ...step, object }, context)));
  if (metadata.annotations?.[awaitsStatus]) {
    const original = objectsOf(context.archive.entries, jobs).find((job) => job.metadata.uid === step.formerUid);
    if (original) await retrying(() => finishJob(context.client, original));
  }
  return metadata.uid!;
}

async function create({ resource, object }: RestoreStep, { client, archive }: WriteContext): Promise<KubeObject> {
  const { name, namespace } = object.metadata;
  const options = { namespace, fieldManager: restoreManager };
  const present = await ifFound(client.get(resource, name, { namespace }));
  if (!present) return client.create(resource, object, options);
  if (isImported(present, archive)) return present;
  if (!isGeneratedServiceAccount(present)) throw commandFailed('another client has created it since the plan was made');

  const { resourceVersion } = present.metadata;
  return client.update(resource, { ...object, metadata: { ...object.metadata, resourceVersion } }, options);
}

/** ttlSecondsAfterFinished may delete the Job as soon as it has its status. */
async function finishJob(client: Client, { metadata: { name, namespace }, spec, status }: Job): Promise<void> {
  // Kubernetes before 1.31 ends a Job without the interim condition that is now required.
  const conditions = [...(status?.conditions ?? [])];
  for (const [final, interim] of Object.entries({ Complete: 'SuccessCriteriaMet', Failed: 'FailureTarget' })) {
    const ending = conditions.find(({ type }) => type === final);
    if (ending && !conditions.some(({ type }) => type === interim)) conditions.unshift({ ...ending, type: interim });
  }
  const finished = { status: { ...status, conditions, active: 0, ready: 0, terminating: 0, uncountedTerminatedPods: null } };
  await ifFound(client.patch(jobs, name, 'merge', finished, { namespace, subresource: 'status' }));

  const resumed = { metadata: { annotations: { [awaitsStatus]: null } }, spec: { suspend: spec?.suspend ?? false } };
  await ifFound(client.patch(jobs, name, 'merge', resumed, { namespace, fieldManager: restoreManager }));
}

async function adopt(client: Client, { resource, object }: RestoreStep, uids: ReadonlyMap<string, string>): Promise<void> {
  const { name, namespace } = object.metadata;
  const present = await ifFound(client.get(resource, name, { namespace }));
  if (!present?.metadata.annotations?.[awaitsOwner]) return;

  const { ownerReferences: owners = [] } = withNewOwners(object, uids).metadata;
  const { ownerReferences = [], managedFields, resourceVersion } = withNewOwners(present, uids).metadata;
  const others = ownerReferences.filter(({ uid }) => !owners.some((owner) => owner.uid === uid));
  const metadata = {
    resourceVersion,
    managedFields,
    ownerReferences: [...owners, ...others],
    annotations: { [awaitsOwner]: null },
  };
  await client.patch(resource, name, 'merge', { metadata }, { namespace, fieldManager: restoreManager });
}

async function retrying<T>(call: () => Promise<T>): Promise<T> {
  const isRetryable = (error: unknown) => transientReasons.some((reason) => isReason(error, reason));
  return retry({ clock: systemClock, delayMs: pauseMs, attemptsMax, isRetryable }, call);
}
