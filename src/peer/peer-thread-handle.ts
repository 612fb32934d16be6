/**
 * Runs the peer thread from the main thread: starts it, answers its calls from the store, and offers consensus to the rest of the
 * daemon.
 */

import type { Worker } from 'node:worker_threads';
import type { ConsensusStatus, Entry, MembershipChange } from '../consensus/types.ts';
import type { StateJudgement } from '../gossip/state-hashes.ts';
import { daemonClock } from '../lib/aligned-clock.ts';
import { assert } from '../lib/assert.ts';
import type { Clock } from '../lib/clock.ts';
import { endThread } from '../lib/entry-points.ts';
import { errorCode, errorMessage } from '../lib/errors.ts';
import { createLogger } from '../lib/logger.ts';
import { NodeError } from '../lib/node-error.ts';
import { ownBytes, ThreadRpc } from '../lib/thread-rpc.ts';
import { workerStack } from '../lib/thread-stack.ts';
import { silenceMsMax, Watchdog } from '../lib/watchdog.ts';
import type { NodeHealthView } from '../machinery/node-health.ts';
import type { StateHash, Store } from '../store/index.ts';
import { loadPeerThread } from './linux/loading-thread.ts';
import { unpackEntries } from './log/entry-batch.ts';
import { LogBorrower } from './log/log-loan.ts';
import { StateStreams } from './log/thread-snapshots.ts';
import type { MainCalls, MainNotices, Member, PeerCalls, PeerThreadOptions } from './peer-protocol.ts';
import { SolePeriod } from './sole-leader.ts';

export interface PeerThreadEvents {
  /** Applies entries to the store. Resolves when more may come. */
  onEntries(entries: Entry[]): Promise<void>;
  onChanged(status: ConsensusStatus): void;
  /** Called before consensus replaces the store by a snapshot, which waits for this. */
  beforeRestore(): Promise<void>;
  /** Called when the store was replaced by a snapshot, or when that failed. */
  onRestored(restored: boolean): void;
  /** Why other members must not get this store's state; undefined when they may. */
  distrusted(): string | undefined;
  onStateJudged(judgement: StateJudgement): void;
  onHealth(views: NodeHealthView[]): void;
  /**
   * Called when consensus has stopped for good because a write or fsync failed, or because the thread died. The process must end. `code` is
   * that of consensus' error.
   */
  onFatal(message: string, code?: string): void;
  /** Answers a newcomer's request. */
  onAsk(from: string, request: Uint8Array): Promise<Uint8Array>;
}

export class PeerThread {
  readonly #worker: Worker;
  readonly #rpc: ThreadRpc;
  /** Undefined on a worker. */
  readonly #heldStore: Store | undefined;
  readonly #streams = new StateStreams();
  readonly #watch: Watchdog;
  readonly #borrower: LogBorrower;
  readonly #sole = new SolePeriod();
  #stopping = false;
  #changes = 0;

  constructor(
    options: PeerThreadOptions,
    store: Store | undefined,
    events: PeerThreadEvents,
    clock: Clock = daemonClock(process.pid),
    thread = loadPeerThread(),
  ) {
    this.#heldStore = store;
    this.#worker = thread.worker;
    thread.begin({ ...options, sole: this.#sole.memory });
    const calls: MainCalls = {
      apply: (batch) => events.onEntries(unpackEntries(batch)),
      snapshotOpen: () => this.#snapshotOpen(events.distrusted()),
      snapshotNext: (stream) => this.#streams.nextOfSnapshot(stream),
      snapshotClose: async (stream) => this.#streams.closeSnapshot(stream),
      restoreOpen: async (meta) => {
        await events.beforeRestore();
        return this.#streams.openRestore(this.#store, meta);
      },
      restoreChunk: ({ stream, chunk }) => this.#streams.restoreChunk(stream, chunk),
      restoreEnd: async ({ stream, complete }) => {
        let restored = false;
        try {
          await this.#streams.endRestore(stream, complete);
          restored = true;
        } finally {
          events.onRestored(restored);
        }
      },
      answerAsk: ({ from, request }) => events.onAsk(from, request),
      alive: async () => undefined,
    };
    const notices: { [Notice in keyof MainNotices]: (argument: MainNotices[Notice]) => void } = {
      changed: (status) => {
        this.#changes++;
        events.onChanged(status);
      },
      health: events.onHealth,
      stateJudged: events.onStateJudged,
      fatal: ({ message, code }) => events.onFatal(message, code),
    };
    const handlers = { ...calls, ...notices } as unknown as Record<string, (argument: never) => unknown>;
    this.#rpc = new ThreadRpc(this.#worker, handlers, ['apply', 'durable']);
    this.#borrower = new LogBorrower({
      propose: (data) => this.propose(data),
      proposeAndBorrow: (data) => this.#send('proposeAndLend', data),
      giveBack: (returned) => this.#rpc.notify('logReturned', returned),
      applied: () => this.#store.applied.index,
      // It is applied as if the peer thread had sent it: this machine must not go on without the entry.
      apply: (entry) =>
        events.onEntries([entry]).catch((error: unknown) => events.onFatal(errorMessage(error), errorCode(error))),
      clock,
    });
    this.#worker.on('error', (error) => this.#end(error, events));
    this.#worker.on('exit', (code) => this.#end(new Error(`the peer thread exited with code ${code}`), events));
    this.#watch = new Watchdog({
      clock,
      // The peer thread asks every two seconds whether this thread answers.
      ask: () => this.#rpc.heard(),
      onSilent: () => this.#endSilent(options, clock),
    });
    this.#watch.start();
  }

  /** How long the thread has not answered. */
  get silentMs(): number {
    return this.#watch.silentMs;
  }

  /** How often consensus has told of a new role, term, leader or membership. */
  get changes(): number {
    return this.#changes;
  }

  /** See SolePeriod. */
  get solePeriod(): number {
    return this.#sole.number;
  }

  call<Method extends keyof PeerCalls>(
    method: Method,
    argument: Parameters<PeerCalls[Method]>[0],
    signal?: AbortSignal,
  ): Promise<Awaited<ReturnType<PeerCalls[Method]>>> {
    this.#borrower.giveBack();
    return this.#rpc.call(method, argument, signal);
  }

  propose(data: Uint8Array, signal?: AbortSignal): Promise<{ index: number }> {
    this.#borrower.giveBack();
    return this.#send('propose', data, signal);
  }

  /** Proposes a write that is the only one under way. This thread may then write it to the log itself, since no other write would wait. */
  proposeOnly(data: Uint8Array): Promise<unknown> {
    return this.solePeriod === 0 ? this.propose(data) : this.#borrower.propose(data);
  }

  #send<T>(method: 'propose' | 'proposeAndLend', data: Uint8Array, signal?: AbortSignal): Promise<T> {
    const answer = this.#rpc.call<T>(method, ownBytes(data), signal);
    this.#rpc.flush();
    return answer;
  }

  changeMembership(change: MembershipChange, signal?: AbortSignal): Promise<void> {
    return this.call('changeMembership', change, signal);
  }

  setMembers(members: Member[]): void {
    this.#rpc.notify('members', members);
  }

  /** Tells where some member can be reached when all addresses have changed. */
  hintAddress(multiaddr: string): void {
    this.#rpc.notify('hint', multiaddr);
  }

  setDurable(position: { index: number; term: number }): void {
    this.#rpc.notify('durable', position);
  }

  setDiskLow(low: boolean): void {
    this.#rpc.notify('diskLow', low);
  }

  setStateHashes(hashes: readonly StateHash[]): void {
    this.#rpc.notify('stateHashes', hashes);
  }

  get #store(): Store {
    assert(this.#heldStore, 'consensus requires a store');
    return this.#heldStore;
  }

  /** Stops transport and consensus, then the thread. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#watch.stop();
    try {
      await this.call('stop', null, AbortSignal.timeout(10_000));
    } finally {
      await this.#worker.terminate();
    }
  }

  /** Ends a thread that hangs. Its exit is then handled like any other. */
  async #endSilent({ logLevel }: PeerThreadOptions, clock: Clock): Promise<void> {
    const seen = await workerStack(this.#worker.threadId, clock);
    // The thread may have answered meanwhile.
    if (seen?.debugged || this.silentMs < silenceMsMax) return;
    const where = seen ? { stack: seen.stack } : { state: 'blocked in a system call' };
    createLogger('peer', logLevel).error(where, `stopping the peer thread: unresponsive for ${this.silentMs / 1000} s`);
    // The process cannot exit while the thread runs.
    if (!(await endThread(this.#worker, clock))) process.kill(process.pid, 'SIGKILL');
  }

  #end(error: Error, events: PeerThreadEvents): void {
    this.#watch.stop();
    this.#rpc.close(error);
    if (!this.#stopping) events.onFatal(error.message);
  }

  async #snapshotOpen(distrusted: string | undefined): Promise<{ stream: number; index: number; term: number }> {
    if (distrusted !== undefined) throw new NodeError('StateDamaged', `this node cannot provide a snapshot: ${distrusted}`);
    return this.#streams.openSnapshot(this.#store);
  }
}
