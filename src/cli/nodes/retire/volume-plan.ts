/** Finds a node for each volume and replica that must leave, with space for all of them together. Pure. */
import type { FreeSpace } from '../../../lib/files/low-disk.ts';
import { keyOf } from '../../../machinery/client/informer-cache.ts';
import type { PersistentVolume, StorageClass } from '../../../machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../../../machinery/kinds/types.ts';
import { shareDisk } from '../../../machinery/nodes/disk-shares.ts';
import { isReady } from '../../../machinery/objects/conditions.ts';
import { isAllowedOn, storageClassOf } from '../../../machinery/objects/storage-classes.ts';
import type { Placement } from '../../../machinery/pods/standby-images.ts';
import { quantityValue } from '../../../machinery/values/quantity.ts';
import { listed, readableBytes } from '../../../machinery/values/words.ts';
import { usingClaimOf } from '../../../machinery/volumes/by-claim.ts';
import { claimKeyOf } from '../../../machinery/volumes/last-replica.ts';
import { isProvisioned, localVolumeOf, usedSize } from '../../../machinery/volumes/local.ts';
import { lossOf } from '../../../machinery/volumes/lost.ts';
import { moveOf, replicaMoveOf } from '../../../machinery/volumes/moving.ts';
import { isOnHold, replicaNodesOf, replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import { copyOf } from '../../../machinery/volumes/snapshots.ts';
import { takes } from '../../../machinery/volumes/suitable-nodes.ts';
import type { SchedulingSimulation } from '../../../scheduler/simulation.ts';
import { belongsToNode, controllerOf, isReplaced } from '../../../scheduler/trial.ts';
import { initialAllocation } from '../../../storage/index.ts';
import { hasReplicaOn } from '../../volumes/evacuate.ts';

export interface ClusterFacts {
  /** The node that leaves. */
  node: Node;
  simulation: SchedulingSimulation;
  volumes: readonly PersistentVolume[];
  classes: readonly StorageClass[];
  /** Without the nodes that did not report theirs. */
  disks: ReadonlyMap<string, FreeSpace>;
}

export interface VolumeMove {
  volume: PersistentVolume;
  to: string;
}

const sizeOf = ({ spec }: PersistentVolume) => quantityValue(spec?.capacity?.storage ?? '0');
const holdersOf = (volume: PersistentVolume): string[] => {
  const record = replicaRecordOf(volume);
  return record ? replicaNodesOf(record) : [];
};

/** The node of a volume without replicas. */
export const soleNodeOf = (volume: PersistentVolume): string | undefined =>
  replicaRecordOf(volume) || volume.metadata.deletionTimestamp ? undefined : localVolumeOf(volume)?.node;

/** Also relocates the pods of `moves` in the simulation. */
export class VolumePlan {
  readonly moves: VolumeMove[] = [];
  readonly replicated: readonly PersistentVolume[];
  readonly relocated: Placement[] = [];
  /** The pods of volumes that cannot move. */
  readonly stranded: Pod[] = [];
  readonly obstacles: string[] = [];
  readonly #facts: ClusterFacts;
  readonly #name: string;
  readonly #others: readonly Node[];
  /** The bytes that each node can still take. */
  readonly #spare: Map<string, number>;
  /** The node where a replicated volume's pods go with their `local` volumes, and so need a replica. */
  readonly #neededOn = new Map<PersistentVolume, string>();

  constructor(facts: ClusterFacts) {
    const { node, simulation, volumes, disks } = facts;
    this.#facts = facts;
    this.#name = node.metadata.name;
    this.#others = simulation.nodes.filter(({ metadata }) => metadata.name !== this.#name);
    this.#spare = new Map([...disks].map(([name, disk]) => [name, disk.availableBytes - shareDisk(disk.capacityBytes).volumes]));

    // The largest go first, since they have the fewest choices.
    const bySize = volumes.toSorted((a, b) => this.#bytesOf(b) - this.#bytesOf(a));
    const hasData = (volume: PersistentVolume) => isProvisioned(volume) || volume.status?.phase !== 'Failed';
    const local = bySize.filter((volume) => soleNodeOf(volume) === this.#name && hasData(volume));
    this.replicated = bySize.filter((volume) => hasReplicaOn(this.#name, volume));

    for (const volume of volumes) {
      const isArriving = (moveOf(volume) ?? replicaMoveOf(volume))?.to === this.#name;
      if (isArriving) this.#refuse([volume], `it is moving to ${this.#name}: cancel that with kontiki volume move`);
    }
    const unplanned = new Set(local);
    for (const volume of unplanned) {
      const group = this.#groupOf(volume);
      for (const member of group) unplanned.delete(member);
      const leaving = local.filter((member) => group.includes(member));
      this.#refuse(leaving, this.#planMove(leaving, group));
    }
    for (const volume of this.replicated) this.#refuse([volume], this.#planReplicas(volume));
  }

  /** The volumes that must be on one node with this one, because pods use them together. */
  #groupOf(first: PersistentVolume): PersistentVolume[] {
    const group = new Set([first]);
    for (const member of group) {
      const users = this.#usersOf([member]);
      const inNamespace = this.#facts.volumes.filter(
        ({ spec }) => spec?.claimRef?.namespace === member.spec?.claimRef?.namespace,
      );
      for (const other of users.length > 0 ? inNamespace : [])
        if (localVolumeOf(other) && this.#usersOf([other]).some((pod) => users.includes(pod))) group.add(other);
    }
    return [...group];
  }

  /** Returns the obstacle, if there is one. `leaving`: the group's `local` volumes on the node. */
  #planMove(leaving: readonly PersistentVolume[], group: readonly PersistentVolume[]): string | undefined {
    const users = this.#usersOf(group);
    const obstacle = leaving.map((volume) => this.#moveObstacle(volume)).find(Boolean) ?? unownedText(users);
    if (obstacle) return obstacle;

    // An interrupted run has chosen the node already.
    const begun = group.map((volume) => moveOf(volume)?.to ?? soleNodeOf(volume)).find((name) => name && name !== this.#name);
    const lacking = (name: string) => group.filter((volume) => replicaRecordOf(volume) && !holdersOf(volume).includes(name));
    const candidates = this.#bySpareSpace()
      .filter(({ metadata }) => (begun ?? metadata.name) === metadata.name)
      .sort((a, b) => lacking(a.metadata.name).length - lacking(b.metadata.name).length);
    const pods = users.filter(isReplaced);
    const reasons: string[] = [];

    for (const candidate of candidates) {
      const to = candidate.metadata.name;
      const copied = [...leaving.filter((volume) => moveOf(volume)?.to !== to), ...lacking(to)];
      const reason = this.#unsuited(candidate, copied, users) ?? misfitText(this.#facts.simulation.relocate(pods, to));
      if (reason) {
        reasons.push(`${to} ${reason}`);
        continue;
      }
      this.#reserve(to, copied);
      for (const volume of lacking(to)) this.#neededOn.set(volume, to);
      this.moves.push(...leaving.map((volume) => ({ volume, to })));
      this.relocated.push(...pods.map((pod) => ({ pod, node: to })));
      return undefined;
    }
    return `no node can take it: ${reasonsText(reasons)}`;
  }

  #moveObstacle(volume: PersistentVolume): string | undefined {
    const loss = lossOf(volume, () => true);
    if (loss) return `it ${loss}: run kontiki why on its PVC`;
    if (!isProvisioned(volume)) return 'it is still being created or restored: wait for that, or delete its PVC';
    if (isReady(this.#facts.node)) return undefined;
    return `the only copy is on ${this.#name}, which is not Ready: start the node, or omit --evacuate to accept the loss`;
  }

  /** Returns the obstacle, if there is one. The controller chooses the nodes itself, and tries the next if one is full. */
  #planReplicas(volume: PersistentVolume): string | undefined {
    const obstacle = this.#replicaObstacle(volume);
    if (obstacle) return obstacle;

    const { wanted } = replicaRecordOf(volume)!;
    const holders = [...holdersOf(volume), this.#neededOn.get(volume)];
    const staying = this.#others.filter(({ metadata }) => holders.includes(metadata.name));
    // The controller waits for such a node before it builds another replica.
    const down = staying.filter((node) => !isReady(node)).map(({ metadata }) => metadata.name);
    if (down.length > 0 && staying.length - down.length < wanted)
      return `its replica on ${listed(down)} is down: start or remove that node first`;

    const users = this.#usersOf([volume]).filter((pod) => !belongsToNode(pod));
    const reasons: string[] = [];
    let missing = wanted - staying.length;
    for (const candidate of this.#bySpareSpace().filter((node) => !staying.includes(node))) {
      if (missing <= 0) break;
      const reason = this.#unsuited(candidate, [volume], users);
      if (reason) reasons.push(`${candidate.metadata.name} ${reason}`);
      else {
        this.#reserve(candidate.metadata.name, [volume]);
        missing--;
      }
    }
    const fix = wanted > 1 ? `Add a node, or lower its ${wanted} replicas with kontiki volume mirror --replicas` : 'Add a node';
    return missing > 0 ? `no node can take its replica: ${reasonsText(reasons)}. ${fix}` : undefined;
  }

  #replicaObstacle(volume: PersistentVolume): string | undefined {
    const record = replicaRecordOf(volume)!;
    if (isOnHold(record)) return 'it is not known which replica has the latest writes: run kontiki why on its PVC';
    if (!this.#facts.simulation.nodes.some((node) => record.current.includes(node.metadata.name) && isReady(node)))
      return `its in-sync replicas are on nodes that are not Ready: start ${listed(record.current, 'or')}`;
    return unownedText(this.#usersOf([volume]).filter(({ spec }) => spec?.nodeName === this.#name));
  }

  /** Why the node cannot take these volumes of these pods. */
  #unsuited(node: Node, volumes: readonly PersistentVolume[], users: readonly Pod[]): string | undefined {
    const { name } = node.metadata;
    if (!isReady(node)) return 'is not Ready';
    if (node.spec?.unschedulable) return 'is cordoned';
    if (!takes(node, users)) return 'is excluded by a taint, a node selector or an affinity';

    const classes = this.#facts.classes.filter(({ metadata }) => volumes.some((one) => storageClassOf(one) === metadata.name));
    if (!classes.every((storageClass) => isAllowedOn(storageClass, node))) return 'is excluded by the StorageClass';
    if (volumes.length === 0) return undefined;

    const disk = this.#facts.disks.get(name);
    if (!disk) return 'did not report its free space';
    if (volumes.some((one) => sizeOf(one) > shareDisk(disk.capacityBytes).volumeBytesMax)) return 'has too small a disk';
    const lacking = this.#sumOf(volumes) - (this.#spare.get(name) ?? 0);
    return lacking > 0 ? `lacks ${readableBytes(lacking)} of free space` : undefined;
  }

  #refuse(volumes: readonly PersistentVolume[], reason: string | undefined): void {
    if (reason === undefined) return;
    this.obstacles.push(`${listed(volumes.map(claimKeyOf))}: ${reason}`);
    this.stranded.push(...this.#usersOf(volumes));
  }

  #reserve(node: string, volumes: readonly PersistentVolume[]): void {
    this.#spare.set(node, (this.#spare.get(node) ?? 0) - this.#sumOf(volumes));
  }

  #bySpareSpace(): Node[] {
    const spareOf = ({ metadata }: Node) => this.#spare.get(metadata.name) ?? 0;
    return this.#others.toSorted((a, b) => spareOf(b) - spareOf(a));
  }

  #usersOf(volumes: readonly PersistentVolume[]): Pod[] {
    const claims = volumes.flatMap((volume) => usingClaimOf(volume) ?? []);
    return [...new Set(claims.flatMap(({ namespace, name }) => this.#facts.simulation.usersOf(namespace, name)))];
  }

  #sumOf(volumes: readonly PersistentVolume[]): number {
    return volumes.reduce((sum, volume) => sum + this.#bytesOf(volume), 0);
  }

  /** A snapshot is never mounted, so its source's usage stands in. A volume of unknown usage counts as full. */
  #bytesOf(volume: PersistentVolume): number {
    const { [usedSize]: own, [copyOf]: source } = volume.metadata.annotations ?? {};
    const used = own ?? this.#facts.volumes.find(({ metadata }) => metadata.name === source)?.metadata.annotations?.[usedSize];
    const size = sizeOf(volume);
    if (used === undefined || volume.spec?.volumeMode === 'Block') return size;
    return Math.min(size, quantityValue(used) + initialAllocation(size));
  }
}

const reasonsText = (reasons: readonly string[]) => (reasons.length > 0 ? listed(reasons) : 'there is no further node');

const misfitText = (misfit: ReturnType<SchedulingSimulation['relocate']>) =>
  misfit && `cannot run pod ${keyOf(misfit.pod)} (${misfit.reasons.join('; ')})`;

function unownedText(users: readonly Pod[]): string | undefined {
  const unowned = users.find((pod) => pod.spec?.nodeName && !controllerOf(pod));
  return unowned && `pod ${keyOf(unowned)} uses it, and has no controller to recreate it: delete the pod first`;
}
