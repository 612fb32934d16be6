/** What a daemon has besides consensus and depends on the network: heartbeats with their verdicts, the lease, and handovers of leadership. */
import { FormerTerms } from '../../../src/consensus/former-terms.ts';
import { isFromLeader, type Message } from '../../../src/consensus/messages.ts';
import type { ConsensusStatus, PeerId } from '../../../src/consensus/types.ts';
import { FailureDetector, type Heartbeat, type VerdictChange } from '../../../src/gossip/index.ts';
import { FencingLease, fencedAfterMs, isLeaseEnding } from '../../../src/gossip/lease.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { RepeatingTask } from '../../../src/lib/repeating-task.ts';
import { transferOnLostLink } from '../../../src/peer/leader-transfer/lost-link.ts';
import { transferOnSlowDisk } from '../../../src/peer/leader-transfer/slow-disk.ts';
import { attempt } from './attempt.ts';
import type { Links } from './links.ts';
import type { Image } from './machine.ts';
import type { SimulatedPeer } from './peer.ts';
import { TickClock } from './tick-clock.ts';

/** What goes over a connection. */
export type Word =
  | { kind: 'consensus'; message: Message; image: Image | undefined }
  | { kind: 'heartbeat'; heartbeat: Heartbeat; by: PeerId }
  | { kind: 'lease'; from: PeerId; frame: Uint8Array };

export interface DaemonOptions {
  peer: SimulatedPeer;
  peers: readonly PeerId[];
  links: Links<Word>;
  /** The median time of its log's writes. */
  syncMs: () => number;
}

/** The time is as in src/gossip/gossip-loop.ts. */
const heartbeatMs = 500;
const tickMs = 250;
const linkingMs = 500;

/** The time from the verdict until a machine's pods are replaced (docs/user/high-availability.md). */
const replacedMs = 2_000;

const nothing = { cpuMilli: 0, memoryBytes: 0, ephemeralStorageBytes: 0, pods: 0 };

export class Daemon {
  readonly #options: DaemonOptions;
  readonly #clock = new TickClock();
  readonly #detector: FailureDetector;
  readonly #lease: FencingLease;
  readonly #tasks: RepeatingTask[];
  readonly #linked: RepeatingTask;
  readonly #heartbeats: RepeatingTask;
  #inbox: Word[] = [];
  #sequence = 0;
  readonly #deadSinceMs = new Map<PeerId, number>();
  #hadLease = false;
  readonly #formerTerms = new FormerTerms(0);

  constructor(options: DaemonOptions) {
    this.#options = options;
    const { peer, peers, links, syncMs } = options;
    const clock = this.#clock;
    this.#detector = new FailureDetector({ self: peer.id, heartbeatIntervalMs: heartbeatMs, tickIntervalMs: tickMs });
    this.#detector.expect(peers, 0);
    const onError = (error: unknown) => {
      throw error;
    };
    this.#lease = new FencingLease({
      id: peer.id,
      consensus: { status: () => this.#status(), confirmLeadership: (signal) => this.#confirm(signal) },
      send: (to, frame) => links.send(peer.id, to, { kind: 'lease', from: peer.id, frame }, clock.monotonicMs()),
      isDead: (other) => this.#detector.verdict(other) === 'dead',
      othersWaitMs: () => fencedAfterMs,
      heartbeatMs: () => heartbeatMs,
      formerLeaderAtMs: (other, term) => this.#formerLeaderAtMs(other, term),
      clock,
      onError,
    });
    const leading = {
      status: () => this.#status(),
      health: (other: PeerId) => {
        const heard = this.#detector.table.get(other);
        return { alive: heard !== undefined && this.#detector.verdict(other) === 'alive', syncMs: heard?.heartbeat.syncMs };
      },
      transfer: async (to: PeerId) => attempt(() => peer.core!.transferLeadership(to)),
      clock,
      logger: silentLogger,
    };
    const [reachesAll, endsLease] = [(other?: PeerId) => this.#reachesAll(other), () => this.#endsLease()];
    this.#linked = transferOnLostLink({ ...leading, reachesAll, endsLease });
    this.#heartbeats = new RepeatingTask({ clock, intervalMs: heartbeatMs, run: () => this.#sendHeartbeat(), onError });
    this.#tasks = [
      this.#heartbeats,
      new RepeatingTask({ clock, intervalMs: tickMs, run: () => this.#note(this.#detector.tick(clock.monotonicMs())), onError }),
      transferOnSlowDisk({ ...leading, medianMs: syncMs }),
      this.#linked,
    ];
  }

  start(): void {
    for (const task of this.#tasks) task.start();
    this.#lease.start();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#tasks, this.#lease].map((task) => task.stop()));
  }

  /** Something has come. It is read when this machine does not stand still. */
  take(word: Word): void {
    this.#inbox.push(word);
  }

  connectionChanged(other: PeerId, connected: boolean): void {
    if (connected) {
      if (!this.#lease.mayNeed(other, true)) return;
      this.#heartbeats.now();
      this.#lease.askNow(other);
    } else {
      this.#options.peer.core?.disconnected(other);
      this.#linked.now();
    }
  }

  /** One tick in which this machine does not stand still. */
  wake(nowMs: number): void {
    this.#clock.advanceTo(nowMs);
    const { core } = this.#options.peer;
    if (core?.role === 'leader') this.#formerTerms.heard(core.term, this.#clock.monotonicMs());
    for (const word of this.#inbox.splice(0)) this.#read(word);
    this.#lease.leaderChanged();
  }

  /** Machines that have been dead for so long that others get their pods. Each death is told once. */
  takeDeaths(): PeerId[] {
    const gone = [...this.#deadSinceMs].filter(([, sinceMs]) => this.#clock.monotonicMs() - sinceMs >= replacedMs);
    for (const [peer] of gone) this.#deadSinceMs.set(peer, Number.POSITIVE_INFINITY);
    return gone.map(([peer]) => peer);
  }

  /** Whether this machine may run what must not run twice. What watches that goes on while the daemon stands still. */
  hasLease(nowMs: number): boolean {
    return this.#lease.remainingMs() > nowMs - this.#clock.monotonicMs();
  }

  /** Whether this peer leads and would let others run what ran on that machine. */
  letsOthersRun(node: PeerId): boolean {
    if (this.#detector.verdict(node) !== 'dead') return false;
    const fencedAtMs = this.#lease.fencedAtMs(node);
    return fencedAtMs !== undefined && this.#clock.monotonicMs() >= fencedAtMs;
  }

  /** Whether the lease was lost since the last call. */
  takeFencing(): boolean {
    const had = this.#hadLease;
    this.#hadLease = this.hasLease(this.#clock.monotonicMs());
    return had && !this.#hadLease;
  }

  #read(word: Word): void {
    const { peer } = this.#options;
    if (word.kind === 'consensus') {
      const { type, term } = word.message;
      if (isFromLeader(type) && term >= peer.core!.term) this.#formerTerms.heard(term, this.#clock.monotonicMs());
      peer.receive(word.message, word.image);
    } else if (word.kind === 'lease') this.#lease.receive(word.from, word.frame);
    else {
      const { heartbeat, by } = word;
      const { taken, changes } = this.#detector.receive(heartbeat, this.#clock.monotonicMs());
      this.#note(changes);
      if (taken && this.#detector.isMissed(heartbeat.peer)) this.#spread(heartbeat, [heartbeat.peer, by]);
    }
  }

  #formerLeaderAtMs(other: PeerId, term: number): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (other === this.#options.peer.id) return nowMs - this.#formerTerms.silentMs(term, nowMs);
    const { heartbeat, heardMs = 0 } = this.#detector.table.get(other) ?? {};
    return heartbeat?.quorum?.term === term ? heardMs - (heartbeat.quorum.formerLeaderMs ?? 0) : undefined;
  }

  #note(changes: readonly VerdictChange[]): void {
    for (const { peer, from, to } of changes) {
      if (from === 'dead') this.#lease.revived(peer);
      if (to === 'dead') this.#deadSinceMs.set(peer, this.#clock.monotonicMs());
      else this.#deadSinceMs.delete(peer);
    }
  }

  #sendHeartbeat(): void {
    const { peer, syncMs } = this.#options;
    const { term } = peer.core!;
    const nowMs = this.#clock.monotonicMs();
    const heartbeat: Heartbeat = {
      peer: peer.id,
      nodeName: peer.id,
      incarnation: 1,
      sequence: ++this.#sequence,
      addresses: [],
      capacity: nothing,
      allocatable: nothing,
      reserved: nothing,
      usage: { cpuMilli: 0, memoryBytes: 0, load1: 0 },
      agentReady: true,
      heardMs: this.#detector.heardMs(this.#clock.monotonicMs()),
      leaseMs: Math.round(this.#lease.remainingMs()),
      syncMs: syncMs(),
      reachesAll: this.#reachesAll(),
      quorum: { votes: true, term, formerLeaderMs: this.#formerTerms.silentMs(term, nowMs) },
    };
    this.#spread(heartbeat, []);
    this.#lease.withHeartbeat();
  }

  #spread(heartbeat: Heartbeat, except: readonly PeerId[]): void {
    const { peer, peers, links } = this.#options;
    for (const to of peers) {
      if (to === peer.id || except.includes(to)) continue;
      links.send(peer.id, to, { kind: 'heartbeat', heartbeat, by: peer.id }, this.#clock.monotonicMs());
    }
  }

  #reachesAll(of = this.#options.peer.id): boolean {
    const { peer, peers, links } = this.#options;
    if (of !== peer.id) return this.#detector.table.get(of)?.heartbeat.reachesAll === true;
    return peers.every((other) => other === of || links.areConnected(of, other) || this.#detector.verdict(other) === 'dead');
  }

  #endsLease(): boolean {
    const { peer, peers, links } = this.#options;
    return peers.some((other) => {
      if (other === peer.id || links.areConnected(peer.id, other) || this.#detector.verdict(other) !== 'alive') return false;
      if (this.#clock.monotonicMs() - this.#detector.decidedMs(other)! < linkingMs) return false;
      return isLeaseEnding(this.#detector.table.get(other)?.heartbeat.leaseMs);
    });
  }

  #status(): ConsensusStatus {
    const { id, role, term, leader, membership, progress, log } = this.#options.peer.core!;
    const { commit: committed, applied, firstIndex, lastIndex } = log;
    return { id, role, term, leader, committed, applied, firstIndex, lastIndex, membership, progress };
  }

  #confirm(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
      this.#options.peer.confirm(resolve, reject);
    });
  }
}
