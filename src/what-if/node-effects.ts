/** Describes the effects of a node failure or drain: the simulation's outcome, plus what the scheduler does not know. */

import { missingImages, whyNeverStarts } from '../images/index.ts';
import { TimeSlicer } from '../lib/async/time-slicer.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import { keyOf } from '../machinery/client/informer-cache.ts';
import type { CsiDriver, PersistentVolume, PodDisruptionBudget } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, Node, Pod } from '../machinery/kinds/types.ts';
import { isReady, isUnreachable } from '../machinery/objects/conditions.ts';
import { exemptionOf, lacksFencing } from '../machinery/pods/lease-loss.ts';
import * as r from '../machinery/resources/resources.ts';
import { counted, listed } from '../machinery/values/words.ts';
import { isReachable } from '../machinery/volumes/binding.ts';
import { drainBlockers, drainBlockerText, writesTo } from '../machinery/volumes/last-replica.ts';
import { localVolumeOf } from '../machinery/volumes/local.ts';
import { listedLookup } from '../machinery/volumes/outside-lookups.ts';
import { type Lookup, type OutsideWrite, outsideWriteOf } from '../machinery/volumes/outside-writers.ts';
import { claimKeysOf, claimNamesOf } from '../machinery/volumes/pod-claims.ts';
import { replicaRecordOf } from '../machinery/volumes/replica-record.ts';
import { placementMessage } from '../scheduler/placement-messages.ts';
import { SchedulingSimulation, type SimulationOptions } from '../scheduler/simulation.ts';
import { belongsToNode, controllerOf, isReplaced, type Outcome, type UnschedulablePod } from '../scheduler/trial.ts';
import type { NodeFailure } from '../why/explanation.ts';
import { hostPathText, secondsUntilReleased, secondWriterText } from '../why/pods/outside-storage.ts';
import { stoppedWithoutQuorum } from './quorum-loss.ts';

export interface Voter {
  name: string;
  lives: boolean;
}

export interface NodesOptions extends Omit<SimulationOptions, 'client'> {
  /** The system client: responses go only to callers who may read everything that they name. */
  readonly client: () => Client;
  readonly voters: () => Promise<readonly Voter[]>;
}

const namedMax = 4;

export interface ClusterSnapshot {
  rehearsal: SchedulingSimulation;
  voting: readonly Voter[];
  /** Volumes by the only node that can reach them. */
  volumes: ReadonlyMap<string | undefined, readonly PersistentVolume[]>;
  allVolumes: readonly PersistentVolume[];
  drivers: readonly CsiDriver[];
  find: Lookup;
  /** The nodes with ready pods of each workload. */
  readyNodes: ReadonlyMap<string, ReadonlySet<string>>;
}

export async function readCluster({ voters, client, ...options }: NodesOptions, signal: AbortSignal): Promise<ClusterSnapshot> {
  const simulation = await SchedulingSimulation.open({ ...options, client: client() }, signal);
  const list = async <T extends KubeObject>(resource: r.Resource<T>) => (await client().list(resource, { signal })).items;
  const volumes = await list(r.persistentVolumes);
  return {
    rehearsal: simulation,
    voting: await voters(),
    volumes: Map.groupBy(volumes, (volume) => onlyNodeOf(volume, simulation.nodes)),
    allVolumes: volumes,
    drivers: await list(r.csiDrivers),
    find: await listedLookup(async (resource) => (resource === r.persistentVolumes ? volumes : list(resource))),
    readyNodes: await readyNodesByWorkload(simulation, options.clock),
  };
}

/** The nodes with a ready pod of each workload. */
async function readyNodesByWorkload(simulation: SchedulingSimulation, clock: Clock): Promise<Map<string, Set<string>>> {
  const yielder = new TimeSlicer(clock);
  const readyNodes = new Map<string, Set<string>>();
  for (const { metadata } of simulation.nodes) {
    for (const pod of simulation.podsOn(metadata.name).filter(isReady)) {
      const nodes = readyNodes.get(workloadOf(pod)) ?? new Set();
      readyNodes.set(workloadOf(pod), nodes.add(metadata.name));
    }
    if (yielder.over()) await yielder.next();
  }
  return readyNodes;
}

/** The only node that can reach the volume, if there is just one. */
function onlyNodeOf(volume: PersistentVolume, nodes: readonly Node[]): string | undefined {
  if (!volume.spec?.claimRef || !volume.spec.nodeAffinity) return undefined;
  if ((replicaRecordOf(volume)?.current.length ?? 0) > 1) return undefined;
  const local = localVolumeOf(volume);
  if (local) return local.node;
  const reachable = nodes.filter((node) => isReachable(volume, node));
  return reachable.length === 1 ? reachable[0]?.metadata.name : undefined;
}

export interface Effects extends NodeFailure {
  /** Higher is worse. */
  weight: number;
  /** Pods that wait for volumes on the node's disk. */
  forDisk: readonly Pod[];
}

/** The volumes and pods for which the API would make a drain of the node wait. */
export function heldByReplicas(
  node: string,
  { rehearsal, allVolumes }: ClusterSnapshot,
): { volumes: PersistentVolume[]; pods: Pod[] } {
  const volumes = drainBlockers(node, allVolumes, rehearsal.nodes);
  const pods = rehearsal.podsOn(node).filter((pod) => !belongsToNode(pod) && volumes.some((volume) => writesTo(pod, volume)));
  return { volumes, pods };
}

/** The outside storage or host path for which a pod would wait on its failed node. Undefined too if no other node could run the pod. */
export function awaitedStorage(pod: Pod, { volumes, find }: ClusterSnapshot): OutsideWrite | undefined {
  const write = belongsToNode(pod) || exemptionOf(pod) === 'TiedToNode' ? undefined : outsideWriteOf(pod, find);
  if (!write || write.storage === 'unknown') return undefined;

  const claims = claimKeysOf(pod);
  return volumes.get(pod.spec?.nodeName)?.some((volume) => claims.includes(claimOf(volume))) ? undefined : write;
}

export function failing(node: Node, known: ClusterSnapshot): ReturnType<SchedulingSimulation['failing']> {
  return known.rehearsal.failing(node, (pod) => awaitsUnmount(pod, known));
}

function awaitsUnmount(pod: Pod, known: ClusterSnapshot): boolean {
  const write = awaitedStorage(pod, known);
  return write !== undefined && secondsUntilReleased(pod, write) === Number.POSITIVE_INFINITY;
}

/** The pods that a drain cannot move, because their node is unreachable and cannot confirm that they have stopped. */
export function heldByLostNode(node: Node, known: ClusterSnapshot): Pod[] {
  if (!isUnreachable(node)) return [];
  const isHeld = (pod: Pod) => !belongsToNode(pod) && (awaitsUnmount(pod, known) || lacksFencing(pod));
  return known.rehearsal.podsOn(node.metadata.name).filter(isHeld);
}

/** `staying`: pods that are not replaced although their node is down. Omitted for a drain. */
export function effectsOf(host: Node, outcome: Outcome & { staying?: readonly Pod[] }, known: ClusterSnapshot): Effects {
  const { rehearsal, volumes, voting, readyNodes } = known;
  const { homeless, gone, kept, delayed, staying } = outcome;
  const { name } = host.metadata;
  const isDown = staying !== undefined;
  if (isDown && !rehearsal.nodes.some((node) => node !== host && isReady(node))) {
    const effects = ['all workloads would stop: no other node is ready'];
    return { node: name, effects, harm: 'all', weight: Number.POSITIVE_INFINITY, forDisk: [] };
  }
  const majority = isDown ? lostMajority(name, voting) : [];
  const pods = rehearsal.podsOn(name).filter(({ metadata }) => !metadata.deletionTimestamp);
  const onDisk = volumes.get(name) ?? [];
  const claims = new Set(onDisk.map(claimOf));
  const needsDisk = ({ pod }: UnschedulablePod) =>
    claimNamesOf(pod).some((claim) => claims.has(`${pod.metadata.namespace}/${claim}`));
  const forDisk = homeless.filter(needsDisk).map(({ pod }) => pod);
  const crowded = homeless.filter((one) => !needsDisk(one));
  const unstartable = majority.length > 0 ? [] : outcome.moved.filter((move) => whyUnstartable(move, known));
  const lost = new Set([...homeless, ...kept, ...unstartable].map(({ pod }) => workloadOf(pod)));
  const blockers = isDown ? [] : heldByReplicas(name, known).volumes;
  const unconfirmed = isDown ? [] : heldByLostNode(host, known);
  for (const pod of [...(staying ?? []), ...delayed, ...unconfirmed]) lost.add(workloadOf(pod));
  const leaving = pods.filter(
    (pod) => isReplaced(pod) && !lost.has(workloadOf(pod)) && readyNodes.get(workloadOf(pod))?.has(name),
  );
  const writers = isDown || isUnreachable(host) ? pods.filter((pod) => awaitedStorage(pod, known)) : [];
  const lateWriters = writers.filter((pod) => leaving.includes(pod));
  const heldWriters = writers.filter((pod) => staying?.includes(pod));
  const hostWriters = isDown ? [] : leaving.filter((pod) => !writers.includes(pod) && awaitedStorage(pod, known)?.hostPath);
  const others = staying?.filter((pod) => !writers.includes(pod)) ?? [];
  const down = leaving.filter((pod) => readyNodes.get(workloadOf(pod))?.size === 1 && !writers.includes(pod));
  const evicted = isDown ? [] : [...outcome.moved, ...homeless].map(({ pod }) => pod).concat(gone);
  // Other pods have ready peers that serve meanwhile.
  const waitsForStart = (pod: Pod) => down.includes(pod) || claimNamesOf(pod).length > 0;
  const hasPeer = (workload: string) => [...(readyNodes.get(workload) ?? [])].some((node) => node !== name);
  const back = isDown ? 'the node recovers' : 'the node is uncordoned';
  const effects = [
    ...majority,
    ...(majority.length > 0 ? effectsOnSurvivors(name, known) : []),
    ...(blockers.length > 0
      ? [`the drain would wait for a replica on another node: ${drainBlockerText(name, blockers, known.rehearsal.nodes)}`]
      : []),
    ...describePods(
      crowded.map(({ pod }) => pod),
      `could not be scheduled on another node: ${crowded[0] && placementMessage(crowded[0].decision).why}`,
    ),
    ...describePods(forDisk, `would be down until ${back}, because no other node has the volume data`, hasPeer),
    ...describeWriters(
      heldWriters,
      known,
      ({ cause }) => `would be down until the node confirms the unmount or is out of service: ${cause}`,
    ),
    ...describePods(unconfirmed, 'would not move until the unreachable node confirms the stop, or is out of service'),
    ...describeWriters(
      lateWriters,
      known,
      ({ cause, risk }) => `would be replaced ${isDown ? 'only as late as in Kubernetes' : 'at once'}: ${cause}. ${risk}`,
    ),
    ...describePods(hostWriters, 'would move, but the data of a writable hostPath would not, unless it is on a share'),
    ...describePods(others.filter(lacksFencing), 'would be down until the node recovers: no failover without fencing', hasPeer),
    ...describePods(
      others.filter((pod) => !lacksFencing(pod)),
      'would be down until the node recovers, because of tolerations for an unreachable node',
      hasPeer,
    ),
    ...[...Map.groupBy(kept, ({ budgets }) => whyKept(budgets))].flatMap(([why, held]) =>
      describePods(
        held.map(({ pod }) => pod),
        `would block the drain: ${why}`,
      ),
    ),
    ...describePods(gone, `would not be recreated: no controller${isDown ? '' : ' (kubectl drain needs --force for this)'}`),
    ...(isDown && onDisk.length > 0
      ? [
          `${counted(onDisk.length, 'volume')} would be unavailable, stored only on this node: ${listed(onDisk.map(claimOf), 'and', namedMax)}`,
        ]
      : []),
    ...describePods(delayed, 'would be down until volume replicas are rebuilt on a node that can run the pods', hasPeer),
    ...[...Map.groupBy(unstartable, (move) => whyUnstartable(move, known))].flatMap(([why, moves]) =>
      describePods(
        moves.map(({ pod }) => pod),
        `would not start: ${why}`,
        hasPeer,
      ),
    ),
    ...describePods(down, 'would be down until rescheduled: no ready pod on another node'),
    ...describePulls(
      majority.length > 0 ? [] : outcome.moved.filter((move) => waitsForStart(move.pod) && !unstartable.includes(move)),
      known,
    ),
    ...describePods(evicted.filter(hasEmptyDir), 'would lose the data in emptyDir volumes'),
  ];
  const stuckCount =
    homeless.length +
    unstartable.length +
    kept.length +
    gone.length +
    (staying?.length ?? 0) +
    (isDown ? onDisk.length : blockers.length + unconfirmed.length);
  return {
    node: name,
    effects: effects.length > 0 ? effects : ['all workloads would keep running'],
    harm: majority.length > 0 ? 'all' : stuckCount > 0 ? 'some' : 'none',
    weight: majority.length * 1e9 + stuckCount * 1e3 + down.length + lateWriters.length + delayed.length,
    forDisk,
  };
}

export const describePods = (who: readonly Pod[], what: string, hasPeer?: (workload: string) => boolean) =>
  who.length > 0 ? [`${namesOf(who, hasPeer)} ${what}`] : [];

/** The images that a pod would have to pull on the node that it moves to. */
export function pullsOf({ pod, node }: Outcome['moved'][number], { rehearsal }: ClusterSnapshot) {
  const target = rehearsal.nodes.find(({ metadata }) => metadata.name === node);
  return target ? missingImages(pod, target) : [];
}

/** Why a pod would not start on the node that it moves to. */
export function whyUnstartable({ pod, node }: Outcome['moved'][number], { rehearsal }: ClusterSnapshot): string | undefined {
  const target = rehearsal.nodes.find(({ metadata }) => metadata.name === node);
  return target && whyNeverStarts(pod, target);
}

function describePulls(moved: Outcome['moved'], known: ClusterSnapshot): string[] {
  const pulling = moved.map((move) => ({ ...move, missing: pullsOf(move, known) })).filter(({ missing }) => missing.length > 0);
  const groups = Map.groupBy(
    pulling,
    ({ node, missing }) => `${node}, which ${listed([...new Set(missing.map(({ why }) => why))], 'and', namedMax)}`,
  );
  return [...groups].flatMap(([target, moves]) => {
    const images = new Set(moves.flatMap(({ missing }) => missing.map(({ reference }) => reference)));
    return describePods(
      moves.map(({ pod }) => pod),
      `would have to pull ${listed([...images], 'and', namedMax)} on ${target}`,
    );
  });
}

const hasEmptyDir = ({ spec }: Pod) => spec?.volumes?.some(({ emptyDir }) => emptyDir);

const writerTexts = {
  outside: { cause: 'the only writer of storage outside the node', risk: `If the node still runs, ${secondWriterText}` },
  host: { cause: 'a writer of a hostPath', risk: `Then ${hostPathText}` },
};

function describeWriters(
  writers: readonly Pod[],
  known: ClusterSnapshot,
  what: (texts: typeof writerTexts.host) => string,
): string[] {
  const groups = Map.groupBy(writers, (pod) => writerTexts[awaitedStorage(pod, known)?.hostPath ? 'host' : 'outside']);
  return [...groups].flatMap(([texts, pods]) => describePods(pods, what(texts)));
}

/** The pods on other nodes that stop if the quorum is lost with this node. */
export function stoppedOnSurvivors(failed: string, { rehearsal, allVolumes, drivers }: ClusterSnapshot) {
  const nodes = rehearsal.nodes
    .filter(isReady)
    .map(({ metadata }) => metadata.name)
    .filter((name) => name !== failed);
  const pods = nodes.flatMap((name) => rehearsal.podsOn(name)).filter(({ metadata }) => !metadata.deletionTimestamp);
  return stoppedWithoutQuorum({ nodes: new Set(nodes), pods }, allVolumes, drivers);
}

function effectsOnSurvivors(failed: string, known: ClusterSnapshot): string[] {
  const { fenced, blocked } = stoppedOnSurvivors(failed, known);
  return [
    ...describePods(fenced, 'would be stopped on the other nodes (fenced) until the quorum is back'),
    ...describePods(blocked, 'could not write to replicated volumes until the quorum is back'),
  ];
}

function whyKept(budgets: readonly PodDisruptionBudget[]): string {
  const names = listed(budgets.map(keyOf));
  if (budgets.length > 1) return `a pod that matches several PodDisruptionBudgets cannot be evicted: ${names}`;
  return `PodDisruptionBudget ${names} allows no more disruptions`;
}

export function lostMajority(name: string, voting: readonly Voter[]): string[] {
  if (!voting.some((voter) => voter.name === name)) return [];
  const needed = Math.floor(voting.length / 2) + 1;
  const left = voting.filter((voter) => voter.lives && voter.name !== name).length;
  if (left >= needed) return [];
  return [
    `quorum would be lost, so nothing could be changed or scheduled until the node recovers: ${left} of ${voting.length} voters would remain, ${needed} are needed`,
  ];
}

/** A pod's top-level workload: the Deployment, not its ReplicaSet. */
export function workloadOf(pod: Pod): string {
  const { namespace, name, labels = {} } = pod.metadata;
  const owner = controllerOf(pod);
  const hash = owner?.kind === 'ReplicaSet' ? `-${labels['pod-template-hash']}` : '';
  const full = owner?.name ?? name;
  return `${namespace}/${hash && full.endsWith(hash) ? full.slice(0, -hash.length) : full}`;
}

/** `hasPeer`: whether the workload has other pods, so that its name alone would say too much. */
export function namesOf(pods: readonly Pod[], hasPeer?: (workload: string) => boolean): string {
  const counts = new Map<string, number>();
  for (const pod of pods) counts.set(workloadOf(pod), (counts.get(workloadOf(pod)) ?? 0) + 1);
  const names = [...counts].map(([name, count]) => (count > 1 || hasPeer?.(name) ? `${name} (${counted(count, 'pod')})` : name));
  return listed(names, 'and', namedMax);
}

const claimOf = ({ spec }: PersistentVolume) => `${spec?.claimRef?.namespace}/${spec?.claimRef?.name}`;
