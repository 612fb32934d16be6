/** Replicated volumes that lack replicas or need a decision, and PVCs that have lost their volume. */

import { timeMs } from '../../../controllers/pod-state.ts';
import { explainedObject, type Problem, problemObject } from '../../../machinery/diagnosis/problems.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../machinery/kinds/kind-types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { listed } from '../../../machinery/values/words.ts';
import { storageProvisioners } from '../../../machinery/volumes/binding.ts';
import { localProvisioner } from '../../../machinery/volumes/local.ts';
import type { ReplicaRecord } from '../../../machinery/volumes/replica-record.ts';
import { replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import { differingReplicas, keptDifferencesOf } from '../../../machinery/volumes/replica-status.ts';
import { awaitsRestore, pendingChoices, restorePendingProblem } from '../../../machinery/volumes/restoring.ts';
import { dataSourceOf } from '../../../machinery/volumes/snapshots.ts';
import type { Detector } from '../detector.ts';
import type { Facts } from '../facts.ts';

export const replicaDetector: Detector = {
  name: 'replicas',
  area: 'copies',
  resources: [r.persistentVolumeClaims],
  detect(facts) {
    const mirrored = mirroredAmong(facts.list(r.persistentVolumes).filter((volume) => !awaitsRestore(volume)));
    const isReady = (name: string) => facts.node.health.get(name)?.verdict === 'alive';
    return [...degradedVolumes(mirrored, isReady), ...unresolvedReplicas(mirrored), ...overwrittenDifferences(mirrored)];
  },
};

export const claimDetector: Detector = {
  name: 'PVCs',
  area: 'copies',
  resources: [r.persistentVolumeClaims],
  detect: async (facts) => [
    ...(await facts.derive(r.persistentVolumeClaims, lostClaim, ['"Lost"'])),
    ...(await facts.derive(r.persistentVolumeClaims, awaitedProvisioner, ['"Pending"'])).flatMap((wait) =>
      unprovisioned(wait, facts),
    ),
    ...pendingRestores(facts.list(r.persistentVolumes)),
  ],
};

function lostClaim({ metadata, status }: PersistentVolumeClaim): Problem[] {
  if (status?.phase !== 'Lost') return [];

  const cause = `PVC ${metadata.namespace}/${metadata.name} has lost its PersistentVolume`;
  return [
    {
      ...explainedObject('copies', r.persistentVolumeClaims, metadata),
      name: 'VolumeLost',
      severity: 'critical',
      cause,
      afterMs: 0,
    },
  ];
}

/** A provisioner that runs has created an empty volume by then. */
const provisioningMs = 60_000;

interface ProvisionerWait {
  claim: Pick<PersistentVolumeClaim['metadata'], 'namespace' | 'name'>;
  provisioner: string;
  sinceMs: number;
  isCopy: boolean;
}

/** A PVC that waits for its first pod has no provisioner yet. */
function awaitedProvisioner(claim: PersistentVolumeClaim): ProvisionerWait[] {
  const { namespace, name, annotations, creationTimestamp, deletionTimestamp } = claim.metadata;
  const provisioner = annotations?.[storageProvisioners[0]];
  if (claim.status?.phase !== 'Pending' || deletionTimestamp || !provisioner || provisioner === localProvisioner) return [];

  const sinceMs = timeMs(creationTimestamp) ?? 0;
  return [{ claim: { namespace, name }, provisioner, sinceMs, isCopy: dataSourceOf(claim) !== undefined }];
}

const installedDrivers = (facts: Facts): string[] =>
  facts.list(r.csiNodes).flatMap(({ spec }) => spec.drivers?.map(({ name }) => name) ?? []);

function unprovisioned({ claim, provisioner, sinceMs, isCopy }: ProvisionerWait, facts: Facts): Problem[] {
  if (facts.nowMs - sinceMs < provisioningMs) return [];
  // A copy takes as long as it takes.
  if (isCopy && facts.once(installedDrivers).includes(provisioner)) return [];

  const subject = explainedObject('copies', r.persistentVolumeClaims, claim);
  const cause = `${subject.about} waits for a volume from ${provisioner}`;
  return [{ ...subject, name: 'VolumePending', severity: 'warning', cause, sinceMs }];
}

function mirroredAmong(volumes: readonly PersistentVolume[]): MirroredVolume[] {
  return volumes.flatMap((volume) => {
    const record = replicaRecordOf(volume);
    const { namespace, name } = volume.spec?.claimRef ?? {};
    return record && name && !volume.metadata.deletionTimestamp ? [{ claim: `${namespace}/${name}`, record, volume }] : [];
  });
}

/** By then a replica has resynced after a short outage of its node. */
const resyncMs = 5 * 60_000;

/** A replicated volume, by its PVC as NAMESPACE/NAME. */
export interface MirroredVolume {
  claim: string;
  record: ReplicaRecord;
  volume: PersistentVolume;
}

function aboutVolume(claim: string): Pick<Problem, 'about' | 'object' | 'fix'> {
  const [namespace, name] = claim.split('/');
  return {
    about: `volume ${claim}`,
    object: problemObject(r.persistentVolumeClaims, claim),
    fix: `kontiki why pvc/${name} -n ${namespace}`,
  };
}

/** With only one usable replica, the next failure stops the volume's pods. `isReady` takes a node name. */
export function degradedVolumes(volumes: readonly MirroredVolume[], isReady: (node: string) => boolean): Problem[] {
  return volumes.flatMap(({ claim, record }) => {
    const alive = record.current.filter(isReady);
    if (record.wanted < 2 || alive.length > 1) return [];
    const rest = alive.length === 0 ? 'no usable replica' : `only one usable replica, on ${alive[0]}`;
    const cause = `replicated volume ${claim} has ${rest}`;
    return { id: `copies/${claim}`, name: 'CopyMissing', severity: 'warning', ...aboutVolume(claim), cause, afterMs: resyncMs };
  });
}

/** After a restore, nodes that rejoin do so within this time. */
const unverifiedMs = 10 * 60_000;

function pendingRestores(volumes: readonly PersistentVolume[]): Problem[] {
  const claims = pendingChoices(volumes.filter(({ spec, status }) => spec?.claimRef && status?.phase !== 'Released')).values();
  return [...claims].map((claim) => ({
    id: `copies/RestorePending/${claim}`,
    name: restorePendingProblem,
    severity: 'critical',
    ...aboutVolume(claim),
    cause: `volume ${claim} waits for a full restore, which may need --use-file or --use-backup; its pods cannot start`,
    afterMs: unverifiedMs,
  }));
}

/** Volumes whose replicas need an operator's decision. */
export function unresolvedReplicas(volumes: readonly MirroredVolume[]): Problem[] {
  return volumes.flatMap(({ claim, record: { conflict, unverified }, volume }) => {
    const alert = (name: string, cause: string, afterMs = 0): Problem => {
      return { id: `copies/${name}/${claim}`, name, severity: 'critical', ...aboutVolume(claim), cause, afterMs };
    };
    const replicas = (nodes: readonly string[]) => `the replicas of volume ${claim} on ${listed(nodes)}`;
    if (conflict) return alert('ReplicasDiverged', `${replicas(Object.keys(conflict))} have diverged; its pods cannot start`);
    const notVerified = 'have not been verified since the restore; its pods cannot start';
    if (unverified) return alert('ReplicasUnverified', `${replicas(unverified)} ${notVerified}`, unverifiedMs);
    const differing = differingReplicas(volume);
    return differing.length > 0 ? alert('ReplicasDiffer', `${replicas(differing)} differ`) : [];
  });
}

/** Volumes of which a node still keeps data that a resync has overwritten. */
export function overwrittenDifferences(volumes: readonly MirroredVolume[]): Problem[] {
  return volumes.flatMap(({ claim, volume }) => {
    const nodes = Object.keys(keptDifferencesOf(volume));
    if (nodes.length === 0) return [];
    const cause = `the replicas of volume ${claim} differed; the data that a resync has overwritten is kept on ${listed(nodes)}`;
    return {
      id: `copies/ReplicaDifferencesKept/${claim}`,
      name: 'ReplicaDifferencesKept',
      severity: 'warning',
      ...aboutVolume(claim),
      cause,
      afterMs: 0,
    };
  });
}
