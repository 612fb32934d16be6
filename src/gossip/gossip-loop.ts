/** Runs the gossip protocol: sends heartbeats twice a second, and polls the failure detector for verdicts four times a second. */

import { RepeatingTask } from '../lib/async/repeating-task.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Clock, Timer } from '../lib/time/clock.ts';
import type { NodeHealthView } from '../machinery/nodes/node-health.ts';
import { isWitness } from '../records/cluster-records.ts';
import { isWorker, linksAmong, meshMax } from '../records/links.ts';
import { isTooOld, OldPeers } from '../transport/oldest-release.ts';
import type { Transport } from '../transport/types.ts';
import { AgentSummary, type Summary } from './agent-summary.ts';
import { FailureDetector, type VerdictChange } from './failure-detector.ts';
import { frameTypes } from './frame-types.ts';
import { healthViews } from './health-views.ts';
import { decodeHeartbeat, encodeHeartbeat } from './heartbeat.ts';
import { HeartbeatRouter, heartbeatMs } from './heartbeat-router.ts';
import { IndirectLiveness } from './indirect-liveness.ts';
import { fencedAfterMs, isLeaseEnding } from './lease.ts';
import { LinkPaths } from './link-paths.ts';
import { type Counted, endOf, SlowLinks } from './slow-links.ts';
import { judgeState, type StateJudgement } from './state-hashes.ts';
import type { Heartbeat, HeartbeatStateHash, Member, MemberView, ObservedVoter, QuorumReport, VoterHealth } from './types.ts';

/** What a heartbeat reports about this peer, besides the agent's summary. */
export interface OwnState {
  stateHashes: readonly HeartbeatStateHash[];
  leaseMs: number;
  syncMs: number;
  diskLow: boolean;
  clone?: Heartbeat['clone'];
  /** Undefined on a worker. */
  quorum: QuorumReport | undefined;
  /** Only on a witness. */
  version?: string;
  shutdown?: Heartbeat['shutdown'];
}

const tickMs = 250;
/** The interval of heartbeats and verdicts without other members, when they only update this node's own threads. */
const aloneMs = 1_000;
const measureMs = 30_000;
/** The interval of health reports while all members are alive. */
const steadyReportMs = 900;
/** In a large cluster, changes within this time are reported together. */
const batchMs = 50;
/** A report costs three threads time per member, so during a burst of changes the interval grows by this per member. */
const reportMsEach = 0.5;
/** A returning node makes all its links within this time. */
const linkingMs = 500;
/** A link without heartbeats is reset after this time. Links to hung nodes time out earlier. */
const silentLinkMs = 5_000;

export interface GossipLoopOptions {
  options: { id: string; nodeName: string; incarnation: number };
  transport: Transport;
  clock: Clock;
  logger: Logger;
  own: () => OwnState;
  /** Returns undefined when the agent does not respond. Unset if there is no agent, as on a witness. */
  callAgent?: ((signal: AbortSignal) => Promise<Summary | undefined>) | undefined;
  /** The monotonic time from which a dead node is certainly fenced; undefined when this peer is not the leader. */
  fencedAtMs: (peer: string) => number | undefined;
  /** The kernel's TCP statistics, by remote address. */
  counts?: (() => Promise<ReadonlyMap<string, Counted>>) | undefined;
  /** Called each round, so that other messages can share the heartbeats' packets. */
  onRound?: () => void;
  /** Called with each heartbeat, to piggyback messages to the same members; `to` is the worker that it responds to. */
  onHeartbeat?: (to?: string) => void;
  /** See HeartbeatRouterOptions. */
  prepareResponses?: () => Promise<void>;
  /** Called when the comparison of this peer's state with the others' has a new result. */
  onStateJudged?: ((judgement: StateJudgement) => void) | undefined;
  /** Called with the complete table at least every second, and at once after a verdict changes. */
  onHealth(views: NodeHealthView[]): void;
  /** Called when a node no longer counts as dead. */
  onRevived(peer: string): void;
  /** Called with the addresses in each new heartbeat. */
  onAddresses(peer: string, addresses: readonly string[]): void;
  /** Whether a member is trusted to forward others' heartbeats and to report a leader. */
  holdsLog(peer: string): boolean;
}

export class GossipLoop {
  readonly #context: GossipLoopOptions;
  readonly #detector: FailureDetector;
  readonly #indirect: IndirectLiveness;
  readonly #router: HeartbeatRouter;
  readonly #publish: RepeatingTask;
  readonly #tick: RepeatingTask;
  readonly #agent: AgentSummary;
  readonly #old: OldPeers;
  readonly #links = new SlowLinks();
  readonly #paths: LinkPaths;
  readonly #measure: RepeatingTask;
  #sequence = 0;
  #members: Member[] = [];
  #lastComparison = '';
  #reportedMs = Number.NEGATIVE_INFINITY;
  /** When a batch of changes was last reported. */
  #batchReportedMs = Number.NEGATIVE_INFINITY;
  /** Dead members whose link is up: since when, or when the link was last reset. */
  readonly #silentSinceMs = new Map<string, number>();
  /** The timer for the next moment at which a dead node is fenced. */
  #fenceTimer: Timer | undefined;
  #batchTimer: Timer | undefined;

  constructor(context: GossipLoopOptions) {
    const { clock, logger, options } = context;
    this.#context = context;
    this.#old = new OldPeers(logger);
    this.#detector = new FailureDetector({
      self: options.id,
      heartbeatIntervalMs: heartbeatMs,
      intervalOf: (peer) => this.#router.intervalOf(peer),
      tickIntervalMs: tickMs,
    });
    this.#indirect = new IndirectLiveness(options.id, this.#detector);
    this.#paths = new LinkPaths(options.id, context.transport);
    this.#router = new HeartbeatRouter({
      self: options.id,
      transport: context.transport,
      clock,
      prepareResponses: context.prepareResponses,
      onResponse: context.onHeartbeat,
      last: (peer) => this.#detector.table.get(peer)?.heartbeat,
      isDead: (peer) => this.isDead(peer),
      onHeartbeat: (from, heartbeat, by) => this.#receiveHeartbeat(from, heartbeat, by),
    });
    const onError = (error: unknown) => logger.warn({ error }, 'gossip round failed; retrying');
    const unlessAlone = (intervalMs: () => number) => () => (this.#isAlone && this.#agent.isReady ? aloneMs : intervalMs());
    this.#publish = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: unlessAlone(() => this.everyMs()),
      run: () => this.#sendHeartbeat(),
      onError,
    });
    const { callAgent: request } = context;
    this.#agent = new AgentSummary({ request, clock, onError });
    this.#tick = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: unlessAlone(() => tickMs),
      run: () => this.#updateVerdicts(),
      onError,
    });
    this.#measure = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: measureMs,
      run: () => this.#measureLinks(),
      onError,
    });
  }

  start(): void {
    this.#router.start();
    this.#agent.start();
    this.#publish.start();
    this.#tick.start();
    this.#measure.start();
  }

  /** Sends a heartbeat over a new link at once. A leader that has declared this peer dead grants it no lease before that. */
  greet(leader: string): void {
    this.#router.sendTo(leader, encodeHeartbeat(this.#heartbeat()));
  }

  receive(from: string, frame: Uint8Array): void {
    if (frame[0] === frameTypes.livenessReport) this.#receiveReport(from, frame);
    else this.#router.receive(from, frame);
  }

  #receiveReport(from: string, frame: Uint8Array): void {
    const { clock, logger } = this.#context;
    try {
      this.#indirect.receive(from, frame, clock.monotonicMs());
    } catch (error) {
      logger.warn({ error, from }, 'dropped a malformed worker liveness report');
    }
  }

  /** Sets the members that should send heartbeats; one that never does is declared dead in time. */
  setMembers(members: Member[]): void {
    const wasAlone = this.#isAlone;
    this.#members = members;
    if (wasAlone && !this.#isAlone) for (const task of [this.#publish, this.#tick]) task.now();
    this.#indirect.setMembers(members);
    this.#router.setMembers(members);
    this.#paths.setMembers(members);
    const others = members.map((member) => member.id);
    this.#detector.expect(others, this.#context.clock.monotonicMs(), linksAmong(members));
  }

  getsResponses(peer: string): boolean {
    return this.#router.getsResponses(peer);
  }

  /** How often this peer sends heartbeats. */
  everyMs(): number {
    return this.#router.everyMs();
  }

  get #isAlone(): boolean {
    return this.#members.every(({ id }) => id === this.#context.options.id);
  }

  isDead(peer: string): boolean {
    return this.#detector.verdict(peer) === 'dead';
  }

  /** Whether that witness has shown a release that is too old. Its heartbeats are dropped. The transport refuses other nodes. */
  isTooOld(peer: string): boolean {
    return this.#old.has(peer);
  }

  /** The other members whose heartbeats this peer has received. */
  others(): MemberView[] {
    return this.#detector.members();
  }

  /** The nodes whose heartbeats report that they vote. */
  voters(): ObservedVoter[] {
    return this.#detector.members().flatMap(({ heartbeat, verdict }) => {
      const { peer, quorum, leaseMs } = heartbeat;
      return quorum?.votes ? [{ peer, verdict, leaseMs, isLeaderless: quorum.leader === undefined }] : [];
    });
  }

  /** The leader of the highest term reported in heartbeats. */
  leader(): { term: number; leader: string | undefined } {
    const quorumReports = this.#detector.members().flatMap(({ heartbeat }) => heartbeat.quorum ?? []);
    const { term, leader } = quorumReports.reduce((best, one) => (isNewer(one, best) ? one : best), {
      votes: false,
      term: 0,
    } as QuorumReport);
    return { term, leader };
  }

  /** Whether that member reports that it votes. */
  votes(peer: string): boolean {
    return this.#detector.table.get(peer)?.heartbeat.quorum?.votes === true;
  }

  /**
   * The latest time at which that peer, which is in this term, heard from the leader of an earlier one. Undefined if it has not
   * reported that.
   */
  formerLeaderAtMs(peer: string, term: number): number | undefined {
    const { heartbeat, heardMs = 0 } = this.#detector.table.get(peer) ?? {};
    return heartbeat?.quorum?.term === term ? heardMs - heartbeat.quorum.formerLeaderMs : undefined;
  }

  loggedBy(peer: string): number | undefined {
    return this.#detector.table.get(peer)?.heartbeat.quorum?.logged;
  }

  voterHealth(peer: string): VoterHealth {
    const entry = this.#detector.table.get(peer);
    return { alive: entry !== undefined && this.#detector.verdict(peer) === 'alive', syncMs: entry?.heartbeat.syncMs };
  }

  /**
   * Whether this peer, or another by its own report, has a link to every member that it considers not dead. A witness has no pods
   * to lose.
   */
  reachesAll(peer = this.#context.options.id): boolean {
    if (peer !== this.#context.options.id) return this.#detector.table.get(peer)?.heartbeat.reachesAll === true;
    const linked = new Set(this.#context.transport.connected());
    return this.#members.every(
      (member) => isWitness(member) || member.id === peer || linked.has(member.id) || this.isDead(member.id),
    );
  }

  /**
   * Whether a live node without a link to this peer, the leader, is about to lose its lease. A returning node first gets time to
   * connect.
   */
  endsLease(): boolean {
    const { transport, options, clock } = this.#context;
    const nowMs = clock.monotonicMs();
    const linked = new Set(transport.connected());
    return this.#members.some(({ id, log }) => {
      if (isWitness({ log }) || id === options.id || linked.has(id) || this.#detector.verdict(id) !== 'alive') return false;
      if (nowMs - this.#detector.decidedMs(id)! < linkingMs) return false;
      return isLeaseEnding(this.#detector.table.get(id)?.heartbeat.leaseMs);
    });
  }

  async stop(): Promise<void> {
    await Promise.all([this.#publish, this.#tick, this.#agent, this.#measure].map((task) => task.stop()));
    this.#fenceTimer?.cancel();
    this.#batchTimer?.cancel();
    this.#router.stop();
  }

  #sendHeartbeat(): void {
    const state = this.#context.own();
    const { transport, clock } = this.#context;
    const heartbeat = this.#heartbeat(state);
    this.#router.send((other) => encodeHeartbeat({ ...heartbeat, ...other }));
    this.#context.onHeartbeat?.();
    this.#indirect.send(clock.monotonicMs(), (to, frame) => transport.send(to, 'gossip', frame));
    const allAlive = this.#members.every(({ id }) => this.#detector.verdict(id) === 'alive');
    if (!allAlive || clock.monotonicMs() - this.#reportedMs >= steadyReportMs) this.#report(state);
    this.#compareState(state);
  }

  #heartbeat({ quorum, ...own } = this.#context.own()): Heartbeat {
    const { transport, clock, options } = this.#context;
    return {
      peer: options.id,
      nodeName: options.nodeName,
      incarnation: options.incarnation,
      sequence: ++this.#sequence,
      addresses: transport.addresses(),
      ...this.#agent.last,
      agentReady: this.#agent.isReady,
      heardMs: this.#detector.heardMs(clock.monotonicMs(), this.#indirect.inHeartbeats),
      reachesAll: this.reachesAll(),
      badLinks: this.#links.bad(),
      paths: this.#paths.indirect(),
      fencedAfterMs,
      overLinks: true,
      ...own,
      ...(quorum ? { quorum } : {}),
    };
  }

  /** Returns whether to forward the heartbeat to members that have no link to its sender. */
  #receiveHeartbeat(from: string, data: Uint8Array, by: string): boolean {
    const { clock, logger, onAddresses, holdsLog } = this.#context;
    // In a large cluster, gossipsub forwards heartbeats to workers that do not know their sender, and will not hear it again.
    if (!this.#detector.expects(from)) return false;
    try {
      const heartbeat = decodeHeartbeat(data);
      // A compromised worker must not impersonate another node, or claim leadership.
      if (heartbeat.peer !== from || (by !== from && !holdsLog(by))) return false;
      if (heartbeat.version !== undefined && isTooOld(heartbeat.version)) {
        this.#old.add(from, heartbeat.nodeName, clock.monotonicMs());
        return false;
      }
      this.#old.delete(from);
      if (!holdsLog(from)) delete heartbeat.quorum;
      const { taken, changes } = this.#detector.receive(heartbeat, clock.monotonicMs());
      if (taken) onAddresses(heartbeat.peer, heartbeat.addresses);
      this.#onVerdicts(changes);
      return this.#detector.isMissed(heartbeat.peer);
    } catch (error) {
      logger.warn({ error, from }, 'dropped a malformed heartbeat');
      return false;
    }
  }

  #updateVerdicts(): void {
    if (this.#isAlone) {
      this.#detector.pause();
      return;
    }
    this.#context.onRound?.();
    const nowMs = this.#context.clock.monotonicMs();
    this.#onVerdicts(this.#detector.tick(nowMs));
    this.#reconnectSilent(nowMs);
    this.#scheduleFenceReport(nowMs);
  }

  /** Pods are replaced as soon as their node is fenced, so that is reported without waiting for a tick. */
  #scheduleFenceReport(nowMs: number): void {
    const { clock, own } = this.#context;
    const waits = this.#members.map(({ id }) => (this.#fencedAtMs(id) ?? nowMs) - nowMs).filter((ms) => ms > 0);
    // Hundreds of nodes lost together are fenced within a second, and each report has all members.
    const leastMs = this.#members.length > meshMax ? this.#reportedMs + this.#members.length * reportMsEach - nowMs : 0;
    const nextMs = Math.max(Math.min(...waits), leastMs);
    // The next tick comes earlier.
    if (nextMs > tickMs) return;
    this.#fenceTimer?.cancel();
    // A timer may fire a fraction of a millisecond early.
    this.#fenceTimer = clock.setTimer(Math.ceil(nextMs) + 1, () => {
      this.#report(own());
      this.#scheduleFenceReport(clock.monotonicMs());
    });
  }

  async #measureLinks(): Promise<void> {
    const { transport, counts, logger } = this.#context;
    // Reading the statistics spawns a process, which would slow a start down.
    const isLinked = transport.connections().size > 0;
    const counted = await (isLinked && counts ? counts() : Promise.resolve(new Map<string, Counted>())).catch(
      (error: unknown) => {
        // Whether there is a connection is still known.
        logger.debug({ error }, 'failed to read TCP statistics from the kernel');
        return new Map<string, Counted>();
      },
    );
    const connections = transport.connections();
    const alive = this.#detector.members().filter(({ verdict }) => verdict === 'alive');
    const measured = alive.map(({ heartbeat }) => {
      const { peer } = heartbeat;
      const id = this.#paths.hasLostDirect(heartbeat) ? undefined : connections.get(peer);
      return [peer, id === undefined ? undefined : { id, counted: counted.get(endOf(id)) }] as const;
    });
    this.#links.measured(new Map(measured));
  }

  /**
   * Resets links that are up but bring no heartbeats: that member has dropped out of the gossipsub mesh. New links are spared,
   * because a restarted node is dead until its first heartbeat.
   */
  #reconnectSilent(nowMs: number): void {
    const { transport, logger } = this.#context;
    const silent = new Set(transport.connected().filter((peer) => this.isDead(peer) && !this.#old.has(peer)));
    for (const peer of this.#silentSinceMs.keys()) if (!silent.has(peer)) this.#silentSinceMs.delete(peer);
    for (const peer of silent) {
      const sinceMs = this.#silentSinceMs.get(peer);
      if (sinceMs !== undefined && nowMs - sinceMs < silentLinkMs) continue;
      this.#silentSinceMs.set(peer, nowMs);
      if (sinceMs === undefined) continue;
      logger.warn({ peer }, 'no heartbeats from a node although its connection is up: reconnecting');
      transport.reconnect(peer);
    }
  }

  #compareState({ stateHashes }: OwnState): void {
    const { onStateJudged } = this.#context;
    // Workers have no state to compare. A member without this field holds the log.
    const comparing = this.#members.filter((member) => !isWorker(member));
    const others = new Map(comparing.map(({ id }) => [id, this.#detector.table.get(id)?.heartbeat.stateHashes ?? []]));
    const holding = comparing.filter(({ log = 'held' }) => log === 'held').length;
    const judgement = judgeState(stateHashes, others, holding);
    const text = JSON.stringify(judgement);
    if (text === this.#lastComparison) return;
    this.#lastComparison = text;
    onStateJudged?.(judgement);
  }

  #onVerdicts(changes: VerdictChange[]): void {
    const monotonicMs = Math.round(this.#context.clock.monotonicMs());
    for (const change of changes) {
      this.#context.logger.info({ code: 'LivenessChanged', ...change, monotonicMs }, 'node liveness changed');
      if (change.from === 'dead') this.#context.onRevived(change.peer);
    }
    if (changes.length === 0) return;
    const { clock, own } = this.#context;
    // Without batching, hundreds of changes would each cause a report of all members.
    const waitMs = Math.max(batchMs, this.#batchReportedMs + this.#members.length * reportMsEach - monotonicMs);
    if (this.#members.length <= meshMax) this.#report(own());
    else this.#batchTimer ??= clock.setTimer(waitMs, () => this.#report(own()));
  }

  #report(own: OwnState): void {
    const { clock, onHealth, options } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#reportedMs = nowMs;
    if (this.#batchTimer) this.#batchReportedMs = nowMs;
    this.#batchTimer?.cancel();
    this.#batchTimer = undefined;
    onHealth(
      healthViews({
        own: {
          ...own,
          nodeName: options.nodeName,
          incarnation: options.incarnation,
          agentReady: this.#agent.isReady,
          badLinks: this.#links.bad(),
          paths: this.#paths.indirect(),
        },
        self: options.id,
        members: this.#members,
        detector: this.#detector,
        fencedAtMs: (peer) => this.#fencedAtMs(peer),
        nowMs,
        wallMs: clock.wallMs(),
      }),
    );
  }

  /** Undefined for a node that is alive, or when this peer is not the leader. */
  #fencedAtMs(peer: string): number | undefined {
    return this.isDead(peer) ? this.#context.fencedAtMs(peer) : undefined;
  }
}

function isNewer(one: QuorumReport, other: QuorumReport): boolean {
  return one.term > other.term || (one.term === other.term && other.leader === undefined);
}
