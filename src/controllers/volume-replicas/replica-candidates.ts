/**
 * Tracks nodes as candidates for volume replicas: where a volume's pods can run, and how much disk space volumes need. Includes
 * this leader's recent writes, so that many new volumes do not all land on one node.
 */

import { backoffMs } from '../../lib/time/backoff.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import type { PersistentVolume, StorageClass } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import { isAllowedOn, storageClassOf } from '../../machinery/objects/storage-classes.ts';
import * as r from '../../machinery/resources/resources.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { podsNaming, volumesNaming } from '../../machinery/volumes/by-claim.ts';
import { claimKeyOf } from '../../machinery/volumes/last-replica.ts';
import { localVolumeOf, usedSize } from '../../machinery/volumes/local.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import { type ReplicaRecord, replicaNodesOf, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { fittingNodesOf } from '../../machinery/volumes/replica-requests.ts';
import { blockingTaintsOf, suits, takes } from '../../machinery/volumes/suitable-nodes.ts';
import type { ControllerContext } from '../context.ts';
import { zoneLabel } from '../endpointslice/zone-hints.ts';
import { versionOf } from '../own-writes.ts';
import { controllerOf } from '../ownership.ts';
import { isFinished } from '../pod-state.ts';
import { type ReplicaCandidate, siteFor } from './placement.ts';

/**
 * How long a node that dropped a replica itself, for example on a full disk, gets no new replica of that volume. The first time is
 * short, since the volume may have one replica until then. It doubles with each refusal.
 */
const refusalMs = { first: 60_000, most: 10 * 60_000 };

interface Refusal {
  count: number;
  /** Monotonic time. */
  untilMs: number;
}

export class ReplicaCandidates {
  readonly #context: ControllerContext;
  readonly #volumes;
  readonly #classes;
  /** Own writes that the cache does not show yet. */
  readonly #written = new Map<string, PersistentVolume>();
  /** Nodes whose replicas this leader is removing, by volume. */
  readonly #taken = new Map<string, Set<string>>();
  /** By volume and node. */
  readonly #refusals = new Map<string, Map<string, Refusal>>();

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#volumes = context.informer(r.persistentVolumes);
    this.#classes = context.informer(r.storageClasses);
  }

  /** Call this before the record is written. */
  take(volume: PersistentVolume, next: ReplicaRecord): void {
    const before = replicaRecordOf(volume);
    const taken = before ? replicaNodesOf(before).filter((node) => !replicaNodesOf(next).includes(node)) : [];
    if (taken.length > 0) this.#taken.set(keyOf(volume), new Set(taken));
  }

  wrote(volume: PersistentVolume): void {
    const known = this.#volumes.get(undefined, volume.metadata.name);
    if (known && versionOf(known) < versionOf(volume)) this.#written.set(keyOf(volume), volume);
  }

  latest(volume: PersistentVolume | undefined): PersistentVolume | undefined {
    return volume && (this.#written.get(keyOf(volume)) ?? volume);
  }

  /** A node that left the record without being removed by this leader has refused the replica. */
  note(volume: PersistentVolume, previous: PersistentVolume | undefined): void {
    const key = keyOf(volume);
    const written = this.#written.get(key);
    if (written && versionOf(written) <= versionOf(volume)) this.#written.delete(key);
    const [before, now] = [previous && replicaRecordOf(previous), replicaRecordOf(volume)];
    if (!before || !now) return;
    for (const node of replicaNodesOf(before)) {
      if (replicaNodesOf(now).includes(node) || this.#taken.get(key)?.delete(node)) continue;
      const refusals = this.#refusals.get(key) ?? new Map<string, Refusal>();
      const count = refusals.get(node)?.count ?? 0;
      const untilMs = this.#context.clock.monotonicMs() + backoffMs(count, refusalMs.first, refusalMs.most);
      this.#refusals.set(key, refusals.set(node, { count: count + 1, untilMs }));
    }
  }

  /** When the next node that has refused this volume may get a replica again. */
  refusalEndsInMs(volume: PersistentVolume): number | undefined {
    const nowMs = this.#context.clock.monotonicMs();
    const refusals = [...(this.#refusals.get(keyOf(volume))?.values() ?? [])];
    const ends = refusals.map(({ untilMs }) => untilMs).filter((untilMs) => untilMs > nowMs);
    return ends.length > 0 ? Math.min(...ends) - nowMs : undefined;
  }

  forget(volume: PersistentVolume): void {
    this.#written.delete(keyOf(volume));
    this.#taken.delete(keyOf(volume));
    this.#refusals.delete(keyOf(volume));
  }

  /** All nodes, as candidates for this volume. */
  of(volume: PersistentVolume): ReplicaCandidate[] {
    const storageClass = this.classOf(volume);
    const { nodes, nodeHealth, clock } = this.#context;
    // Each pod of a DaemonSet is tied to another node, so no node would suit them all.
    const users = this.usersOf(volume).filter((pod) => controllerOf(pod)?.kind !== 'DaemonSet');
    const needs = this.#needs();
    const refusals = this.#refusals.get(keyOf(volume));
    const others = this.volumesBeside(volume).map(holdersOfVolume);
    return nodes.list().map((node) => {
      const { name, labels } = node.metadata;
      const isRefused = (refusals?.get(name)?.untilMs ?? 0) > clock.monotonicMs();
      const isShort = nodeHealth.get(name)?.diskLow === true || isConditionTrue(node, 'DiskPressure');
      return {
        name,
        zone: labels?.[zoneLabel],
        others: others.filter((holders) => holders.includes(name)).length,
        isOpen: !isRefused && !isShort && (!storageClass || isAllowedOn(storageClass, node)) && takes(node, users),
        diskBytes: quantityValue(node.status?.allocatable?.['ephemeral-storage'] ?? '0'),
        ...(needs.get(name) ?? { usedBytes: 0, promisedBytes: 0 }),
      };
    });
  }

  /** Whether the volume's class, or each of its pods, excludes the node, whatever state it is in. */
  excludes(volume: PersistentVolume, name: string): boolean {
    const node = this.#context.nodes.get(undefined, name);
    if (!node) return false;
    const storageClass = this.classOf(volume);
    if (storageClass && !isAllowedOn(storageClass, node)) return true;

    const users = this.usersOf(volume);
    const lasting = blockingTaintsOf(node).filter(({ key }) => !key.startsWith('node.kubernetes.io/'));
    return users.length > 0 && !users.some((pod) => pod.spec?.nodeName === name || suits(node, lasting, pod));
  }

  classOf(volume: PersistentVolume): StorageClass | undefined {
    return this.#classes.get(undefined, storageClassOf(volume));
  }

  /** The node where the pending pod fits and all its replicated volumes can be; undefined: there is none. */
  siteFor(pod: Pod): string | undefined {
    const volumes = claimKeysOf(pod).flatMap((claim) => this.#volumesOf(claim));
    const replicated = volumes.filter((volume) => replicaRecordOf(volume));
    const known = replicated.map((volume) => ({
      ...sizesOf(volume),
      holders: holdersOfVolume(volume),
      candidates: this.of(volume),
    }));
    return siteFor(fittingNodesOf(pod), known);
  }

  /** The pods that use the volume, including unscheduled ones. */
  usersOf(volume: PersistentVolume): Pod[] {
    return podsNaming(this.#context.pods, claimKeyOf(volume)).filter((pod) => !isFinished(pod));
  }

  /** A key shared by volumes that the same pods use. */
  groupOf(volume: PersistentVolume): string {
    return this.#claimsBeside(volume).sort()[0] as string;
  }

  #claimsBeside(volume: PersistentVolume): string[] {
    return [claimKeyOf(volume), ...this.usersOf(volume).flatMap(claimKeysOf)];
  }

  /** The other volumes that the same pods use. */
  volumesBeside(volume: PersistentVolume): PersistentVolume[] {
    const claims = new Set(this.#claimsBeside(volume));
    claims.delete(claimKeyOf(volume));
    return [...claims].flatMap((claim) => this.#volumesOf(claim));
  }

  #volumesOf(claim: string): PersistentVolume[] {
    return volumesNaming(this.#volumes, claim).map((known) => this.latest(known) ?? known);
  }

  /** Used and promised bytes on each node's disk. */
  #needs(): Map<string, Pick<ReplicaCandidate, 'usedBytes' | 'promisedBytes'>> {
    const needs = new Map<string, { usedBytes: number; promisedBytes: number }>();
    for (const known of this.#volumes.list()) {
      const volume = this.latest(known) ?? known;
      const { size, used } = sizesOf(volume);
      for (const name of holdersOfVolume(volume)) {
        const { usedBytes, promisedBytes } = needs.get(name) ?? { usedBytes: 0, promisedBytes: 0 };
        needs.set(name, { usedBytes: usedBytes + used, promisedBytes: promisedBytes + size });
      }
    }
    return needs;
  }
}

/** The nodes whose disks hold the volume; none for other volume types. */
function holdersOfVolume(volume: PersistentVolume): string[] {
  const record = replicaRecordOf(volume);
  if (record) return replicaNodesOf(record);
  const local = localVolumeOf(volume);
  return local ? [local.node] : [];
}

export function sizesOf({ metadata, spec }: PersistentVolume): { size: number; used: number } {
  return {
    size: quantityValue(spec?.capacity?.storage ?? '0'),
    used: quantityValue(metadata.annotations?.[usedSize] ?? '0'),
  };
}
