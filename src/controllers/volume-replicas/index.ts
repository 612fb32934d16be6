/**
 * Manages replicated volumes: ends the term of a writer that has certainly stopped, adds missing replicas, drops surplus ones,
 * and lets pods run where the volume is in sync. The nodes do the rest: see src/machinery/volumes/replica-record.ts.
 */

import { keyOf } from '../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import { mayRunUnfenced } from '../../machinery/pods/lease-loss.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { volumesNaming } from '../../machinery/volumes/by-claim.ts';
import { isProvisioned, localVolumeOf, onNode } from '../../machinery/volumes/local.ts';
import { replaceAfterOf } from '../../machinery/volumes/mirrored.ts';
import { moveSource, moveStep, moveTarget, noMove, type ReplicaMove, replicaMoveOf } from '../../machinery/volumes/moving.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import {
  changedReplicaRecord,
  type ReplicaRecord,
  type ReplicaRecordChange,
  replicaNodesOf,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../machinery/volumes/replica-record.ts';
import { evacuatedNodesOf, evacuateFrom, evacuationBlocked, fittingNodesOf } from '../../machinery/volumes/replica-requests.ts';
import { isSharedOnOneNode } from '../../machinery/volumes/shared.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { IsolatedWriters, isolationRecheckMs } from '../isolated-writers.ts';
import { unreadyMs } from '../node-lifecycle/plan.ts';
import { isFinished } from '../pod-state.ts';
import { queueController } from '../queue-controller.ts';
import { StoppedNodes } from '../stopped-nodes.ts';
import { VolumeUsers } from '../volume-move/volume-users.ts';
import { Evacuation } from './evacuation.ts';
import type { MoveStep } from './move-plan.ts';
import { planVolumeReplicas, type ReplicasStep } from './plan.ts';
import { mayRegroup } from './regrouping.ts';
import { ReplicaCandidates, sizesOf } from './replica-candidates.ts';
import { replicaEvents } from './replica-events.ts';
import { StalledReplicas } from './stalled-replicas.ts';

/** Placement retry interval while no node can take a replica. */
const lackMs = 5 * 60_000;
/** Poll interval for pods that cannot be evicted yet, and for nodes that may be lost. */
const movePollIntervalMs = 1_000;
/** How long a pod must have been pending before a replica is built for it. Rollouts and failovers settle within this time. */
const pendingMs = 5_000;
/** How long a move waits for an evicted pod's replacement to be created. After that, it ends without a pod. */
const replacementMs = 5_000;
/** How often a pending pod's nodes are checked again when none of their disks can take its replicas. */
const siteRetryMs = 30_000;

export function volumeReplicasController(context: ControllerContext): Controller {
  const { client, clock, nodes, pods } = context;
  const volumes = context.informer(r.persistentVolumes);
  const budgets = context.informer(r.podDisruptionBudgets);
  const users = new VolumeUsers(context, context.recorder('volume-copies'));
  const stopped = new StoppedNodes(context);
  const isolated = new IsolatedWriters(context);
  const candidates = new ReplicaCandidates(context);
  const stalled = new StalledReplicas(clock);
  /** By moving volume: when it last had pods to evict. */
  const evictedMs = new Map<string, number>();
  const isCordoned = (name: string) => nodes.get(undefined, name)?.spec?.unschedulable === true;
  const evacuation = new Evacuation({ users, candidates, isCordoned });
  const controller = queueController(context, {
    name: 'volume-copies',
    keysOf: r.persistentVolumes,
    concurrency: 8,
    reconcile,
    start: () => isolated.watch(({ nodeName, fenced }) => fenced && enqueueMatching((record) => record.writer === nodeName)),
  });
  volumes.onChange(({ type, object, previous }) => {
    const record = replicaRecordOf(object);
    if (!record) return;
    if (type === 'deleted' || !replicaMoveOf(object)) evictedMs.delete(object.metadata.name);
    if (type === 'deleted') {
      stalled.forget(object);
      return candidates.forget(object);
    }
    candidates.note(object, previous);
    controller.queue.add(keyOf(object));
    const before = previous && replicaRecordOf(previous);
    for (const event of before ? replicaEvents(before, record) : [])
      users.report(object, event.type, event.reason, event.message);
  });
  nodes.onChange(({ type, object, previous }) => {
    if (type !== 'deleted' && previous && sameJson(stateOf(object), stateOf(previous))) return;
    const { name } = object.metadata;
    const matters = (holder: string) => holder === name || isCordoned(holder) || downMs(holder) > 0;
    enqueueMatching((record) => replicaNodesOf(record).some(matters) || replicaNodesOf(record).length < record.wanted);
  });
  pods.onChange(({ type, object, previous }) => {
    const claims = claimKeysOf(object);
    if (claims.length === 0 || (type === 'updated' && previous && sameJson(useOf(object), useOf(previous)))) return;
    for (const volume of claims.flatMap((claim) => volumesNaming(volumes, claim))) controller.queue.add(keyOf(volume));
  });

  function enqueueMatching(concerns: (record: ReplicaRecord) => boolean): void {
    for (const volume of volumes.list()) {
      const record = replicaRecordOf(volume);
      if (record && concerns(record)) controller.queue.add(keyOf(volume));
    }
  }

  async function reconcile(name: string, signal: AbortSignal): Promise<void> {
    const volume = candidates.latest(volumes.get(undefined, name));
    const record = volume && replicaRecordOf(volume);
    if (!record || !isProvisioned(volume) || volume.metadata.deletionTimestamp) return;
    const leaving = evacuation.leaving(volume, record);
    if (!sameJson(leaving, evacuatedNodesOf(volume))) {
      return write(volume, record, signal, { [evacuateFrom]: leaving.join(',') || null, [evacuationBlocked]: null });
    }
    const need = needOf(volume);
    const next = planNext(volume, record, need?.node, leaving);
    if (next.step === 'change') {
      await write(volume, changedOr(record, next.change), signal, { [evacuationBlocked]: null });
      if (next.change.type !== 'place' || next.change.node !== need?.node) return;
      const message = `Building a replica on ${need.node}: pod ${need.pod} fits on no node that has an in-sync replica`;
      return users.report(volume, 'Normal', 'ReplicaForPod', message);
    }
    if (next.step === 'move') return move(volume, next.next, signal);
    if (need && awaitsRegrouping(volume, record, need.node)) {
      await write(volume, record, signal, { [moveTarget]: need.node });
      const message = `Moving the volume and its pods to ${need.node}, which also has room for pod ${need.pod}`;
      return users.report(volume, 'Normal', 'ReplicaForPod', message);
    }
    if (!sameJson(volume.spec?.nodeAffinity, onNode(...record.current))) return write(volume, record, signal);
    if (leaving.length > 0) {
      const blocked = await evacuation.advance(volume, record, next, signal);
      if (blocked !== volume.metadata.annotations?.[evacuationBlocked])
        return write(volume, record, signal, { [evacuationBlocked]: blocked ?? null });
      if (next.step === 'evict') controller.queue.addAfter(name, movePollIntervalMs);
    }
    if (next.step === 'wait') controller.queue.addAfter(name, next.ms);
    if (next.step !== 'lack') return;
    controller.queue.addAfter(name, lackMs);
    if (leaving.length > 0) return;
    const message = `The volume has ${next.has} of ${record.wanted} replicas, and no other node can host one`;
    users.report(volume, 'Warning', 'NoPlaceForCopy', message);
  }

  async function move(volume: PersistentVolume, next: MoveStep, signal: AbortSignal): Promise<void> {
    const record = replicaRecordOf(volume) as ReplicaRecord;
    const { to, from = '', isSwitching } = replicaMoveOf(volume) as ReplicaMove;
    const present = localVolumeOf(volume)?.node ?? '';
    const pods = users.of(volume);
    // Placing it again would fill that disk over and over.
    const isRefused = from !== '' && !replicaNodesOf(record).includes(to);
    const refusal = isRefused ? `node ${to} has dropped the new replica, because its disk is full or has failed` : undefined;
    const obstacle = next.step === 'arrived' ? undefined : (refusal ?? users.obstacle(pods, to, !isSwitching));
    if (obstacle) {
      await write(volume, record, signal, noMove);
      return users.report(volume, 'Warning', 'VolumeMoveFailed', `The volume stays on node ${present}: ${obstacle}`);
    }
    switch (next.step) {
      case 'record':
        return write(volume, next.record, signal, next.from === undefined ? {} : { [moveSource]: next.from });
      case 'switch':
        return write(volume, record, signal, { [moveStep]: 'copied' });
      case 'arrived':
        await write(volume, record, signal, noMove);
        return users.report(volume, 'Normal', 'VolumeMoved', `The volume was moved${from && ` from node ${from}`} to ${to}`);
      case 'evict':
        if (pods.length > 0) evictedMs.set(volume.metadata.name, clock.monotonicMs());
        for (const pod of pods) await users.evict(volume, pod, { from: next.from, to }, signal);
    }
    controller.queue.addAfter(volume.metadata.name, movePollIntervalMs);
  }

  /** The node where a pending pod needs a replica. It can use that replica only if the volume's other pods move too. */
  function needOf(volume: PersistentVolume): { pod: string; node: string } | undefined {
    const running = users.of(volume);
    if (running.length > 0 && !isSharedOnOneNode(volume)) return undefined;
    const [pod] = candidates
      .usersOf(volume)
      .filter((each) => fittingNodesOf(each).length > 0 && !each.metadata.deletionTimestamp)
      .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
    if (!pod || !mayRegroup(pod, running, budgets.list())) return undefined;
    const ageMs = clock.wallMs() - Date.parse(pod.metadata.creationTimestamp ?? '');
    const isYoung = ageMs >= 0 && ageMs < pendingMs;
    const node = isYoung ? undefined : candidates.siteFor(pod);
    if (node !== undefined) return { pod: pod.metadata.name, node };
    controller.queue.addAfter(volume.metadata.name, isYoung ? pendingMs - ageMs : siteRetryMs);
    return undefined;
  }

  /** Whether the needed replica is in sync, and only pods on the writer's node keep the volume from it. */
  function awaitsRegrouping(volume: PersistentVolume, { writer, current }: ReplicaRecord, node: string): boolean {
    const running = users.of(volume);
    const isHeld = writer !== node && running.some(({ spec }) => spec?.nodeName === writer);
    return isHeld && current.includes(node) && !replicaMoveOf(volume) && !users.obstacle(running, node, false);
  }

  function planNext(
    volume: PersistentVolume,
    record: ReplicaRecord,
    neededOn: string | undefined,
    leaving: string[],
  ): ReplicasStep {
    const runsUnfenced = (name: string) => users.of(volume).some((pod) => pod.spec?.nodeName === name && mayRunUnfenced(pod));
    const isIsolated = stopped.isFenced(record.writer ?? '') && isolated.isIsolated(record);
    if (isIsolated) controller.queue.addAfter(volume.metadata.name, isolationRecheckMs);

    const nodes = {
      candidates: () => candidates.of(volume),
      awayMs: downMs,
      hasStopped: (name: string) =>
        (stopped.isFenced(name) && !runsUnfenced(name) && !isIsolated) || stopped.isAbandoned(name) || isGone(name),
      isGone,
      isCordoned,
    };
    const changesInMs = [...replicaNodesOf(record).map((node) => stopped.missingInMs(node)), candidates.refusalEndsInMs(volume)];
    for (const inMs of changesInMs) if (inMs) controller.queue.addAfter(volume.metadata.name, inMs);
    const at = new Date(clock.wallMs()).toISOString();
    const podNodes = candidates.usersOf(volume).map(({ spec }) => spec?.nodeName);
    // A move that ended between a pod and its replacement would leave the scheduler the choice of all replicas.
    const expectsReplacement = clock.monotonicMs() - (evictedMs.get(volume.metadata.name) ?? -Infinity) < replacementMs;
    const known = {
      group: candidates.groupOf(volume),
      record,
      ...sizesOf(volume),
      replaceAfterMs: replaceAfterOf(candidates.classOf(volume)),
      stalledMs: stalled.measure(volume, record, (name) => downMs(name) === 0),
      usedOn: podNodes.flatMap((name) => name || []),
      isAwaited: expectsReplacement || podNodes.some((name) => !name),
      neededOn,
      leaving,
    };
    return planVolumeReplicas({ ...known, move: replicaMoveOf(volume) }, nodes, at);
  }

  /** The Node of a running host may have been deleted; it then re-registers. */
  function isGone(name: string): boolean {
    return stopped.missingInMs(name) === 0 && !stopped.mayRun(name);
  }

  function downMs(name: string): number {
    const node = nodes.get(undefined, name);
    return node ? downFor(unreadyMs(node, clock.wallMs())) : Number.POSITIVE_INFINITY;
  }

  /** A conflict means that the record or another part of the volume changed, so it is planned again. */
  async function write(
    volume: PersistentVolume,
    record: ReplicaRecord,
    signal: AbortSignal,
    changes: Record<string, string | null> = {},
  ): Promise<void> {
    const changed = { ...volume.metadata.annotations, [replicaRecordAnnotation]: replicaRecordText(record), ...changes };
    const annotations = Object.fromEntries(Object.entries(changed).filter(([, value]) => value !== null)) as typeof changed;
    const spec = { ...volume.spec, nodeAffinity: onNode(...record.current) };
    const next = { ...volume, metadata: { ...volume.metadata, annotations }, spec };
    candidates.take(volume, record);
    candidates.wrote(await client.update(r.persistentVolumes, next, { signal }));
  }

  return controller;
}

/** A node that just went down must not yield 0, which means ready. */
const downFor = (ms: number | undefined): number => (ms === undefined ? 0 : Math.max(1, ms));
const changedOr = (record: ReplicaRecord, change: ReplicaRecordChange): ReplicaRecord =>
  changedReplicaRecord(record, change) ?? record;

/** The pod fields that affect replicas. */
const useOf = (pod: Pod) => [pod.spec?.nodeName, isFinished(pod), mayRunUnfenced(pod), fittingNodesOf(pod)];

/** The node fields that affect replicas. */
const stateOf = ({ metadata, spec, status }: Node) => [
  spec?.unschedulable,
  spec?.taints,
  metadata.labels,
  status?.conditions?.map(({ type, status }) => [type, status]),
];
