/**
 * A cluster under one seed: simulated time, a bad network, clocks that drift and jump, disks that lose what was not synced or
 * are lost whole, power that fails at any step, clients with retries, and operators who change the members. All randomness comes
 * from the seed, so a failure is replayed by it. At the end everything is healed: the cluster must go on, answer all clients, and
 * their histories must be linearizable.
 */
import { emptyState, type LogState, type RaftCore } from '../../../src/consensus/core.ts';
import { allMembers, encodeMembership } from '../../../src/consensus/membership.ts';
import type { Membership, PeerId } from '../../../src/consensus/types.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { attempt } from './attempt.ts';
import { Checker, Violation } from './checker.ts';
import { Clients } from './clients.ts';
import { type FaultName, Faults } from './faults.ts';
import { Network } from './network.ts';
import { ObjectHistories } from './object-history.ts';
import { isMember, nextChange, nextReplacement } from './operators.ts';
import { type Counts, type Disk, electionTicks, type Outside, PowerLoss, SimulatedPeer } from './peer.ts';
import { Trace } from './trace.ts';

export interface SimulationOptions {
  seed: number;
  ticks: number;
  /** Voters at the start, 1 to 9; two more peers wait to be added. Default: 3 to 5, by the seed. */
  peers?: number;
  /** One of the voters, who only votes and holds the log. */
  witness?: PeerId;
  /** Faults that do not happen. */
  off?: readonly FaultName[];
  /** No fault happens before this tick. */
  calmTicks?: number;
  /** Disks lose what they confirmed. No protocol survives that: it shows that the checker would notice a broken one. */
  diskLies?: boolean;
  /** A peer whose log was corrupted comes back under its old name, as if it had never promised anything: that must be noticed too. */
  forgets?: boolean;
  /** Each peer must know so many random earlier revisions at the end, as they were. */
  historyMoments?: number;
  /** Keep the latest lines of what happened. */
  keepsLines?: boolean;
}

export interface SimulationResult {
  hash: string;
  /** What was violated; undefined: nothing. */
  failure: Error | undefined;
  /** The tick at which it was noticed. */
  tick: number;
  counts: Counts;
  /** How often the witness was the leader. */
  witnessLed: number;
  /** How many earlier revisions were compared. */
  moments: number;
  lines: readonly string[];
}

/** A healed cluster must have caught up within this many calm ticks. */
const healTicksMax = 60 * electionTicks;

export const noCounts: Counts = {
  writes: 0,
  reads: 0,
  retries: 0,
  snapshots: 0,
  brokenSnapshots: 0,
  crashes: 0,
  powerLosses: 0,
  disksLost: 0,
  rots: 0,
  clockStops: 0,
  oneWayCuts: 0,
  memberChanges: 0,
  jointChanges: 0,
  transfers: 0,
  compactions: 0,
  leaderships: 0,
};

class Simulation {
  readonly #options: SimulationOptions;
  readonly #faults: Faults;
  readonly #checker = new Checker();
  readonly #trace: Trace;
  readonly #counts = { ...noCounts };
  readonly #network: Network;
  readonly #clients: Clients;
  readonly #peers: SimulatedPeer[];
  /** Peers whose disk is lost. */
  readonly #lost = new Set<PeerId>();
  /** Peers whose log was corrupted, with those that come into their place. */
  readonly #replacements = new Map<PeerId, PeerId>();
  /** Copies of disks as they were some time ago. */
  readonly #oldDisks = new Map<PeerId, Disk>();
  readonly #objectHistories: ObjectHistories | undefined;
  /** Peers that start in this tick. */
  readonly #starting: SimulatedPeer[] = [];
  #moments = 0;
  #witnessLed = 0;
  #tick = 0;
  #calm = false;
  #lastLeader: { id: PeerId; term: number } | undefined;

  constructor(options: SimulationOptions) {
    const { seed, peers, off, keepsLines = false } = options;
    this.#options = options;
    const faults = new Faults(seed, off);
    this.#faults = faults;
    this.#objectHistories = options.historyMoments ? new ObjectHistories() : undefined;
    this.#trace = new Trace(keepsLines);
    this.#network = new Network(faults);
    const responses = faults.stream('answers');
    this.#clients = new Clients({
      random: faults.stream('clients'),
      loses: () => !this.#calm && faults.lostAnswer.happens(),
      doubles: () => !this.#calm && faults.secondRequest.happens(),
      delayTicks: () => (this.#calm ? 1 : 1 + responses.int(faults.delayTicksMax)),
      counts: this.#counts,
    });
    const size = peers ?? 3 + faults.stream('plan').int(3);
    const ids = Array.from({ length: size + 2 }, (_, n) => `p${n + 1}`);
    const voters = ids.slice(0, size);
    const data = encodeMembership({ voters, votersOutgoing: [], learners: [] });
    const founded: LogState = {
      ...emptyState(),
      hardState: { term: 1, vote: undefined, commit: 1 },
      entries: [{ index: 1, term: 1, kind: 'membership', data }],
    };
    this.#peers = ids.map((id) => this.#newPeer(id, SimulatedPeer.disk(voters.includes(id) ? founded : emptyState())));
  }

  #newPeer(id: PeerId, disk: Disk): SimulatedPeer {
    const { seed, witness, diskLies = false } = this.#options;
    const outside: Outside = {
      random: seededRandom(seed * 31 + id.charCodeAt(1) + 256 * id.length),
      checker: this.#checker,
      trace: this.#trace,
      counts: this.#counts,
      send: (message, image) => this.#network.post(message, image, this.#tick),
      diskTicks: this.#faults.diskTicks,
      diskLies,
      objectHistories: this.#objectHistories,
      breaksSnapshots: !this.#faults.isOff('brokenSnapshots'),
      isWitness: id === witness,
    };
    const peer = new SimulatedPeer(id, disk, outside);
    peer.clockRate = this.#faults.clockRate(id);
    return peer;
  }

  async run(): Promise<SimulationResult> {
    let failure: Error | undefined;
    try {
      for (const peer of this.#peers) await peer.start();
      await this.#stepUntil(() => this.#tick >= this.#options.ticks);
      await this.#heal();
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error));
    }
    const { lines, hash } = this.#trace;
    this.#counts.oneWayCuts = this.#network.oneWayCuts;
    const seen = { counts: this.#counts, witnessLed: this.#witnessLed, moments: this.#moments };
    return { hash, failure, tick: this.#tick, ...seen, lines };
  }

  /** Steps until `isOver`. Only some of them have to wait for something. */
  async #stepUntil(isOver: () => boolean, accepting = true): Promise<void> {
    while (!isOver()) {
      const unfinished = this.#step(accepting);
      if (unfinished) await unfinished;
    }
  }

  #step(accepting: boolean): Promise<void> | undefined {
    this.#tick++;
    if (!this.#calm && this.#tick > (this.#options.calmTicks ?? 0)) this.#inject();
    return this.#starting.length > 0 ? this.#startAndGoOn(accepting) : this.#goOn(accepting);
  }

  async #startAndGoOn(accepting: boolean): Promise<void> {
    for (const peer of this.#starting.splice(0)) await peer.start();
    await this.#goOn(accepting);
  }

  #goOn(accepting: boolean): Promise<void> | undefined {
    this.#serve(accepting);
    this.#deliver();
    this.#operate();
    this.#replace();
    return this.#tickPeers(0);
  }

  #tickPeers(from: number): Promise<void> | undefined {
    for (let at = from; at < this.#peers.length; at++) {
      const peer = this.#peers[at]!;
      if (peer.pausedTicks > 0) peer.pausedTicks--;
      else if (peer.core) {
        try {
          const unfinished = peer.tick(this.#calm);
          if (unfinished) return this.#tickRest(peer, unfinished, at + 1);
        } catch (error) {
          this.#powerLost(peer, error);
        }
      }
    }
    this.#noteLeader();
    return undefined;
  }

  async #tickRest(peer: SimulatedPeer, unfinished: Promise<void>, from: number): Promise<void> {
    try {
      await unfinished;
    } catch (error) {
      this.#powerLost(peer, error);
    }
    await this.#tickPeers(from);
  }

  #noteLeader(): void {
    const leader = this.#leader;
    if (!leader) return;
    const { id } = leader;
    const { term } = leader.core!;
    if (id === this.#lastLeader?.id && term === this.#lastLeader.term) return;
    this.#counts.leaderships++;
    if (id === this.#options.witness) this.#witnessLed++;
    this.#report(`${id} leads term ${term}`);
    this.#lastLeader = { id, term };
  }

  get #leader(): SimulatedPeer | undefined {
    let latest: SimulatedPeer | undefined;
    for (const peer of this.#peers) if (peer.leads && (!latest || peer.core!.term > latest.core!.term)) latest = peer;
    return latest;
  }

  #report(text: string): void {
    this.#trace.report(this.#tick, text);
  }

  #powerLost(peer: SimulatedPeer, error: unknown): void {
    if (!(error instanceof PowerLoss)) throw error;
    this.#report(`${peer.id} loses its power in the middle of its work`);
    peer.crash();
  }

  /** The others see that their connections broke; some see nothing, as after a power loss. */
  #disconnect(peer: SimulatedPeer): void {
    for (const { core } of this.#peers) if (this.#faults.stream('disconnects').int(3) > 0) core?.disconnected(peer.id);
  }

  #inject(): void {
    const faults = this.#faults;
    if (faults.disconnect.happens()) {
      this.#disconnect(this.#peers[faults.stream('disconnects').int(this.#peers.length)]!);
    }
    const all = faults.crashOfAll.happens();
    for (const peer of this.#peers) {
      if (peer.core && (faults.crash.happens() || all)) {
        this.#report(`${peer.id} crashes`);
        peer.crash();
        this.#disconnect(peer);
      } else if (!peer.core && !this.#lost.has(peer.id) && !this.#starting.includes(peer) && faults.restart.happens()) {
        if (this.#mayLose(peer) && faults.rot.happens()) this.#rot(peer);
        else {
          this.#report(`${peer.id} starts again`);
          this.#starting.push(peer);
        }
      }
      if (peer.core && peer.stepsToPowerLoss === 0 && faults.powerLoss.happens()) {
        peer.stepsToPowerLoss = 1 + faults.stream('powerLosses').int(12);
      }
      if (faults.pause.happens() || (peer.leads && faults.pause.happens())) {
        peer.pausedTicks = faults.stream('pauses').int(8 * electionTicks);
        this.#report(`${peer.id} stands still for ${peer.pausedTicks} ticks`);
      }
      if (peer.core && peer.pausedTicks === 0 && faults.clockJump.happens()) {
        const ticks = faults.stream('clocks').int(3 * electionTicks);
        const back = faults.stream('clocks').int(2) === 0;
        this.#report(`the clock of ${peer.id} jumps ${back ? 'back' : 'forward'} by ${ticks} ticks`);
        if (back) {
          this.#counts.clockStops++;
          peer.clockStopsTicks = ticks;
        } else peer.jump(ticks);
      }
      if (faults.oldCopy.happens()) this.#oldDisks.set(peer.id, peer.disk);
    }
    if (faults.partition.happens()) {
      const ids = this.#peers.map(({ id }) => id);
      const cut = this.#network.cutSome(ids, this.#leader?.id);
      this.#report(`cut ${cut}`);
    }
    if (this.#network.isCut && faults.healing.happens()) {
      this.#report('all cuts heal');
      this.#network.heal();
    }
    if (this.#counts.disksLost === 0 && faults.diskLoss.happens()) this.#loseDisk();
  }

  // As long as each group of voters that may be in force keeps a majority.
  #mayLose(peer: SimulatedPeer): boolean {
    const isGone = (id: PeerId) => id === peer.id || this.#lost.has(id);
    const keepsMajority = (group: readonly PeerId[]) =>
      !group.includes(peer.id) || group.filter(isGone).length * 2 < group.length;
    const survives = ({ voters, votersOutgoing }: Membership) => keepsMajority(voters) && keepsMajority(votersOutgoing);
    return (
      this.#peers.every(
        ({ core, membershipsOnDisk }) => (!core || survives(core.membership)) && membershipsOnDisk.every(survives),
      ) && this.#network.memberships.every(survives)
    );
  }

  // The disk is unreadable: the node returns as a new peer that replaces the old one.
  #rot(peer: SimulatedPeer): void {
    this.#counts.rots++;
    const { forgets = false } = this.#options;
    const id = forgets ? peer.id : `${peer.id}r`;
    this.#report(`${peer.id} finds rot and comes back as ${id}`);
    const next = this.#newPeer(id, SimulatedPeer.disk(emptyState()));
    if (forgets) this.#peers[this.#peers.indexOf(peer)] = next;
    else {
      this.#lost.add(peer.id);
      this.#checker.retire(peer.id);
      this.#replacements.set(peer.id, id);
      this.#peers.push(next);
    }
    this.#starting.push(next);
  }

  // The node returns as a new peer: with an empty disk, or with an old copy of the lost one.
  #loseDisk(): void {
    const random = this.#faults.stream('disksLost');
    const peer = this.#peers[random.int(this.#peers.length)]!;
    if (this.#lost.has(peer.id) || this.#starting.includes(peer) || !this.#mayLose(peer)) return;
    this.#counts.disksLost++;
    this.#lost.add(peer.id);
    this.#checker.retire(peer.id);
    if (peer.core) peer.crash();
    const old = random.int(2) === 0 ? this.#oldDisks.get(peer.id) : undefined;
    this.#report(`${peer.id} loses its disk and comes back as ${peer.id}b with ${old ? 'an old' : 'an empty'} one`);
    const next = this.#newPeer(`${peer.id}b`, old ?? SimulatedPeer.disk(emptyState()));
    this.#peers.push(next);
    this.#starting.push(next);
  }

  #serve(accepting: boolean): void {
    this.#clients.tick(this.#peers, accepting);
  }

  #deliver(): void {
    for (const packet of this.#network.due(this.#tick)) {
      const { message, image } = packet;
      this.#trace.add(message.type, this.#tick, message.term);
      if (this.#trace.keepsLines) this.#report(`${message.from} > ${message.to} ${message.type} of term ${message.term}`);
      const peer = this.#peerOf(message.to);
      if (peer.pausedTicks > 0) this.#network.again({ ...packet, dueTick: this.#tick + peer.pausedTicks });
      else {
        try {
          peer.receive(message, image);
        } catch (error) {
          this.#powerLost(peer, error);
        }
      }
    }
  }

  #peerOf(id: PeerId): SimulatedPeer {
    return this.#peers.find((peer) => peer.id === id)!;
  }

  /** Those that lead, or believe so, and do not stand still. */
  get #leading(): RaftCore[] {
    const leading: RaftCore[] = [];
    for (const { core, leads, pausedTicks } of this.#peers) if (core && leads && pausedTicks === 0) leading.push(core);
    return leading;
  }

  #operate(): void {
    if (this.#calm) return;
    const faults = this.#faults;
    for (const core of this.#leading) {
      if (faults.memberChange.happens()) attempt(() => this.#changeMembers(core));
      if (faults.transfer.happens()) attempt(() => this.#transfer(core));
    }
  }

  #changeMembers(core: RaftCore): void {
    const change = nextChange(core.membership, this.#peers, this.#lost, this.#faults.stream('memberChanges'));
    if (!change || !core.proposeMembership(change)) return;
    this.#counts.memberChanges++;
    this.#report(`${core.id} begins ${JSON.stringify(change)}`);
  }

  #transfer(core: RaftCore): void {
    const { voters } = core.membership;
    const to = voters[this.#faults.stream('transfers').int(voters.length)]!;
    core.transferLeadership(to);
    this.#counts.transfers++;
    this.#report(`${core.id} hands over to ${to}`);
  }

  /** What the leader does by itself, also when all is well again. */
  #replace(): void {
    if (this.#replacements.size === 0) return;
    for (const core of this.#leading) {
      for (const former of this.#replacements.keys()) {
        if (isMember(core.membership, former)) attempt(() => this.#replaceBy(core, former, this.#insteadOf(former)));
      }
    }
  }

  #replaceBy(core: RaftCore, former: PeerId, next: PeerId): void {
    const change = nextReplacement(core.membership, [former, next], this.#lost, this.#faults.stream('replacements'));
    if (change) core.proposeMembership(change);
  }

  /** The one that came last: rot may meet a newcomer too. */
  #insteadOf(former: PeerId): PeerId {
    const next = this.#replacements.get(former);
    return next === undefined ? former : this.#insteadOf(next);
  }

  /** Everything works again: a leader must appear, all its members catch up, and all clients get their responses. */
  async #heal(): Promise<void> {
    this.#calm = this.#network.calm = true;
    this.#network.heal();
    for (const peer of this.#peers) {
      peer.pausedTicks = peer.stepsToPowerLoss = peer.clockStopsTicks = 0;
      if (!peer.core && !this.#lost.has(peer.id)) await peer.start();
    }
    this.#report('everything is healed');
    const end = this.#tick + healTicksMax;
    await this.#stepUntil(() => this.#tick >= end - healTicksMax / 3);
    const goal = this.#checker.committedLength;
    await this.#stepUntil(() => this.#tick >= end);
    if (!this.#leader) throw new Violation('no leader after everything is healed');
    if (this.#checker.committedLength <= goal) throw new Violation('nothing is committed though everything is healed');
    await this.#stepUntil(() => this.#clients.idle || this.#tick >= end + healTicksMax, false);
    if (!this.#clients.idle) throw new Violation('a client gets no answer though everything is healed');
    // What was in flight arrives.
    const arrived = this.#tick + 2 * electionTicks;
    await this.#stepUntil(() => this.#tick >= arrived, false);
    this.#clients.check();
    const { membership } = this.#leader.core!;
    this.#compareStates(membership);
    const { historyMoments = 0, seed } = this.#options;
    const members = [...allMembers(membership)].filter((id) => !this.#lost.has(id));
    if (this.#objectHistories) this.#moments = await this.#objectHistories.check(members, seededRandom(seed), historyMoments);
  }

  #compareStates(membership: Membership): void {
    const members = allMembers(membership);
    for (const former of this.#replacements.keys()) {
      if (members.has(former)) throw new Violation(`${former}, whose log was corrupted, is still a member`);
    }
    const present = this.#peers.filter(({ id }) => members.has(id) && !this.#lost.has(id));
    for (const peer of present) {
      if (peer.appliedIndex < this.#checker.committedLength) {
        throw new Violation(
          `${peer.id} stays at ${peer.appliedIndex} of ${this.#checker.committedLength} though everything is healed`,
        );
      }
      this.#checker.state(-1, peer.stateHash!);
    }
  }
}

/** Runs one seed to its end, or to the first violation. */
export function simulate(options: SimulationOptions): Promise<SimulationResult> {
  return new Simulation(options).run();
}
