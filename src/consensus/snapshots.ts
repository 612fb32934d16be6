/**
 * All snapshot transfers of one peer: a few to followers, and at most one from a leader. It connects the core, which only knows
 * that a snapshot is needed, with the state machine, which has the data.
 */

import { assert } from '../lib/assert.ts';
import { LoopHealth } from '../lib/async/loop-health.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Clock } from '../lib/time/clock.ts';
import { ConsensusError } from './errors.ts';
import type { SnapshotItem, WireMessage } from './frames.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSender } from './snapshot-sender.ts';
import type { Membership, PeerId, SnapshotMeta, StateMachine } from './types.ts';

/** The maximum number of concurrent outgoing snapshots; others are retried later. */
const sendersMax = 2;
/** A failed transfer is reported, and thus retried, only after this time. */
const retryMs = 1000;

/** A follower that gets no further attempt within this time is down or removed, or has another leader. */
const abandonedMs = 10_000;

export interface SnapshotTransfersOptions {
  stateMachine: StateMachine;
  clock: Clock;
  random: Random;
  logger: Logger;
  send: (to: PeerId, message: WireMessage) => void;
  /** The last entry that was compacted away. */
  baseIndex: () => number;
  membershipAt: (index: number) => Membership;
  snapshotSent: (to: PeerId, index: number | undefined) => void;
  /** Passes the offer to the core. When the core wants the snapshot, it calls `restore` before this returns. */
  offer: (from: PeerId, term: number, meta: SnapshotMeta) => void;
  /** Resolves when the state machine is idle and the on-disk log records that a restore is starting. */
  prepareRestore: (meta: SnapshotMeta) => Promise<void>;
  restored: () => void;
  restoreFailed: () => void;
}

interface Sending {
  transfer: number;
  sender: SnapshotSender;
  abort: AbortController;
  /** Entries after this must not be compacted away during the transfer. */
  floor: number;
}

export class SnapshotTransfers {
  readonly #options: SnapshotTransfersOptions;
  readonly #sending = new Map<PeerId, Sending>();
  #receiver: SnapshotReceiver | undefined;
  #offered: { from: PeerId; transfer: number } | undefined;
  #failures: { to: PeerId; dueMs: number }[] = [];
  readonly #running = new Set<Promise<void>>();
  readonly #health: LoopHealth;
  /** When the last transfer to a follower has failed (monotonic time). */
  readonly #failedMs = new Map<PeerId, number>();
  #stopped = false;

  constructor(options: SnapshotTransfersOptions) {
    this.#options = options;
    this.#health = new LoopHealth('Raft snapshots', options.logger);
  }

  /** The log must keep the entries after this index. */
  get floor(): number {
    return Math.min(Number.POSITIVE_INFINITY, ...[...this.#sending.values()].map(({ floor }) => floor));
  }

  /** Starts sending to a follower, as the leader of `term`. Reports the outcome to `snapshotSent`. */
  start(to: PeerId, term: number): void {
    if (this.#sending.has(to) || this.#sending.size >= sendersMax) this.#failLater(to);
    else this.#track(this.#send(to, term));
  }

  async #send(to: PeerId, term: number): Promise<void> {
    const { stateMachine, clock, random, logger, baseIndex, membershipAt, snapshotSent } = this.#options;
    const transfer = random.int(2 ** 31);
    const abort = new AbortController();
    const nowMs = () => clock.monotonicMs();
    const send = (sequence: number, item: SnapshotItem) =>
      this.#options.send(to, { kind: 'snapshotItem', transfer, sequence, item });
    const sender = new SnapshotSender({ term, nowMs, send });
    const sending: Sending = { transfer, sender, abort, floor: baseIndex() };
    this.#sending.set(to, sending);
    try {
      const { index, term: snapshotTerm, chunks } = await stateMachine.snapshot(abort.signal);
      sending.floor = Math.max(sending.floor, index);
      logger.info({ to, index }, 'sending a snapshot');
      await sender.run({ index, term: snapshotTerm, membership: membershipAt(index) }, chunks);
      logger.info({ to, index }, 'snapshot sent');
      this.#health.succeeded(to);
      if (!this.#stopped) snapshotSent(to, index);
    } catch (error) {
      if (!this.#stopped) logger.warn({ to, error }, 'failed to send snapshot');
      this.#health.failed(error, { key: to });
      this.#failedMs.set(to, nowMs());
      if (sender.isContradicted) {
        const reason = 'the partial snapshot on the follower does not match this snapshot';
        this.#options.send(to, { kind: 'snapshotAbort', transfer, reason });
      }
      this.#failLater(to);
    } finally {
      abort.abort(new ConsensusError('SnapshotFailed', 'the snapshot transfer has ended'));
      this.#sending.delete(to);
    }
  }

  /** Handles another peer's message about a transfer. */
  receive(
    from: PeerId,
    wire: Extract<WireMessage, { kind: 'snapshotItem' | 'snapshotAck' | 'snapshotAbort' | 'snapshotResume' }>,
  ): void {
    const sending = this.#sending.get(from);
    switch (wire.kind) {
      case 'snapshotAck':
        if (sending?.transfer === wire.transfer) sending.sender.acknowledged(wire.next);
        return;
      case 'snapshotAbort':
        if (sending?.transfer === wire.transfer) sending.sender.fail(wire.reason);
        if (this.#receiver?.from === from && this.#receiver.transfer === wire.transfer) this.#receiver.fail(wire.reason);
        return;
      case 'snapshotResume':
        if (sending?.transfer === wire.transfer) sending.sender.resumed(wire.bytes, wire.digest);
        return;
      case 'snapshotItem':
        this.#receiveItem(from, wire.transfer, wire.sequence, wire.item);
    }
  }

  #receiveItem(from: PeerId, transfer: number, sequence: number, item: SnapshotItem): void {
    const receiver = this.#receiver;
    const refuse = (reason: string) => this.#options.send(from, { kind: 'snapshotAbort', transfer, reason });
    if (receiver?.from === from && receiver.transfer === transfer) receiver.take(sequence, item);
    else if (item.type !== 'begin') refuse('unknown transfer');
    else if (receiver?.isOf(item.meta)) {
      this.#options.logger.info({ from, index: item.meta.index }, 'resuming an interrupted snapshot transfer');
      receiver.adopt(from, transfer);
    } else if (receiver) {
      // A former leader's snapshot is as good as the new leader's, so its transfer continues while items arrive.
      if (!receiver.isFresh) receiver.fail('superseded by another transfer');
      refuse('another transfer is in progress');
    } else {
      this.#offered = { from, transfer };
      this.#options.offer(from, item.term, item.meta);
      if (this.#offered) refuse('not needed');
      this.#offered = undefined;
    }
  }

  /** Called when the core wants the snapshot that was just offered. */
  restore(meta: SnapshotMeta): void {
    const offered = this.#offered;
    assert(offered, 'the core wants a snapshot that nobody offered');
    this.#offered = undefined;
    const { clock, send } = this.#options;
    const receiver: SnapshotReceiver = new SnapshotReceiver({
      ...offered,
      meta,
      nowMs: () => clock.monotonicMs(),
      acknowledge: (next) => send(receiver.from, { kind: 'snapshotAck', transfer: receiver.transfer, next }),
      resume: (bytes, digest) => send(receiver.from, { kind: 'snapshotResume', transfer: receiver.transfer, bytes, digest }),
    });
    this.#receiver = receiver;
    this.#track(this.#restore(receiver, meta));
  }

  async #restore(receiver: SnapshotReceiver, meta: SnapshotMeta): Promise<void> {
    const { stateMachine, logger, send, prepareRestore, restored, restoreFailed } = this.#options;
    const { from } = receiver;
    logger.info({ from, index: meta.index }, 'receiving a snapshot');
    try {
      await prepareRestore(meta);
      await stateMachine.restore({ index: meta.index, term: meta.term }, receiver.chunks());
    } catch (error) {
      this.#receiver = undefined;
      if (this.#stopped) return;
      logger.warn({ from, error }, 'failed to receive snapshot');
      const { transfer } = receiver;
      send(receiver.from, { kind: 'snapshotAbort', transfer, reason: errorMessage(error).slice(0, 1000) || 'unknown' });
      restoreFailed();
      return;
    }
    this.#receiver = undefined;
    if (this.#stopped) return;
    logger.info({ from, index: meta.index }, 'snapshot received');
    restored();
    receiver.finish();
  }

  get isIdle(): boolean {
    return this.#sending.size === 0 && this.#receiver === undefined && this.#failures.length === 0;
  }

  /** Must be called once per tick. */
  tick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const { sender } of this.#sending.values()) sender.tick();
    this.#receiver?.tick();
    for (const [to, atMs] of this.#failedMs) {
      if (nowMs - atMs < abandonedMs || this.#sending.has(to)) continue;
      this.#failedMs.delete(to);
      this.#health.succeeded(to);
    }

    const due = this.#failures.filter(({ dueMs }) => dueMs <= nowMs);
    if (due.length === 0) return;
    this.#failures = this.#failures.filter(({ dueMs }) => dueMs > nowMs);
    for (const { to } of due) this.#options.snapshotSent(to, undefined);
  }

  /** Ends all transfers. Resolves when they have ended. */
  async stop(): Promise<void> {
    this.#stopped = true;
    for (const { sender, abort } of this.#sending.values()) {
      abort.abort(new ConsensusError('Stopped', 'consensus is stopping'));
      sender.fail('this node is stopping');
    }
    this.#receiver?.fail('this node is stopping');
    await Promise.all(this.#running);
  }

  #failLater(to: PeerId): void {
    this.#failures = [
      ...this.#failures.filter((failure) => failure.to !== to),
      { to, dueMs: this.#options.clock.monotonicMs() + retryMs },
    ];
  }

  #track(running: Promise<void>): void {
    this.#running.add(running);
    void running.finally(() => this.#running.delete(running));
  }
}
