/** Drives the reboots while this peer is the leader. All progress is in the record, so the next leader resumes. */

import type { Logger } from '../../lib/logging/logger.ts';
import { EventRecorder } from '../../machinery/client/events.ts';
import { keyOf } from '../../machinery/client/informer-cache.ts';
import type { Placement } from '../../machinery/pods/standby-images.ts';
import { pendingImages } from '../../machinery/pods/standby-images.ts';
import { pods } from '../../machinery/resources/resources.ts';
import { windowOpening } from '../../machinery/settings/reboot-window.ts';
import { isReason } from '../../machinery/values/status.ts';
import { listed } from '../../machinery/values/words.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { beginDrain, drainOnce } from '../../machinery/workloads/drain.ts';
import { Reconciler, records } from '../part.ts';
import { type RebootRecord, rebootRecord, type Turn } from '../reboot-record.ts';
import { turnHolder } from '../turns.ts';
import { unchangedFor } from '../unchanged-for.ts';
import { syncCordons } from './cordon.ts';
import { requestImages, withdrawImages } from './images.ts';
import { type ClusterView, isOnlyNode, listedNamesMax, shutdownObstacle } from './obstacles.ts';
import { cordonedIn, isCalledOff, nextRecord, windowRecord } from './plan.ts';
import { type RebootSources, readView } from './view.ts';
import { unreadyCounts, worsePods } from './workloads.ts';

/** After this time a drained node reboots although pods with its volumes are still starting. */
const startMs = 30_000;

const intervalMs = { active: 1_000, idle: 60_000 };

export interface RebootReconcilerOptions extends RebootSources {
  logger: Logger;
}

const isActive = (record: RebootRecord | undefined): record is RebootRecord =>
  record !== undefined && record.endedMs === undefined;

export class RebootReconciler extends Reconciler {
  readonly #options: RebootReconcilerOptions;
  readonly #events: EventRecorder;
  #waitedMs: (what: string) => number;
  /** Where the pods of the current turn would move. */
  #prefetch: { turn: string; placements: Placement[] } | undefined;

  constructor(options: RebootReconcilerOptions) {
    const { store, clock, logger } = options;
    super({
      name: 'the reboots',
      clock,
      logger,
      intervalMs: () => (isActive(rebootRecord.get(store)) ? intervalMs.active : intervalMs.idle),
      watch: [records(store.local, rebootRecord.key)],
      reconcile: (signal) => this.#reconcile(signal),
      failure: 'reboot step failed; retrying',
    });
    this.#options = options;
    this.#events = new EventRecorder({ client: options.api.client(), component: 'reboot', clock, logger });
    this.#waitedMs = unchangedFor(clock);
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { store, api, clock } = this.#options;
    const window = windowOpening(this.#options.window(), clock.wallMs());
    if (window === undefined && !store.get(rebootRecord.key)) return;

    await store.barrier(signal);
    const { busy, unchanged } = turnHolder(store);
    const record = rebootRecord.get(store);
    const view = await readView(this.#options, signal);
    try {
      // Also after the end: a former leader's cordon may have arrived late.
      await syncCordons(api.client(), record && cordonedIn(record, view), view, signal);
    } catch (error) {
      if (isReason(error, 'Conflict')) return;
      throw error;
    }

    let next: RebootRecord | undefined;
    if (isActive(record)) next = await this.#advance(record, view, window, signal);
    else if (window !== undefined && !busy) {
      const due = windowRecord(record, window, view);
      next = due && { id: this.#options.newId(), started: { by: 'the reboot window', atMs: clock.wallMs() }, ...due };
    }
    if (!next || JSON.stringify(next) === JSON.stringify(record)) return;
    const { ok } = await store.write({ conditions: unchanged, operations: [rebootRecord.put(next)] }, signal);
    if (!ok) return;
    this.#log(record, next);
    this.#recordEvent(record, next, view);
  }

  async #advance(
    record: RebootRecord,
    view: ClusterView,
    window: string | undefined,
    signal: AbortSignal,
  ): Promise<RebootRecord> {
    const { api, clock } = this.#options;
    const { id, turn, failure } = record;
    if (turn?.phase === 'draining' && !turn.uids)
      return { ...record, turn: { ...turn, uids: await beginDrain(api.client(), turn.name, signal) } };

    // A resumed or repeated turn gets the full time again.
    if (failure || !turn) this.#waitedMs = unchangedFor(clock);
    if (!turn) this.#prefetch = undefined;

    const pending = turn && !failure ? await this.#work(turn, view, isCalledOff(record, window), signal) : undefined;
    const waitedMs = (state: string) => this.#waitedMs(`${id} ${turn?.id} ${state}`);
    const next = nextRecord(record, { ...view, window, pending, waitedMs, nowMs: clock.wallMs() });
    const hasNode = view.nodes.some(({ metadata }) => metadata.name === turn?.name);
    if (turn && hasNode && !next.turn) await withdrawImages(this.#options, turn.name, signal);
    if (turn || !next.turn) return next;
    return { ...next, turn: { ...next.turn, before: unreadyCounts(next.turn.name, await this.#pods(signal)) } };
  }

  /** Does the work of the turn's phase. Resolves with what it still waits for. */
  async #work(turn: Turn, view: ClusterView, isCalledOff: boolean, signal: AbortSignal): Promise<string | undefined> {
    const { api, clock } = this.#options;
    if (turn.phase === 'recovering') {
      const worse = worsePods(turn.before, await this.#pods(signal));
      return worse.length > 0 ? `pods are not ready: ${listed(worse, 'and', listedNamesMax)}` : undefined;
    }

    const node = view.members.find(({ id }) => id === turn.id);
    if (isCalledOff || !node || node.isWitness || isOnlyNode(node, view)) return undefined;
    if (turn.phase === 'preparing') return this.#prefetchImages(turn, view, signal);

    // The API lets the cluster's own client evict the pod of a last replica, so that is checked here.
    if (turn.phase !== 'draining' || shutdownObstacle(node, view)) return undefined;
    const remaining = await drainOnce(api.client(), { node: turn.name, uids: turn.uids ?? [], nowMs: clock.wallMs() }, signal);
    const held = remaining.find(({ refusal }) => refusal);
    if (held) return `${held.pod} stays: ${held.refusal}`;
    return remaining.length > 0 ? 'pods terminate' : this.#startingPods(turn, signal);
  }

  /** The node still has replicas of their volumes, so its shutdown would pause their first writes. */
  async #startingPods({ id, before }: Turn, signal: AbortSignal): Promise<string | undefined> {
    const pods = await this.#pods(signal);
    const worse = new Set(worsePods(before, pods));
    const starting = pods.filter((pod) => worse.has(keyOf(pod)) && pod.spec?.nodeName && claimNamesOf(pod).length > 0);
    if (starting.length === 0 || this.#waitedMs(`${id} starting`) >= startMs) return undefined;
    return `pods start on other nodes: ${listed(starting.map(keyOf), 'and', listedNamesMax)}`;
  }

  async #prefetchImages({ id, name }: Turn, view: ClusterView, signal: AbortSignal): Promise<string | undefined> {
    if (this.#prefetch?.turn !== id) this.#prefetch = { turn: id, placements: await requestImages(this.#options, name, signal) };
    return pendingImages(this.#prefetch.placements, view.nodes, await this.#pods(signal));
  }

  async #pods(signal: AbortSignal) {
    return (await this.#options.api.client().list(pods, { resourceVersion: '0', signal })).items;
  }

  #recordEvent(before: RebootRecord | undefined, { turn, failure, started, window }: RebootRecord, view: ClusterView): void {
    // A witness has no Node.
    const metadata = view.nodes.find(({ metadata }) => metadata.name === turn?.name)?.metadata;
    if (!turn || !metadata) return;
    const node = { apiVersion: 'v1', kind: 'Node', metadata };
    const cause = window === undefined ? `requested by ${started?.by}` : 'in the reboot window, for its installed updates';

    if (failure && !before?.failure)
      this.#events.record(node, 'Warning', 'RebootFailed', `Stopped the reboots: ${failure.cause}`);
    if (turn.phase === before?.turn?.phase) return;
    if (turn.phase === 'preparing') this.#events.record(node, 'Normal', 'RebootStarted', `Preparing a reboot ${cause}`);
    if (turn.phase === 'recovering') this.#events.record(node, 'Normal', 'RebootFinished', `Back from a reboot ${cause}`);
  }

  #log(before: RebootRecord | undefined, { turn, failure, done, endedMs }: RebootRecord): void {
    const { logger } = this.#options;
    if (endedMs !== undefined) logger.info({ code: 'RebootsEnded', done }, 'the reboots have ended');
    else if (failure && !before?.failure) logger.warn({ code: 'RebootsStopped', ...failure }, 'stopped the reboots');
    else if (turn && turn.phase !== before?.turn?.phase)
      logger.info({ code: 'RebootAdvanced', nodeName: turn.name, phase: turn.phase }, 'the reboots advanced to the next step');
  }
}
