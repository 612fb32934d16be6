/**
 * This node's replica of the cluster state: the local store, consensus in the peer thread, and this node's writes. A write goes
 * from `cluster` to the peer thread, returns as a committed entry, passes the guard, and completes when the store has applied it.
 * During a repair the guard buffers entries until the store has been replaced.
 */

import type { ConsensusStatus, Entry } from '../../consensus/types.ts';
import type { Host } from '../../host/host.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { randomBytes } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { NodeHealthView } from '../../machinery/nodes/node-health.ts';
import { yieldLeadership } from '../../peer/leader-transfer/before-stop.ts';
import type { PeerRunner, PeerThreadOptions } from '../../peer/peer-protocol.ts';
import { PeerThread, type PeerThreadEvents } from '../../peer/peer-thread-handle.ts';
import { isWitness, memberRecords } from '../../records/cluster-records.ts';
import type { Store } from '../../store/index.ts';
import { ConsensusStore } from './consensus-store.ts';
import { StateGuard } from './state-guard.ts';

export interface StateReplicaOptions {
  /** The local store. It is closed with the replica. */
  local: Store;
  peer: PeerThreadOptions;
  thread: PeerRunner;
  onHealth: (views: NodeHealthView[]) => void;
  /** Called when something failed that only a restart can fix. */
  onFatal: PeerThreadEvents['onFatal'];
  host: Host;
  logger: Logger;
}

export class StateReplica {
  /** The local store: what it has applied, trusted or not. */
  readonly local: Store;
  /** What the daemon reads and writes. Rejects everything while the local store is not trusted. */
  readonly cluster: ConsensusStore;
  readonly peer: PeerThread;
  readonly #clock: Clock;
  readonly #guard: StateGuard;
  readonly #logger: Logger;
  readonly #requests = Promise.withResolvers<PeerThreadEvents['onRequest']>();
  readonly #roleListeners = new Set<(status: ConsensusStatus) => void>();
  #lastStatus: ConsensusStatus | undefined;
  #reportedHashes: ReturnType<Store['stateHashes']>;

  /** Consensus starts with the peer thread's call `start`; `check` must follow. */
  constructor({ local, peer, thread, onHealth, onFatal, host, logger }: StateReplicaOptions) {
    const { clock, random, immediate } = host;
    this.#clock = clock;
    this.local = local;
    this.#logger = logger;
    this.#reportedHashes = local.stateHashes();
    this.cluster = new ConsensusStore({
      store: local,
      consensus: {
        propose: (data, signal) => this.peer.propose(data, signal),
        proposeOnly: (data) => this.peer.proposeOnly(data),
        readIndex: (signal) => this.peer.call('readIndex', null, signal),
        solePeriod: () => this.peer.solePeriod,
      },
      requestPrefix: `${peer.id.slice(-8)}-${peer.incarnation}-${randomBytes(random, 3).toString('hex')}`,
      clock,
      random,
      immediate,
    });
    this.#guard = new StateGuard({
      store: local,
      sockets: host.sockets,
      streamsSocket: peer.streamsSocket,
      apply: (entries) => this.#apply(entries),
      status: () => this.status(),
      handOver: () => this.handOver(),
      onChange: (reason) => this.#onTrust(reason),
      clock,
      logger: logger.child({ part: 'state' }),
    });
    this.peer = new PeerThread(
      peer,
      local,
      {
        onEntries: (entries) => this.#guard.repair.take(entries),
        beforeRestore: () => this.#guard.repair.beforeRestore(),
        onRestored: (restored) => {
          this.#guard.repair.afterRestore(restored);
          this.#reportStateHashes();
          this.cluster.notifyRestored();
        },
        distrusted: () => this.distrusted,
        onStateJudged: (judgement) => this.#guard.judged(judgement),
        onChanged: (status) => {
          this.#lastStatus = status;
          this.#notifyRole();
        },
        onRequest: async (from, request) => (await this.#requests.promise)(from, request),
        onHealth,
        onFatal,
      },
      clock,
      thread,
    );
  }

  /** Why this node does not serve; undefined while its store is trusted. */
  get distrusted(): string | undefined {
    return this.#guard.reason;
  }

  /** The last status from consensus; undefined before it has started. */
  get lastStatus(): ConsensusStatus | undefined {
    return this.#lastStatus;
  }

  status(signal?: AbortSignal): Promise<ConsensusStatus> {
    return this.peer.call('status', null, signal);
  }

  /** `respond` gets other peers' requests outside of consensus, including those received before this call. */
  onPeerRequest(respond: PeerThreadEvents['onRequest']): void {
    this.#requests.resolve(respond);
  }

  /**
   * Calls `listener` with this node's role, now and after each change. A node that distrusts its store is reported as a follower,
   * even if it is the Raft leader. Returns the unsubscribe function.
   */
  onRole(listener: (status: ConsensusStatus) => void): () => void {
    this.#roleListeners.add(listener);
    this.#notifyRole();
    return () => void this.#roleListeners.delete(listener);
  }

  /**
   * Resolves when the loaded store is trusted, nearly always at once. Throws NodeError 'StateDamaged' when it is damaged and no
   * other node has the state.
   */
  async check(): Promise<void> {
    await this.#guard.checkLoaded();
    this.local.onDurable((position) => {
      if (this.distrusted === undefined) this.peer.setDurable(position);
    });
  }

  /** Transfers leadership, if this node is the leader and another voter can take it. Never rejects. */
  async handOver(): Promise<void> {
    await yieldLeadership(
      {
        status: (signal) => this.status(signal),
        transferLeadership: (to, signal) => this.peer.call('transferLeadership', to, signal),
        isWitness: (peer) => {
          const record = memberRecords.at(peer).get(this.local);
          return record !== undefined && isWitness(record);
        },
      },
      this.#clock,
      this.#logger,
    );
  }

  async close(): Promise<void> {
    await this.#guard.repair.stop();
    try {
      await this.peer.stop();
    } finally {
      await this.local.close();
    }
  }

  /** Resolves when more entries may come: applies backpressure when the store on disk is too far behind. */
  #apply(entries: Entry[]): Promise<void> {
    this.cluster.apply(entries);
    this.#reportStateHashes();
    return this.local.settled();
  }

  #onTrust(reason: string | undefined): void {
    this.cluster.suspend(reason);
    this.cluster.notifyRestored();
    this.#reportStateHashes();
    this.#notifyRole();
    // Only now: during a repair consensus must keep its log, because the store on disk will be replaced by an older or newer state.
    if (reason === undefined) this.peer.setDurable(this.local.durable());
  }

  /** The peer thread puts these into its heartbeats. */
  #reportStateHashes(): void {
    const hashes = this.local.stateHashes();
    if (hashes === this.#reportedHashes) return;
    this.#reportedHashes = hashes;
    this.peer.setStateHashes(hashes);
  }

  #notifyRole(): void {
    if (!this.#lastStatus) return;
    const status: ConsensusStatus = this.distrusted === undefined ? this.#lastStatus : { ...this.#lastStatus, role: 'follower' };
    for (const listener of this.#roleListeners) listener(status);
  }
}
