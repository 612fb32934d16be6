/** Decides, before anything changes, whether a node's volumes and pods can leave it, and what cannot come along. */
import { whyNeverStarts } from '../../../images/index.ts';
import { forEachConcurrently } from '../../../lib/async/promises.ts';
import type { FreeSpace } from '../../../lib/files/low-disk.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { keyOf } from '../../../machinery/client/informer-cache.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Node, Pod } from '../../../machinery/kinds/types.ts';
import { isReady } from '../../../machinery/objects/conditions.ts';
import { podsToEvict } from '../../../machinery/pods/drain-pods.ts';
import { nodeImagesMax, type Placement } from '../../../machinery/pods/standby-images.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { listed } from '../../../machinery/values/words.ts';
import { isReachable } from '../../../machinery/volumes/binding.ts';
import { claimKeyOf } from '../../../machinery/volumes/last-replica.ts';
import { localVolumeOf } from '../../../machinery/volumes/local.ts';
import { listedLookup } from '../../../machinery/volumes/outside-lookups.ts';
import { type Lookup, outsideWriteOf } from '../../../machinery/volumes/outside-writers.ts';
import { placementMessage } from '../../../scheduler/placement-messages.ts';
import type { Api } from '../../client/api-access.ts';
import { diskOf } from '../../client/node-disk.ts';
import { storedVolumesOn } from '../../volumes/left-volumes.ts';
import { openSimulation } from '../../volumes/move-check.ts';
import { readTrash } from '../../volumes/volume-trash.ts';
import { type ClusterFacts, type VolumeMove, VolumePlan } from './volume-plan.ts';

export interface RetirementPlan {
  moves: readonly VolumeMove[];
  replicated: readonly PersistentVolume[];
  /** Where the pods will probably start. */
  placements: readonly Placement[];
  /** Why the node cannot be evacuated. */
  obstacles: readonly string[];
  /** What ends with the node, or stays on its disk. The user must confirm it. */
  losses: readonly string[];
  /** The pods that the drain will wait for, unless their budgets change. */
  waits: readonly string[];
}

export type PlanApi = Pick<Api, 'client' | 'stream' | 'request'>;

const concurrencyMax = 16;
/** More items of one kind are only counted. */
const namedMax = 20;

export async function planRetirement(api: PlanApi, node: Node, clock: Clock): Promise<RetirementPlan> {
  const list = async <T extends KubeObject>(resource: r.Resource<T>) => (await api.client.list(resource)).items;
  const simulation = await openSimulation(api.client, clock);
  const disks = new Map<string, FreeSpace>();
  await forEachConcurrently(simulation.nodes.filter(isReady), concurrencyMax, async ({ metadata: { name } }) => {
    const disk = await diskOf(api, name);
    if (disk) disks.set(name, disk);
  });
  const facts = { node, simulation, disks, volumes: await list(r.persistentVolumes), classes: await list(r.storageClasses) };

  const { moves, replicated, relocated, stranded, obstacles } = new VolumePlan(facts);
  const { moved, homeless, gone, kept } = await simulation.draining(node, [...relocated.map(({ pod }) => pod), ...stranded]);
  const unschedulable = homeless.map(
    ({ pod, decision }) => `pod ${keyOf(pod)} could run nowhere else: ${placementMessage(decision).why}`,
  );
  const waits = kept.map(({ pod, budgets }) => {
    const names = listed(budgets.map(({ metadata }) => metadata.name));
    return `the PodDisruptionBudget ${names} does not allow the eviction of pod ${keyOf(pod)} now: the drain will wait`;
  });

  const placements = [...relocated, ...moved];
  const { certain, possible } = unstartable(placements, simulation.nodes);

  return {
    moves,
    replicated,
    placements,
    obstacles: [...obstacles, ...unschedulable, ...certain],
    losses: [...possible, ...lossesOf(facts, gone, await listedLookup(list)), ...(await filesLeftOn(api, node))],
    waits,
  };
}

/** The pods that may not pull an image which their next node does not list. A list that is full proves nothing. */
function unstartable(placements: readonly Placement[], nodes: readonly Node[]) {
  const found = { certain: [] as string[], possible: [] as string[] };
  for (const { pod, node } of placements) {
    const target = nodes.find(({ metadata }) => metadata.name === node);
    const why = target && whyNeverStarts(pod, target);
    if (!why) continue;

    if ((target.status?.images?.length ?? 0) >= nodeImagesMax) found.possible.push(`pod ${keyOf(pod)} may not start: ${why}`);
    else found.certain.push(`pod ${keyOf(pod)} would not start: ${why}; import the image there`);
  }
  return found;
}

const line = (what: string, items: readonly string[]) => (items.length > 0 ? [`${what}: ${listed(items, 'and', namedMax)}`] : []);

/** `gone`: the pods that nothing replaces. */
function lossesOf({ node, simulation, volumes }: ClusterFacts, gone: readonly Pod[], find: Lookup): string[] {
  const pods = podsToEvict(simulation.podsOn(node.metadata.name));
  const hasScratch = ({ spec }: Pod) => spec?.volumes?.some(({ emptyDir, ephemeral }) => emptyDir ?? ephemeral);
  const hostPaths = pods.flatMap((pod) => {
    const path = outsideWriteOf(pod, find)?.hostPath;
    return path ? `${keyOf(pod)} (${path})` : [];
  });
  const others = simulation.nodes.filter(({ metadata }) => metadata.name !== node.metadata.name);
  const isTied = (volume: PersistentVolume) =>
    !localVolumeOf(volume) && isReachable(volume, node) && !others.some((other) => isReachable(volume, other));

  return [
    ...line('pods without a controller are deleted for good', gone.map(keyOf)),
    ...line('pods lose their emptyDir and ephemeral volumes', pods.filter(hasScratch).map(keyOf)),
    ...line('pods start without the data of their hostPath, which stays on the disk', hostPaths),
    ...line('volumes that no other node can reach stay behind', volumes.filter(isTied).map(claimKeyOf)),
  ];
}

/** The volume files that have no PersistentVolume. */
async function filesLeftOn(api: PlanApi, node: Node): Promise<string[]> {
  const { name } = node.metadata;
  const trash = await readTrash(api);
  if (!isReady(node) || trash.unreachable.includes(name))
    return [`${name} does not respond: its trash, and any volume without a PVC, stay on its disk`];

  const hasOtherCopy = (handle: string) => trash.items.some((item) => item.handle === handle && item.node !== name);
  const trashed = trash.items.filter((item) => item.node === name && !hasOtherCopy(item.handle));
  const left = await storedVolumesOn(api, name);
  return [
    ...line(
      'deleted volumes stay in its trash, and can no longer be restored',
      trashed.map(({ claim, volume }) => claim ?? volume),
    ),
    ...line(
      'volumes without a PVC stay on its disk',
      left.map(({ claim, handle }) => claim ?? handle),
    ),
  ];
}
