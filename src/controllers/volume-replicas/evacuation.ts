/** The controller's part of `kontiki volume evacuate`: evicts the pods that keep a volume on the node, and reports blockers. */
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { listed } from '../../machinery/values/words.ts';
import { claimKeyOf } from '../../machinery/volumes/last-replica.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { type ReplicaRecord, replicaNodesOf, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { evacuatedNodesOf } from '../../machinery/volumes/replica-requests.ts';
import { copyOf, isUnboundClone } from '../../machinery/volumes/snapshots.ts';
import type { VolumeUsers } from '../volume-move/volume-users.ts';
import type { ReplicasStep } from './plan.ts';
import type { ReplicaCandidates } from './replica-candidates.ts';

export interface EvacuationOptions {
  users: VolumeUsers;
  candidates: ReplicaCandidates;
  isCordoned(node: string): boolean;
}

export class Evacuation {
  readonly #options: EvacuationOptions;

  constructor(options: EvacuationOptions) {
    this.#options = options;
  }

  /** The nodes that the volume has yet to leave. `kubectl uncordon` cancels an evacuation, unless a clone excludes that node. */
  leaving(volume: PersistentVolume, record: ReplicaRecord): string[] {
    const { candidates, isCordoned } = this.#options;
    const holders = replicaNodesOf(record);
    const isClone = volume.metadata.annotations?.[copyOf] !== undefined;
    const isExcluded = (name: string) => isClone && candidates.excludes(volume, name);
    const begun = evacuatedNodesOf(volume).filter((name) => holders.includes(name) && (isCordoned(name) || isExcluded(name)));
    if (begun.length > 0 || !isUnboundClone(volume)) return begun;

    // A clone is made on its source's node, to which its pods may be unable to fail over.
    const hasOther = candidates.of(volume).some(({ name, isOpen }) => isOpen && !holders.includes(name));
    return hasOther ? record.current.filter(isExcluded) : [];
  }

  /** Evicts pods if the plan says so. Returns what blocks the evacuation; undefined while it makes progress. */
  async advance(
    volume: PersistentVolume,
    record: ReplicaRecord,
    next: ReplicasStep,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    switch (next.step) {
      case 'lack':
        return `no other node can host a replica, and the replica count is ${record.wanted}: add or uncordon a node, or lower the count (kontiki volume mirror --replicas)`;
      case 'no-source':
        return `its in-sync replicas are on nodes that are not Ready: ${listed(record.current)}`;
      case 'hold':
        return 'it is not known which replica has the latest writes: run kontiki why on its PVC for next steps';
      case 'evict':
        return this.#evict(volume, record, next.from, signal);
      default:
        return undefined;
    }
  }

  async #evict(volume: PersistentVolume, record: ReplicaRecord, from: string, signal: AbortSignal): Promise<string | undefined> {
    const { users, candidates, isCordoned } = this.#options;
    const others = candidates.volumesBeside(volume);
    const local = others.find((other) => !replicaRecordOf(other) && localVolumeOf(other));
    if (local) return `its pod also uses ${claimKeyOf(local)}, which is not replicated: run kontiki volume mirror on that PVC`;
    // The pod must be able to start at once, with all its volumes.
    const hasAll = (name: string) => others.every((other) => replicaRecordOf(other)?.current.includes(name) ?? true);
    const to = record.current.find((name) => !isCordoned(name) && hasAll(name));
    if (to === undefined) return undefined;
    const pods = users.of(volume).filter(({ spec }) => spec?.nodeName === from);
    const obstacle = users.obstacle(pods, to, false);
    if (obstacle) return obstacle;
    let refusal: string | undefined;
    for (const pod of pods) refusal = (await users.evict(volume, pod, { from, to }, signal)) ?? refusal;
    return refusal;
  }
}
