/**
 * Decides from heartbeats alone which peers are alive, suspect or dead. Pure: the caller provides heartbeats and the time.
 * Each heartbeat reports how long ago its sender heard every other peer. These reports count too, so one bad link cannot make a
 * peer suspect. To declare a peer dead, a majority of the other live peers must have found it silent themselves. Timeouts grow
 * with heartbeat loss (which is assumed until heartbeats show otherwise), and when this peer itself seems to be slow (ADR 54).
 */
import { LocalHealth } from './local-health.ts';
import { MembershipTable } from './membership-table.ts';
import { MessageLoss } from './message-loss.ts';
import type { Heartbeat, MemberView, Verdict } from './types.ts';

/** A node is declared dead after this silence, if the network and this peer are healthy. */
export const usualDeadAfterMs = 2_500;

/** A slow peer stretches that timeout at most to this, so that it still finds a dead node within 15 s. */
const stretchedDeadAfterMs = 12_000;
/** So many peers rarely fail at once. More likely this peer does not get to read their heartbeats. */
const manySilent = 3;

export interface FailureDetectorOptions {
  /** This peer. Its own heartbeats are not evaluated. */
  self: string;
  heartbeatIntervalMs?: number;
  /** The interval at which that peer's heartbeats arrive here. Default: `heartbeatIntervalMs`. */
  intervalOf?: (peer: string) => number;
  /** How often `tick` is called. A late call is a sign that this peer is slow. */
  tickIntervalMs?: number;
  /** A peer is suspected after this long a silence, when this peer and the network are healthy. */
  suspectAfterMs?: number;
  /** A peer may be declared dead after this long a silence. */
  deadAfterMs?: number;
}

export interface VerdictChange {
  peer: string;
  from: Verdict;
  to: Verdict;
  /** The silence that led to the verdict, with the evidence of others. 0 for 'alive'. */
  silenceMs: number;
  /** The other peers whose evidence agrees. */
  accusers: string[];
}

/** A silence counts against a peer only when lost messages explain it with less than this probability. */
const chanceMax = 1e-6;

/** A peer's missed messages do not count as lost for this long after it was paused itself. */
const excusedMs = 3_000;

interface Judgement {
  verdict: Verdict;
  accusers: string[];
  /** Since when it is expected to send heartbeats. Until the first one, this counts as one. */
  expectedMs: number;
  /** When the verdict was reached. */
  decidedMs: number;
  isMissed: boolean;
  /** The part of its silence during which this peer stalled, and could hear nothing. */
  stalledMs: number;
}

interface Evidence {
  silenceMs: number;
  accusers: string[];
  /** How many other live peers observe the peer. */
  observers: number;
  /** Whether one of them has missed its last heartbeats. */
  isMissed: boolean;
}

export class FailureDetector {
  readonly table = new MembershipTable();
  readonly #self: string;
  readonly #heartbeatIntervalMs: number;
  readonly #intervalOf: (peer: string) => number;
  readonly #suspectAfterMs: number;
  readonly #deadAfterMs: number;
  readonly #judgements = new Map<string, Judgement>();
  readonly #loss = new MessageLoss();
  readonly #health: LocalHealth;
  /** The latest liveness report of each observer. */
  readonly #reports = new Map<string, { heardMs: Readonly<Record<string, number>>; atMs: number }>();
  #pausedMs = Number.NEGATIVE_INFINITY;
  #observersOf: (peer: string) => readonly string[] = () => this.table.peers();

  constructor(options: FailureDetectorOptions) {
    this.#self = options.self;
    this.#heartbeatIntervalMs = options.heartbeatIntervalMs ?? 1000;
    this.#intervalOf = options.intervalOf ?? (() => this.#heartbeatIntervalMs);
    this.#suspectAfterMs = options.suspectAfterMs ?? 1500;
    this.#deadAfterMs = options.deadAfterMs ?? usualDeadAfterMs;
    this.#health = new LocalHealth(options.tickIntervalMs ?? 250);
  }

  /**
   * Sets the peers that should send heartbeats. A peer that was never heard counts as heard when it is first listed, so it too is
   * declared dead in time. Unlisted peers are forgotten. `observersOf`: who should hear a peer; default: as before, initially
   * all.
   */
  expect(peers: readonly string[], nowMs: number, observersOf = this.#observersOf): void {
    this.#observersOf = observersOf;
    const expected = new Set(peers);
    for (const peer of [...this.#judgements.keys(), ...this.table.peers()]) {
      if (expected.has(peer)) continue;
      this.#judgements.delete(peer);
      this.table.remove(peer);
      this.#reports.delete(peer);
    }
    for (const peer of expected) if (peer !== this.#self) this.#judgement(peer, nowMs);
  }

  expects(peer: string): boolean {
    return this.#judgements.has(peer);
  }

  /** Takes a report of indirect-liveness.ts. */
  receiveReport(observer: string, heardMs: Readonly<Record<string, number>>, nowMs: number): void {
    if (this.expects(observer)) this.#reports.set(observer, { heardMs, atMs: nowMs });
  }

  /**
   * Takes a heartbeat. A new one clears its sender of any suspicion at once. Returns whether it was new, and the changed
   * verdicts.
   */
  receive(heartbeat: Heartbeat, nowMs: number): { taken: boolean; changes: VerdictChange[] } {
    if (heartbeat.peer === this.#self) return { taken: false, changes: [] };
    const isNew = this.table.get(heartbeat.peer) === undefined;
    const receipt = this.table.receive(heartbeat, nowMs);
    if (!receipt.taken) return { taken: false, changes: [] };
    if (isNew) this.#awaitUnheard(nowMs);
    // Heartbeats that a dead peer did not send do not count as lost, nor do those that reached a paused peer late.
    const excused = heartbeat.answeredEveryMs !== undefined || this.verdict(heartbeat.peer) === 'dead' || this.#wasPaused(nowMs);
    this.#judgement(heartbeat.peer, nowMs).stalledMs = 0;
    if (!receipt.first) this.#loss.received(excused ? 0 : receipt.missed);
    return { taken: true, changes: this.#decide(heartbeat.peer, 'alive', { silenceMs: 0, accusers: [] }, nowMs) };
  }

  /** Call when there are no peers to evaluate: the next tick may then come at any time. */
  pause(): void {
    this.#health.pause();
  }

  /** Evaluates all peers. Call it every tickIntervalMs, unless paused. */
  tick(nowMs: number): VerdictChange[] {
    this.#wasPaused(nowMs);
    // The start of each stall counts as silence, or a peer that stalls at every tick would never reach a verdict.
    const stalledMs = Math.max(0, this.#health.tick(nowMs) - this.#suspectAfterMs);
    const factor = this.#health.factor;
    const provingCount = this.#loss.provingCount(chanceMax);
    const changes: VerdictChange[] = [];
    let alive = 0;
    let silent = 0;
    for (const [peer, judgement] of this.#judgements) {
      const intervalMs = this.#intervalOf(peer);
      const laterMs = intervalMs - this.#heartbeatIntervalMs;
      // Lost heartbeats can explain some silence.
      const usualMs = Math.max(this.#deadAfterMs + laterMs, provingCount * intervalMs);
      const stretch = Math.max(1, Math.min(factor, stretchedDeadAfterMs / usualMs));
      const deadAfterMs = usualMs * stretch;
      const suspectAfterMs = deadAfterMs - (this.#deadAfterMs - this.#suspectAfterMs) * stretch;
      const evidence = this.#evidence(peer, nowMs);
      judgement.isMissed = evidence.isMissed;
      judgement.stalledMs = Math.max(0, Math.min(judgement.stalledMs + stalledMs, evidence.silenceMs));
      const verdict = this.#verdictFor(evidence, suspectAfterMs + judgement.stalledMs, deadAfterMs + judgement.stalledMs);
      if (verdict !== 'alive' || judgement.verdict !== 'alive') changes.push(...this.#decide(peer, verdict, evidence, nowMs));
      if (judgement.verdict === 'dead') continue;
      alive++;
      if (evidence.silenceMs > this.#suspectAfterMs + laterMs) silent++;
    }
    // Punctual ticks do not show unread packets, or connections that wait for their handshake after a stall.
    if (silent >= manySilent && (factor > 1 || silent * 2 > alive)) this.#health.distrust();
    return changes;
  }

  /** Milliseconds since this peer last heard each of these others, for its own heartbeat. */
  heardMs(nowMs: number, peers: readonly string[] = this.table.peers()): Record<string, number> {
    const ages = peers.flatMap((peer) => {
      const entry = this.table.get(peer);
      return entry ? [[peer, Math.round(nowMs - entry.heardMs)] as const] : [];
    });
    return Object.fromEntries(ages);
  }

  /** 'alive' for an unknown peer. */
  verdict(peer: string): Verdict {
    return this.#judgements.get(peer)?.verdict ?? 'alive';
  }

  /** Whether another live peer misses this one's heartbeats, and so needs them forwarded. */
  isMissed(peer: string): boolean {
    return this.#judgements.get(peer)?.isMissed ?? true;
  }

  /** When the current verdict was reached; undefined for an unknown peer. */
  decidedMs(peer: string): number | undefined {
    return this.#judgements.get(peer)?.decidedMs;
  }

  /** The peers that have sent a heartbeat. */
  members(): MemberView[] {
    return this.table.peers().map((peer) => {
      const { heartbeat, heardMs } = this.table.get(peer)!;
      const judgement = this.#judgements.get(peer);
      return { heartbeat, verdict: this.verdict(peer), lastHeardMs: heardMs, accusers: judgement?.accusers ?? [] };
    });
  }

  /**
   * After this peer's restart, hundreds of others wait for their handshakes. While they keep arriving, the silence of those that
   * it has not heard yet proves nothing.
   */
  #awaitUnheard(nowMs: number): void {
    const unheard = [...this.#judgements].filter(([peer, { verdict }]) => verdict !== 'dead' && !this.table.get(peer));
    if (unheard.length < manySilent) return;
    for (const [, judgement] of unheard) judgement.expectedMs = nowMs;
    this.#health.distrust();
  }

  /** Whether this peer was paused until a moment ago. After a pause, messages come before the tick that reveals it. */
  #wasPaused(nowMs: number): boolean {
    if (this.#health.silentMs(nowMs) > this.#heartbeatIntervalMs * 2) this.#pausedMs = nowMs;
    return nowMs - this.#pausedMs <= excusedMs;
  }

  #judgement(peer: string, nowMs: number): Judgement {
    return this.#judgements.getOrInsertComputed(peer, () => ({
      verdict: 'alive',
      accusers: [],
      expectedMs: nowMs,
      decidedMs: nowMs,
      isMissed: true,
      stalledMs: 0,
    }));
  }

  #evidence(peer: string, nowMs: number): Evidence {
    let heardMs = this.table.get(peer)?.heardMs ?? this.#judgements.get(peer)!.expectedMs;
    const accusers: string[] = [];
    let observers = 0;
    let isMissed = false;
    for (const observer of this.#observersOf(peer)) {
      const entry = this.table.get(observer);
      if (!entry || observer === peer || this.verdict(observer) === 'dead') continue;
      const ownReport = { heardMs: entry.heartbeat.heardMs, atMs: entry.heardMs };
      const report = peer in ownReport.heardMs ? ownReport : (this.#reports.get(observer) ?? ownReport);
      const reportedMs = report.heardMs[peer];
      isMissed ||= reportedMs === undefined || reportedMs > this.#intervalOf(peer) * 1.5;
      // A silent peer is not an observer now, but its earlier reports still count.
      if (reportedMs === undefined) continue;
      heardMs = Math.max(heardMs, report.atMs - reportedMs);
      if (this.verdict(observer) !== 'alive') continue;
      observers++;
      if (reportedMs > this.#suspectAfterMs) accusers.push(observer);
    }
    return { silenceMs: nowMs - heardMs, accusers, observers, isMissed };
  }

  /** Dead: silent for too long, and a majority of the live observers agrees. */
  #verdictFor({ silenceMs, accusers, observers }: Evidence, suspectAfterMs: number, deadAfterMs: number): Verdict {
    if (silenceMs <= suspectAfterMs) return 'alive';
    const agreed = observers === 0 || accusers.length * 2 > observers;
    return silenceMs > deadAfterMs && agreed ? 'dead' : 'suspect';
  }

  #decide(
    peer: string,
    to: Verdict,
    { silenceMs, accusers }: Pick<Evidence, 'silenceMs' | 'accusers'>,
    nowMs: number,
  ): VerdictChange[] {
    const judgement = this.#judgement(peer, nowMs);
    const from = judgement.verdict;
    judgement.accusers = to === 'alive' ? [] : accusers;
    if (from === to) return [];
    // A dead peer revives only when some peer has heard it since. Timeouts that grew later prove nothing.
    if (from === 'dead' && nowMs - silenceMs <= judgement.decidedMs) return [];
    judgement.verdict = to;
    judgement.decidedMs = nowMs;
    return [{ peer, from, to, silenceMs, accusers: judgement.accusers }];
  }
}
