/** Explains why a PVC has no volume. */

import { whyNotLocal } from '../../controllers/persistent-volume/local-volume.ts';
import { nearest } from '../../lib/text/nearest.ts';
import { type Advice, remedy } from '../../machinery/diagnosis/advice.ts';
import { recentMs } from '../../machinery/diagnosis/counters.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../machinery/kinds/kind-types.ts';
import type { Event, Pod } from '../../machinery/kinds/types.ts';
import { defaultClassOf, storageClassOf, waitsForPod } from '../../machinery/objects/storage-classes.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listed, withoutPeriod } from '../../machinery/values/words.ts';
import { fittingVolumes, isReservedForClaim, selectedNode } from '../../machinery/volumes/binding.ts';
import { localProvisioner } from '../../machinery/volumes/local.ts';
import { dataSourceOf, needsPopulator, sourceVolume } from '../../machinery/volumes/snapshots.ts';
import { cause, causedBy, type Explanation, lead } from '../explanation.ts';
import { eventTimeMs, type Sources } from '../sources.ts';
import { missingDriver } from './missing-driver.ts';
import { unusableSnapshot } from './source-snapshot.ts';
import { createVolume, namedVolumeCause, unfitVolume } from './unfit-volumes.ts';

/** `awaitsPod`: the PVC is bound when its pod is scheduled, so it blocks no pod. */
export type Inspection = Explanation & { awaitsPod?: boolean };

const state = 'Pending';
const noProvisioner = 'kubernetes.io/no-provisioner';

const unprovisioned = (why: string, fix?: Advice): Explanation => causedBy(state, cause('volume-not-provisioned', why, fix));

/** `users`: the pods that name it. */
export async function unboundClaim(claim: PersistentVolumeClaim, users: readonly Pod[], sources: Sources): Promise<Inspection> {
  const events = await sources.events(claim);
  const messages = events.slice(0, 1).map(({ message = '' }) => withoutPeriod(message));
  const { volumeName } = claim.spec ?? {};
  if (volumeName) {
    const found = await namedVolumeCause(claim, volumeName, sources);
    if (found) return causedBy(state, found);
    return {
      state,
      why: [[`it is not bound to its PV ${volumeName}`, ...messages].join(': ')],
      fixes: [],
      ...(await hiddenVolumes(sources)),
    };
  }

  const name = storageClassOf(claim);
  if (!name) return withoutProvisioner(claim, 'it has no StorageClass', sources);

  const storageClass = await sources.find(r.storageClasses, undefined, name);
  if (!storageClass) {
    if (await sources.lacks(r.storageClasses, undefined, name)) return missingClass(claim, name, sources);
    return (await unusableSnapshot(claim, sources)) ?? fromEvent(name, recentFailure(events, sources.nowMs) ?? events[0], users);
  }

  const refusal = await classRefusal(claim, storageClass, events, sources);
  if (refusal) return refusal;

  const provisioner = externalProvisionerOf(claim, storageClass);
  // The name of a CSI driver has no slash.
  const isDriver = provisioner && !provisioner.includes('/');
  const missing = isDriver ? await missingDriver(provisioner, `StorageClass ${name} has the provisioner`, sources) : undefined;
  if (waitsForPod(storageClass) && !claim.metadata.annotations?.[selectedNode]) {
    const found = awaiting(users, name);
    return { ...found, why: found.why.concat(missing?.why ?? []), fixes: found.fixes.concat(missing?.fix ?? []) };
  }
  if (missing) return { ...causedBy(state, missing), why: [missing.why, ...messages] };

  const source = dataSourceOf(claim);
  if (source) {
    const why = [`it is waiting for its data from ${source.kind} ${source.name}`, ...messages];
    const fix = needsPopulator(claim)
      ? `start the volume populator for ${source.kind}, or repair the PVC that it has created`
      : 'wait for the copy; its source and its node must be up and have free space';
    return (await unusableSnapshot(claim, sources)) ?? { state, why, fixes: [fix], isStuck: false };
  }

  const why = [`StorageClass ${name} has not provisioned a volume for it yet`, ...messages];
  if (!provisioner) return { state, why, fixes: [] };

  const fix = `start its provisioner ${provisioner}, or recreate the PVC with another StorageClass`;
  if (isDriver || events.some(({ reason }) => reason === 'Provisioning')) return { state, why, fixes: [fix] };
  return unprovisioned(
    `StorageClass ${name} has the provisioner ${provisioner}, which is not built in, and has not reported on it`,
    fix,
  );
}

/** Why its StorageClass gives it no volume, wherever its pod is scheduled. */
async function classRefusal(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  events: readonly Event[],
  sources: Sources,
): Promise<Explanation | undefined> {
  const { provisioner, metadata } = storageClass;
  const subject = `StorageClass ${metadata.name}`;
  if (provisioner === noProvisioner) {
    const found = await withoutProvisioner(claim, `${subject} provisions no volumes`, sources);
    return found.causes || !waitsForPod(storageClass) ? found : undefined;
  }

  if (provisioner === localProvisioner) {
    const unusable = await unusableSnapshot(claim, sources);
    if (unusable) return unusable;

    const impossible = await whyNever(claim, storageClass, sources);
    if (impossible) return unprovisioned(`${subject} cannot provision a volume for it: ${impossible}`, recreation(claim));
  }

  // An earlier failure only says that the class did not exist yet.
  const failure = dataSourceOf(claim) ? undefined : recentFailure(events, sources.nowMs);
  if (!failure || eventTimeMs(failure) <= Date.parse(metadata.creationTimestamp ?? '')) return undefined;

  const why = `its volume of ${claim.spec?.resources?.requests?.storage} was not created: ${withoutPeriod(failure.message ?? '')}`;
  return unprovisioned(
    why,
    provisioner === localProvisioner ? 'recreate the PVC with a smaller size, or add a node with more space' : undefined,
  );
}

function recreation(claim: PersistentVolumeClaim): string {
  // Without its selector, the PVC would get an empty volume instead of the intended one.
  if (claim.spec?.selector)
    return 'a selector chooses among existing PVs: recreate the PVC with their storageClassName, or with "" if they have none';

  return dataSourceOf(claim)
    ? "recreate the PVC with a data source that is ready, with the source's volumeMode, and at least its size"
    : 'recreate the PVC with settings that this StorageClass supports, or with another StorageClass';
}

async function withoutProvisioner(claim: PersistentVolumeClaim, reason: string, sources: Sources): Promise<Explanation> {
  const volumes = await sources.list(r.persistentVolumes);
  const why = `${reason}, and no available PV matches`;
  if (!volumes) {
    const fix = 'ask an administrator for a matching PV; that of a deleted PVC stays Released until they free it';
    return { state, why: [why], fixes: [fix], ...(await hiddenVolumes(sources)) };
  }

  const unfit = await unfitVolume(claim, sources);
  if (unfit) return causedBy(state, unfit);
  if (fittingVolumes(claim, volumes).length === 0) return unprovisioned(why, createVolume(claim));
  return { state, why: ['it is not bound to a matching PV yet'], fixes: [] };
}

const hiddenVolumes = async (sources: Sources): Promise<Pick<Explanation, 'unchecked'>> =>
  (await sources.mayList(r.persistentVolumes)) ? {} : { unchecked: ['the PVs (needs list on persistentvolumes)'] };

/** A PV that was made by hand needs no StorageClass object, so the lack of one is not the cause if there is such a PV. */
async function missingClass(claim: PersistentVolumeClaim, name: string, sources: Sources): Promise<Explanation> {
  const unfit = await unfitVolume(claim, sources);
  if (unfit) return causedBy(state, unfit);

  const classes = (await sources.list(r.storageClasses)) ?? [];
  const names = classes.map(({ metadata }) => metadata.name);
  // Whether another provisioner works is unknown.
  const own = classes.filter((one) => one.provisioner === localProvisioner && waitsForPod(one));
  const ownNames = own.map(({ metadata }) => metadata.name);
  const other = nearest(name, ownNames) ?? defaultClassOf(own)?.metadata.name;
  const why = `StorageClass ${name} does not exist${names.length > 0 ? `; the cluster has ${listed(names)}` : ''}`;
  if (!other || claim.spec?.selector)
    return unprovisioned(why, `recreate the PVC with an existing class, or create StorageClass ${name} or a PV of it`);
  return unprovisioned(
    why,
    remedy('use-storage-class', `recreate the PVC with storageClassName ${other}`, { storageClassName: other }),
  );
}

/** Undefined if the volume is built in, or the PVC requests an existing PV. */
function externalProvisionerOf({ spec }: PersistentVolumeClaim, { provisioner }: StorageClass): string | undefined {
  return spec?.selector || provisioner === noProvisioner || provisioner === localProvisioner ? undefined : provisioner;
}

/** Between its attempts, a PVC has Events that only say that it waits. */
function recentFailure(events: readonly Event[], nowMs: number): Event | undefined {
  return events.find((event) => event.reason === 'ProvisioningFailed' && nowMs - eventTimeMs(event) < recentMs);
}

/** For callers who may not read StorageClasses. */
function fromEvent(storageClass: string, event: Event | undefined, users: readonly Pod[]): Inspection {
  if (event?.reason === 'WaitForFirstConsumer' || event?.reason === 'WaitForPodScheduled') return awaiting(users, storageClass);

  const detail = event ? `: ${withoutPeriod(event.message ?? '')}` : ' yet';
  const why = `no PV of StorageClass ${storageClass} matches it, and none was provisioned${detail}`;
  const fix = 'recreate the PVC with corrected settings, or ask an administrator about this StorageClass and its PVs';
  if (event?.type === 'Warning') return unprovisioned(why, fix);
  return { state, why: [why], fixes: [], unchecked: ['its StorageClass (needs get on storageclasses)'] };
}

function awaiting(users: readonly Pod[], storageClass: string): Inspection {
  const mode = `(StorageClass ${storageClass}: WaitForFirstConsumer)`;
  const pending = users.filter(({ spec }) => !spec?.nodeName);
  const [first] = pending;
  const pinned = users.find(({ status, metadata }) => status?.phase === 'Pending' && !metadata.deletionTimestamp);
  if (!first && pinned) {
    const why = `it gets its volume from the scheduler ${mode}, which pod ${pinned.metadata.name} bypasses with nodeName`;
    const node = pinned.spec?.nodeName ?? '';
    return unprovisioned(
      why,
      remedy('remove-node-name', `replace nodeName with the nodeSelector kubernetes.io/hostname: ${node}`, { node }),
    );
  }

  const names = listed(pending.map(({ metadata }) => metadata.name));
  const why = first ? `it is waiting for ${names} to be scheduled` : 'its volume is provisioned when a pod uses it';
  const fixes = first ? [lead(`pod/${first.metadata.name}`, first.metadata.namespace)] : [];
  return { state, why: [`${why} ${mode}`], fixes, awaitsPod: true, isStuck: false };
}

/** Why no pod or node could ever satisfy the PVC. Also undefined if the caller may not read its source. */
async function whyNever(claim: PersistentVolumeClaim, storageClass: StorageClass, sources: Sources): Promise<string | undefined> {
  if (needsPopulator(claim)) return undefined;
  const volumes = dataSourceOf(claim) ? await sources.list(r.persistentVolumes, {}) : [];
  // A clone that exists no longer needs its source.
  if (volumes?.some((volume) => isReservedForClaim(volume, claim))) return undefined;
  return volumes && whyNotLocal(claim, storageClass, sourceVolume(claim, volumes));
}
