/** The main thread's handle on its peer. It serves the peer's calls from the store, and offers consensus to the rest of the daemon. */

import type { ConsensusStatus, Entry, MembershipChange } from '../consensus/types.ts';
import type { StateJudgement } from '../gossip/state-hashes.ts';
import { assert } from '../lib/assert.ts';
import { errorCode, errorMessage } from '../lib/errors.ts';
import { NodeError } from '../lib/node-error.ts';
import { ownBytes } from '../lib/process/thread-rpc.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { RecentFailure } from '../machinery/diagnosis/failing-loops.ts';
import type { NodeHealthView } from '../machinery/nodes/node-health.ts';
import type { StateHash, Store } from '../store/index.ts';
import { unpackEntries } from './log/entry-batch.ts';
import { LogBorrower } from './log/log-loan.ts';
import { StateStreams } from './log/thread-snapshots.ts';
import type {
  Handlers,
  MainCalls,
  MainNotices,
  Member,
  PeerCalls,
  PeerRunner,
  PeerThreadOptions,
  Port,
  Proposal,
  RunningPeer,
} from './peer-protocol.ts';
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
   * Called when consensus has stopped permanently because a write or fsync failed, or the thread died. The process must exit.
   * `code` is that of the consensus error.
   */
  onFatal(message: string, code?: string): void;
  /** Serves a joining node's request. */
  onRequest(from: string, request: Uint8Array): Promise<Uint8Array>;
}

export class PeerThread {
  readonly #running: RunningPeer;
  readonly #rpc: Port;
  /** Undefined on a worker. */
  readonly #heldStore: Store | undefined;
  readonly #streams = new StateStreams();
  readonly #borrower: LogBorrower;
  readonly #sole = new SolePeriod();
  /** The loops of the thread that keep failing. */
  failures: readonly RecentFailure[] = [];
  #stopping = false;
  #changes = 0;
  /**
   * The term that this node leads, as far as this thread knows. Proposals are only for that term, so that a decision of its
   * controllers never follows those of the next leader's.
   */
  #leaderTerm: number | undefined;

  constructor(options: PeerThreadOptions, store: Store | undefined, events: PeerThreadEvents, clock: Clock, runner: PeerRunner) {
    this.#heldStore = store;
    const handlers: Handlers<MainCalls, MainNotices> = {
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
      respond: ({ from, request }) => events.onRequest(from, request),
      alive: async (failures) => {
        this.failures = failures;
      },
      changed: (status) => {
        this.#changes++;
        this.#leaderTerm = status.role === 'leader' ? status.term : undefined;
        events.onChanged(status);
      },
      health: events.onHealth,
      stateJudged: events.onStateJudged,
      fatal: ({ message, code }) => events.onFatal(message, code),
    };
    this.#running = runner.start({ ...options, sole: this.#sole.memory }, handlers, (error) => {
      if (!this.#stopping) events.onFatal(error.message);
    });
    this.#rpc = this.#running.port;
    this.#borrower = new LogBorrower({
      propose: (data) => this.propose(data),
      proposeAndBorrow: (data) => this.#send('proposeAndLend', data),
      open: this.#running.borrowLog,
      giveBack: (returned) => this.#rpc.notify('logReturned', returned),
      applied: () => this.#store.applied.index,
      // Applied as if the peer thread had sent it: this node must not continue without the entry.
      apply: (entry) =>
        events.onEntries([entry]).catch((error: unknown) => events.onFatal(errorMessage(error), errorCode(error))),
      clock,
    });
  }

  /** How long the thread has been unresponsive. */
  get silentMs(): number {
    return this.#running.silentMs();
  }

  /** How often consensus has reported a new role, term, leader or membership. */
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

  /**
   * Proposes a write that is the only one in flight. This thread may then append it to the log itself, since no other write would
   * wait.
   */
  proposeOnly(data: Uint8Array): Promise<unknown> {
    return this.solePeriod === 0 ? this.propose(data) : this.#borrower.propose(data);
  }

  #send<T>(method: 'propose' | 'proposeAndLend', data: Uint8Array, signal?: AbortSignal): Promise<T> {
    const response = this.#rpc.call<T>(method, [ownBytes(data), this.#leaderTerm] satisfies Proposal, signal);
    this.#rpc.flush();
    return response;
  }

  changeMembership(change: MembershipChange, signal?: AbortSignal): Promise<void> {
    return this.call('changeMembership', change, signal);
  }

  setMembers(members: Member[]): void {
    this.#rpc.notify('members', members);
  }

  /** Gives the address of some member, for when all addresses have changed. */
  hintAddress(multiaddr: string): void {
    this.#rpc.notify('hint', multiaddr);
  }

  /** Whether a stream that another node has opened waits for it in an outage. */
  holdStream(from: string, id: string, isHeld: boolean): void {
    this.#rpc.notify('holdStream', { from, id, isHeld });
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
  stop(): Promise<void> {
    this.#stopping = true;
    this.#borrower.giveBack();
    return this.#running.stop();
  }

  async #snapshotOpen(distrusted: string | undefined): Promise<{ stream: number; index: number; term: number }> {
    if (distrusted !== undefined) throw new NodeError('StateDamaged', `this node cannot provide a snapshot: ${distrusted}`);
    return this.#streams.openSnapshot(this.#store);
  }
}
