/**
 * Manages replicated volumes: ends the term of a writer that has certainly stopped, adds missing replicas, drops surplus ones,
 * and lets pods run where the volume is in sync. The nodes do the rest: see src/machinery/volumes/copies.ts.
 */
import { keyOf } from '../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../machinery/kind-types.ts';
import * as r from '../../machinery/resources.ts';
import { sameJson } from '../../machinery/same-json.ts';
import type { Node, Pod } from '../../machinery/types.ts';
import { volumesNaming } from '../../machinery/volumes/by-claim.ts';
import {
  type Copies,
  type CopiesChange,
  changedCopies,
  copiesAnnotation,
  copiesOf,
  copiesText,
  holdersOf,
} from '../../machinery/volumes/copies.ts';
import { isMade, localVolumeOf, onNode } from '../../machinery/volumes/local.ts';
import { replaceAfterOf } from '../../machinery/volumes/mirrored.ts';
import { type CopiesMove, copiesMoveOf, moveSource, moveStep, noMove } from '../../machinery/volumes/moving.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import { evacuatedNodesOf, evacuateFrom, evacuationBlocked, fittingNodesOf } from '../../machinery/volumes/replica-requests.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { unreadyMs } from '../node-lifecycle/plan.ts';
import { isFinished } from '../pod-state.ts';
import { queueController } from '../queue-controller.ts';
import { StoppedMachines } from '../stopped-machines.ts';
import { VolumeUsers } from '../volume-move/volume-users.ts';
import { CopyPlaces, sizesOf } from './copy-places.ts';
import { Evacuation } from './evacuation.ts';
import type { MoveStep } from './move-plan.ts';
import { copyNews } from './news.ts';
import { type CopiesStep, planCopies } from './plan.ts';

const concurrency = 8;
/** Placement retry interval while no node can take a replica. */
const lackMs = 5 * 60_000;
/** Poll interval for pods that cannot be evicted yet, and for nodes that may be lost. */
const moveLookMs = 1_000;
/** How long a pod must have been pending before a replica is built for it. Rollouts and failovers settle within this time. */
const pendingMs = 5_000;
/** How often a pending pod's nodes are checked again when none of their disks can take its replicas. */
const siteRetryMs = 30_000;

export function volumeCopiesController(context: ControllerContext): Controller {
  const { client, clock, nodes, pods, nodeHealth } = context;
  const volumes = context.informer(r.persistentVolumes);
  const users = new VolumeUsers(context, context.recorder('volume-copies'));
  const stopped = new StoppedMachines(context);
  const places = new CopyPlaces(context);
  const isCordoned = (name: string) => nodes.get(undefined, name)?.spec?.unschedulable === true;
  const evacuation = new Evacuation({ users, places, isCordoned });
  const controller = queueController(context, {
    name: 'volume-copies',
    keysOf: r.persistentVolumes,
    concurrency,
    reconcile,
    start: () => nodeHealth.onChange(({ nodeName, fenced }) => fenced && look((copies) => copies.writer === nodeName)),
  });
  volumes.onChange(({ type, object, previous }) => {
    const copies = copiesOf(object);
    if (!copies) return;
    if (type === 'deleted') return places.forget(object);
    places.note(object, previous);
    controller.queue.add(keyOf(object));
    const before = previous && copiesOf(previous);
    for (const news of before ? copyNews(before, copies) : []) users.tell(object, news.type, news.reason, news.message);
  });
  nodes.onChange(({ type, object, previous }) => {
    if (type !== 'deleted' && previous && sameJson(stateOf(object), stateOf(previous))) return;
    const { name } = object.metadata;
    const matters = (holder: string) => holder === name || isCordoned(holder) || awayMs(holder) > 0;
    look((copies) => holdersOf(copies).some(matters) || holdersOf(copies).length < copies.wanted);
  });
  pods.onChange(({ type, object, previous }) => {
    const claims = claimKeysOf(object);
    if (claims.length === 0 || (type === 'updated' && previous && sameJson(useOf(object), useOf(previous)))) return;
    for (const volume of claims.flatMap((claim) => volumesNaming(volumes, claim))) controller.queue.add(keyOf(volume));
  });

  function look(concerns: (copies: Copies) => boolean): void {
    for (const volume of volumes.list()) {
      const copies = copiesOf(volume);
      if (copies && concerns(copies)) controller.queue.add(keyOf(volume));
    }
  }

  async function reconcile(name: string, signal: AbortSignal): Promise<void> {
    const volume = places.latest(volumes.get(undefined, name));
    const copies = volume && copiesOf(volume);
    if (!copies || !isMade(volume) || volume.metadata.deletionTimestamp) return;
    const leaving = evacuation.leaving(volume, copies);
    if (!sameJson(leaving, evacuatedNodesOf(volume))) {
      return write(volume, copies, signal, { [evacuateFrom]: leaving.join(',') || null, [evacuationBlocked]: null });
    }
    const need = needOf(volume);
    const next = planNext(volume, copies, need?.node, leaving);
    if (next.step === 'change') {
      await write(volume, changedOr(copies, next.change), signal, { [evacuationBlocked]: null });
      if (next.change.type !== 'place' || next.change.machine !== need?.node) return;
      const message = `Building a replica on ${need.node}: pod ${need.pod} fits on no node that has an in-sync replica`;
      return users.tell(volume, 'Normal', 'ReplicaForPod', message);
    }
    if (next.step === 'move') return move(volume, next.next, signal);
    if (!sameJson(volume.spec?.nodeAffinity, onNode(...copies.current))) return write(volume, copies, signal);
    if (leaving.length > 0) {
      const blocked = await evacuation.advance(volume, copies, next, signal);
      if (blocked !== volume.metadata.annotations?.[evacuationBlocked])
        return write(volume, copies, signal, { [evacuationBlocked]: blocked ?? null });
      if (next.step === 'evict') controller.queue.addAfter(name, moveLookMs);
    }
    if (next.step === 'wait') controller.queue.addAfter(name, next.ms);
    if (next.step !== 'lack') return;
    controller.queue.addAfter(name, lackMs);
    if (leaving.length > 0) return;
    const message = `The volume has ${next.has} of ${copies.wanted} replicas, and no other node can host one`;
    users.tell(volume, 'Warning', 'NoPlaceForCopy', message);
  }

  async function move(volume: PersistentVolume, next: MoveStep, signal: AbortSignal): Promise<void> {
    const copies = copiesOf(volume) as Copies;
    const { to, from = '', isSwitching } = copiesMoveOf(volume) as CopiesMove;
    const present = localVolumeOf(volume)?.node ?? '';
    const pods = users.of(volume);
    const obstacle = next.step === 'arrived' ? undefined : users.obstacle(pods, to, !isSwitching);
    if (obstacle) {
      await write(volume, copies, signal, noMove);
      return users.tell(volume, 'Warning', 'VolumeMoveFailed', `The volume stays on node ${present}: ${obstacle}`);
    }
    switch (next.step) {
      case 'record':
        return write(volume, next.copies, signal, next.from === undefined ? {} : { [moveSource]: next.from });
      case 'switch':
        return write(volume, copies, signal, { [moveStep]: 'copied' });
      case 'arrived':
        await write(volume, copies, signal, noMove);
        return users.tell(volume, 'Normal', 'VolumeMoved', `The volume was moved${from && ` from node ${from}`} to ${to}`);
      case 'evict':
        for (const pod of pods) await users.evict(volume, pod, { from: next.from, to }, signal);
    }
    controller.queue.addAfter(volume.metadata.name, moveLookMs);
  }

  /** The node where a pending pod needs a replica. While another pod has the volume, the pending one could not use that replica. */
  function needOf(volume: PersistentVolume): { pod: string; node: string } | undefined {
    if (users.of(volume).length > 0) return undefined;
    const [pod] = places
      .usersOf(volume)
      .filter((each) => fittingNodesOf(each).length > 0 && !each.metadata.deletionTimestamp)
      .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
    if (!pod) return undefined;
    const ageMs = clock.wallMs() - Date.parse(pod.metadata.creationTimestamp ?? '');
    const isYoung = ageMs >= 0 && ageMs < pendingMs;
    const node = isYoung ? undefined : places.siteFor(pod);
    if (node !== undefined) return { pod: pod.metadata.name, node };
    controller.queue.addAfter(volume.metadata.name, isYoung ? pendingMs - ageMs : siteRetryMs);
    return undefined;
  }

  function planNext(volume: PersistentVolume, copies: Copies, neededOn: string | undefined, leaving: string[]): CopiesStep {
    const machines = {
      places: () => places.of(volume),
      awayMs,
      hasStopped: (name: string) => stopped.isFenced(name) || stopped.isAbandoned(name) || isGone(name),
      isGone,
      isCordoned,
    };
    for (const machine of holdersOf(copies)) {
      const inMs = stopped.missingInMs(machine);
      if (inMs) controller.queue.addAfter(volume.metadata.name, inMs);
    }
    const at = new Date(clock.wallMs()).toISOString();
    const podNodes = places.usersOf(volume).map(({ spec }) => spec?.nodeName);
    const known = {
      group: places.groupOf(volume),
      copies,
      ...sizesOf(volume),
      replaceAfterMs: replaceAfterOf(places.classOf(volume)),
      usedOn: podNodes.flatMap((name) => name || []),
      isAwaited: podNodes.some((name) => !name),
      neededOn,
      leaving,
    };
    return planCopies({ ...known, move: copiesMoveOf(volume) }, machines, at);
  }

  /** The Node of a running host may have been deleted; it then re-registers. */
  function isGone(name: string): boolean {
    return stopped.missingInMs(name) === 0 && !stopped.mayRun(name);
  }

  function awayMs(name: string): number {
    const node = nodes.get(undefined, name);
    return node ? awayFor(unreadyMs(node, clock.wallMs())) : Number.POSITIVE_INFINITY;
  }

  /** A conflict means that the record or another part of the volume changed, so it is planned again. */
  async function write(
    volume: PersistentVolume,
    copies: Copies,
    signal: AbortSignal,
    changes: Record<string, string | null> = {},
  ): Promise<void> {
    const changed = { ...volume.metadata.annotations, [copiesAnnotation]: copiesText(copies), ...changes };
    const annotations = Object.fromEntries(Object.entries(changed).filter(([, value]) => value !== null)) as typeof changed;
    const spec = { ...volume.spec, nodeAffinity: onNode(...copies.current) };
    const next = { ...volume, metadata: { ...volume.metadata, annotations }, spec };
    places.take(volume, copies);
    places.wrote(await client.update(r.persistentVolumes, next, { signal }));
  }

  return controller;
}

/** A node that just went down must not yield 0, which means ready. */
const awayFor = (ms: number | undefined): number => (ms === undefined ? 0 : Math.max(1, ms));
const changedOr = (copies: Copies, change: CopiesChange): Copies => changedCopies(copies, change) ?? copies;

/** The pod fields that affect replicas. */
const useOf = (pod: Pod) => [pod.spec?.nodeName, isFinished(pod), fittingNodesOf(pod)];

/** The node fields that affect replicas. */
const stateOf = ({ metadata, spec, status }: Node) => [
  spec?.unschedulable,
  spec?.taints,
  metadata.labels,
  status?.conditions?.map(({ type, status }) => [type, status]),
];
