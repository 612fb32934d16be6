/** Proposes a node for each imported volume. simulation.ts queries the scheduler, and rejects what it refuses. Pure. */
import type { Node, PodSpec } from '../machinery/kinds/types.ts';
import { isReady } from '../machinery/objects/conditions.ts';
import { matchesRequired } from '../machinery/pods/node-affinity.ts';
import { toleratesAll } from '../machinery/pods/tolerations.ts';
import { formatBytes, quantityValue } from '../machinery/values/quantity.ts';
import { readableBytes } from '../machinery/values/words.ts';
import { isProvisioned, localVolumeOf } from '../machinery/volumes/local.ts';
import { desiredReplicaCount } from '../machinery/volumes/mirrored.ts';
import type { ClaimUser } from './claim-users.ts';
import type { Plan, PlannedVolume, Target } from './plan-types.ts';
import { anyNode } from './source-volumes.ts';
import { claimKeyOf, smallestSize } from './volume-plan.ts';

/** Volumes that must share a node, because pods use them together. */
interface Group {
  claims: ReadonlySet<string>;
  volumes: PlannedVolume[];
  pods: PodSpec[];
  tried: string[];
  isFinal: boolean;
}

const capacityOf = ({ status }: Node): number => quantityValue(status?.allocatable?.['ephemeral-storage'] ?? '0');
export const usedBytesOf = (volumes: readonly PlannedVolume[]): number =>
  volumes.reduce((sum, { usedBytes }) => sum + usedBytes, 0);

export class Placement {
  readonly #volumes: readonly PlannedVolume[];
  readonly #target: Target;
  readonly #nodes: readonly Node[];
  readonly #groups: readonly Group[];
  /** What an interrupted import has placed, by PVC. */
  readonly #earlier: ReadonlyMap<string, { node: string | undefined; isFilled: boolean }>;

  /** Sets the `node` of each volume. */
  constructor(volumes: readonly PlannedVolume[], users: readonly ClaimUser[], target: Target) {
    this.#volumes = volumes;
    this.#target = target;
    this.#nodes = target.nodes.filter(isReady);
    this.#groups = groupsOf(volumes, users);
    this.#earlier = new Map(
      target.volumes.map((one) => [claimKeyOf(one), { node: localVolumeOf(one)?.node, isFilled: isProvisioned(one) }]),
    );

    // Those with the fewest choices go first, and the largest among them.
    const choices = (group: Group) => (this.#fixedNode(group) ? 0 : this.#nodes.filter((node) => suits(group, node)).length);
    const ordered = this.#groups.toSorted((a, b) => choices(a) - choices(b) || usedBytesOf(b.volumes) - usedBytesOf(a.volumes));
    for (const group of ordered) {
      const fixed = this.#fixedNode(group);
      group.isFinal = fixed !== undefined;
      this.#assign(group, fixed ?? this.#ranked(group)[0]?.metadata.name ?? '');
    }
  }

  /** Moves the volumes of these PVCs to their next node, and finally back to their first. Returns whether any has moved. */
  reject(claims: readonly string[]): boolean {
    let hasMoved = false;
    for (const group of this.#groups) {
      if (group.isFinal || !claims.some((key) => group.claims.has(key))) continue;

      const next = this.#ranked(group).find((node) => !group.tried.includes(node.metadata.name) && this.#holds(group, node));
      group.isFinal = !next;
      hasMoved ||= next !== undefined || group.tried.length > 1;
      this.#assign(group, next?.metadata.name ?? group.tried[0]!);
    }
    return hasMoved;
  }

  /** Adds the volumes that their nodes cannot hold. */
  report({ problems, warnings }: Plan): void {
    for (const volume of this.#volumes) {
      const object = volume.source.claim;
      const problem = this.#problemOf(volume);
      const wanted = desiredReplicaCount(volume.storageClass);
      const holders = this.#nodes.filter(
        (node) => node.metadata.name === volume.node || this.#holds({ volumes: [volume] }, node),
      );

      if (problem) problems.push({ object, message: problem });
      else if (holders.length < wanted)
        warnings.push({ object, message: `the nodes can hold only ${holders.length} of its ${wanted} replicas: see --class` });
    }

    const further = this.#volumes.reduce((sum, one) => sum + one.usedBytes * (this.#replicaCount(one) - 1), 0);
    const left = this.#nodes.reduce((sum, { metadata }) => sum + Math.max(0, this.#spaceLeft(metadata.name, [])), 0);
    if (further > left)
      warnings.push({ object: 'nodes', message: `they lack ${readableBytes(further - left)} of free space for all replicas` });
  }

  #replicaCount({ storageClass }: PlannedVolume): number {
    return Math.min(this.#nodes.length, desiredReplicaCount(storageClass));
  }

  #problemOf(volume: PlannedVolume): string | undefined {
    const { source, copy, bytes, node: name } = volume;
    const node = this.#nodes.find(({ metadata }) => metadata.name === name);
    if (!node) return name ? `its node ${name} is not ready` : 'no node is ready';

    if (bytes > capacityOf(node)) {
      const fix = `add --size ${source.key}=SIZE, with at least ${formatBytes(smallestSize(source, copy))}`;
      return `its size is ${formatBytes(bytes)}, but the disk of ${name} holds ${readableBytes(capacityOf(node))}: ${fix}`;
    }
    const lacking = -this.#spaceLeft(name, []);
    return lacking > 0 ? `${name} lacks ${readableBytes(lacking)} of free space for the data of its volumes` : undefined;
  }

  #filledNode(key: string): string | undefined {
    const earlier = this.#earlier.get(key);
    return earlier?.isFilled ? earlier.node : undefined;
  }

  #fixedNode({ claims, volumes }: Group): string | undefined {
    const filled = [...claims].map((key) => this.#filledNode(key));
    return [...filled, ...volumes.map(({ chosenNode }) => chosenNode)].find(Boolean);
  }

  #assign(group: Group, node: string): void {
    group.tried.push(node);
    for (const volume of group.volumes) volume.node = this.#filledNode(volume.source.key) ?? volume.chosenNode ?? node;
  }

  /** An interrupted upload has passed this check, and has taken some of its space since. */
  #spaceLeft(node: string, added: readonly PlannedVolume[]): number {
    const volumes = this.#volumes.filter((volume) => volume.node === node || added.includes(volume));
    const unsent = volumes.filter(({ source }) => this.#earlier.get(source.key)?.node !== node);
    return (this.#target.freeBytes.get(node) ?? Number.POSITIVE_INFINITY) - usedBytesOf(unsent);
  }

  #holds({ volumes }: Pick<Group, 'volumes'>, node: Node): boolean {
    return volumes.every(({ bytes }) => bytes <= capacityOf(node)) && this.#spaceLeft(node.metadata.name, volumes) >= 0;
  }

  /** The best first. */
  #ranked(group: Group): Node[] {
    const origins = group.volumes.map(({ source }) => source.node).filter((name) => name !== anyNode);
    const scored = this.#nodes.map((node) => {
      const { name } = node.metadata;
      const neighbors = this.#volumes.filter((volume) => volume.node === name);
      const preferences = [
        suits(group, node),
        this.#holds(group, node),
        group.volumes.some(({ source }) => this.#earlier.get(source.key)?.node === name),
        origins.includes(name),
        neighbors.some(({ source }) => origins.includes(source.node)),
        !this.#volumes.some(({ source }) => source.node === name),
      ];
      return { node, rank: preferences.map(Number).join(''), load: neighbors.length };
    });
    return scored.sort((a, b) => b.rank.localeCompare(a.rank) || a.load - b.load).map(({ node }) => node);
  }
}

function groupsOf(volumes: readonly PlannedVolume[], users: readonly ClaimUser[]): Group[] {
  const sets = new Map(volumes.map(({ source }) => [source.key, new Set([source.key])]));
  for (const { claims } of users) {
    const merged = new Set(claims.flatMap((key) => [...(sets.get(key) ?? [key])]));
    for (const key of merged) sets.set(key, merged);
  }

  return [...Map.groupBy(volumes, ({ source }) => sets.get(source.key)!)].map(([claims, members]) => {
    const pods = users.filter((user) => user.claims.some((key) => claims.has(key))).map(({ spec }) => spec);
    return { claims, volumes: members, pods, tried: [], isFinal: false };
  });
}

/** A first guess, which saves simulations. It also covers workloads that are scaled to 0. */
function suits({ pods }: Group, node: Node): boolean {
  const taints = node.spec?.taints?.filter(({ effect }) => effect !== 'PreferNoSchedule') ?? [];
  const allows = ({ nodeName, nodeSelector = {}, affinity, tolerations }: Partial<PodSpec>) => {
    const required = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
    return (
      (!nodeName || nodeName === node.metadata.name) &&
      Object.entries(nodeSelector).every(([key, value]) => node.metadata.labels?.[key] === value) &&
      (!required || matchesRequired(required.nodeSelectorTerms, node)) &&
      taints.every((taint) => toleratesAll(tolerations, taint))
    );
  };
  return !node.spec?.unschedulable && (pods.length > 0 ? pods.every(allows) : allows({}));
}
