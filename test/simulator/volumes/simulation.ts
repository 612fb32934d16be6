/**
 * Simulates nodes with replicas of one volume while clients write. Nodes crash, freeze, are partitioned from each other and from
 * the record, and have slow, full and failing disks. Each run also draws some `disasters`. No node is fenced on failover, so the
 * protocol alone protects the data. A seed reproduces its run.
 *
 * Until a disk or the record is rolled back, whoever begins to write must find each acknowledged write, and nothing that the writer before did not
 * see. After an accepted loss it must find what a disk may hold after a power failure. Replicas that are called equal must be, and none may be
 * called diverged. Whatever has happened, the volume must recover once the faults end, and each acknowledged write must then be in it or in an
 * orphan, unless a fault has destroyed it (test/support/volume-ledger.ts).
 */

import { abortable } from '../../../src/lib/async/deferred.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { delay } from '../../../src/lib/time/clock.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  isOnHold,
  type ReplicaRecord,
  type ReplicaRecordChange,
  replicaNodesOf,
} from '../../../src/machinery/volumes/replica-record.ts';
import { Follower } from '../../../src/storage/replication/follower.ts';
import { isUsable, type ReplicaState } from '../../../src/storage/replication/history.ts';
import type { FromReplica, ToReplica } from '../../../src/storage/replication/messages.ts';
import { changeRecord } from '../../../src/storage/replication/record-change.ts';
import { ResyncQueue } from '../../../src/storage/replication/resync-queue.ts';
import { isAbandoned, isAsRecorded, planStart, planUnlisted } from '../../../src/storage/replication/start-plan.ts';
import { Writer } from '../../../src/storage/replication/writer.ts';
import { Ledger } from '../../support/volume-ledger.ts';
import { EventClock } from './event-clock.ts';
import { NodeClock } from './node-clock.ts';
import { channelPair } from './simulated-channel.ts';
import { blockBytes, blocks, type DiskImage, regionBlocks, SimulatedDisk } from './simulated-disk.ts';

const names = ['a', 'b', 'c'];
const silentLogger = { debug() {}, info() {}, warn() {}, error() {} } as never;

const disasters = ['restoredRecord', 'restoredDisk', 'lostFile', 'rejoin', 'hungDisk', 'flippedBlock'] as const;
type Disaster = (typeof disasters)[number];
const reactions = ['corrections', 'conflicts', 'orphans', 'hangFailovers', 'differencesFound', 'unrecoverable'] as const;
const counted = ['writes', 'flushes', 'terms', 'joins', 'losses', 'leasesOfEndedTerms', ...disasters, ...reactions] as const;

/** Event counts, to detect a run that exercises nothing. */
export type Outcome = Record<(typeof counted)[number], number>;

/** The time for the volume to recover after the last fault has ended. */
const recoveryMs = 120_000;
const wholeVolume = { from: 0, bytes: Number.POSITIVE_INFINITY, bytesPerSecond: 1e6 };

interface Incarnation {
  follower: Follower;
  writer?: Writer;
  isStarting?: boolean;
  ended: AbortController;
}

export async function simulate(seed: number, seconds = 40): Promise<Outcome> {
  const simulation = new Simulation(seededRandom(seed));
  try {
    await simulation.run(seconds * 1_000);
  } catch (error) {
    throw new Error(`seed ${seed}: ${(error as Error).stack}`);
  }
  return simulation.outcome;
}

class Simulation {
  readonly outcome: Outcome = Object.fromEntries(counted.map((name) => [name, 0])) as Outcome;
  readonly #random: Random;
  readonly #clock: EventClock;
  readonly #clocks = new Map<string, NodeClock>();
  readonly #disks = new Map<string, SimulatedDisk>();
  readonly #incarnations = new Map<string, Incarnation>();
  /** Partitioned pairs; `cluster` is where the record is. */
  readonly #partitions = new Set<string>();
  /** The last acknowledged write of each block. */
  #acknowledged = new Uint32Array(blocks);
  /** What the writer had acknowledged when each write began. */
  readonly #acknowledgedAt: Uint32Array[] = [new Uint32Array(blocks)];
  /** What the last writer found. */
  #found = { term: 0, line: 1, numbers: new Uint32Array(blocks) as Uint32Array, upTo: 0 };
  readonly #ledger = new Ledger(blocks);
  readonly #orphans: Uint32Array[] = [];
  /** Earlier states to roll back to. */
  readonly #snapshots: { record: ReplicaRecord; disks: Map<string, DiskImage> }[] = [];
  /** `restored`: the record was rolled back. `blind`: a rollback that only a replica which is down may reveal. */
  #rollback: 'nothing' | 'restored' | 'blind' = 'nothing';
  /** Counts operator decisions about the replicas. */
  #decisions = 0;
  /** The last replica lease of each node. Its pods may run until then. */
  readonly #leases = new Map<string, { term: number; decisions: number; untilMs: number }>();
  /** The highest term in which pods could start. */
  #servedTerm = 0;
  #isHealing = false;
  /** No new fault begins before this time. */
  #calmUntilMs = 0;
  #isDone = false;
  #record: ReplicaRecord = initialReplicaRecord('a', 2);
  #failure: Error | undefined;

  constructor(random: Random) {
    this.#random = random;
    this.#clock = new EventClock();
    for (const name of names) this.#clocks.set(name, new NodeClock(this.#clock));
    for (const name of names) this.#disks.set(name, new SimulatedDisk(random, this.#clocks.get(name)!, name === 'a'));
    for (const name of names) this.#start(name);
    this.#apply({ type: 'place', node: 'b', at: 'then' });
  }

  async run(ms: number): Promise<void> {
    const endMs = this.#clock.monotonicMs() + ms;
    void this.#schedule();
    void this.#injectFaults();
    void this.#runLeader();
    void this.#injectDisasters(disasters.filter(() => this.#chance(0.3)));
    for (const name of names) void this.#runAgent(name);
    while (this.#clock.monotonicMs() < endMs && !this.#failure) await this.#clock.next();
    this.#isHealing = true;
    this.#recover().catch((error) => (this.#failure ??= error));
    while (!this.#isDone && !this.#failure) {
      if (this.#clock.monotonicMs() > endMs + recoveryMs) throw new Error(`no recovery: ${JSON.stringify(this.#record)}`);
      await this.#clock.next();
    }
    if (this.#failure) throw this.#failure;
    // Node.js retains a combined signal with listeners, and so the whole run, until it is aborted.
    for (const name of names) this.#crash(name);
  }

  /** Ends the run when all replicas are in sync and a scrub finds them equal, or when no usable one is left. */
  async #recover(): Promise<void> {
    for (;;) {
      await delay(this.#clock, 500);
      const record = this.#record;
      const { writer = '', current, behind, term } = record;
      const usable = names.filter((name) => isUsable(this.#disks.get(name)!.state));
      if (this.#incarnations.size < names.length || usable.some((name) => !replicaNodesOf(record).includes(name))) continue;
      if (!isOnHold(record) && !usable.some((name) => current.includes(name) || !behind[name]!.mixed)) {
        this.outcome.unrecoverable++;
        // The volume is reported as lost. An incomplete replica's data must still be there.
        return this.#finish(names);
      }
      const running = this.#incarnations.get(writer)?.writer;
      if (running?.record.term !== term || Object.keys(behind).length > 0 || current.length < 2) continue;
      const found = await running.scrub(wholeVolume).catch(() => undefined);
      if (!found || this.#record !== record) continue;
      if (Object.values(found.differing).some((bytes) => bytes > 0)) {
        if (this.outcome.flippedBlock === 0) throw new Error('in-sync replicas differ');
        this.outcome.differencesFound++;
        this.#decideAsOperator('choose', this.#pick(current));
        continue;
      }
      const [first, ...others] = current.map((name) => this.#disks.get(name)!);
      // Writes may be in flight.
      if (others.every((other) => other.hasSameBytes(first!))) return this.#finish([writer]);
    }
  }

  #finish(volume: readonly string[]): void {
    const lost = this.#ledger.lostFrom([...volume.map((name) => this.#disks.get(name)!.numbers), ...this.#orphans]);
    if (lost !== undefined) throw new Error(`write ${lost} was acknowledged, and is neither in the volume nor in an orphan`);
    this.#isDone = true;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.int(items.length)]!;
  }

  /** What is certain to be on the other usable disks, and in orphans. */
  #dataElsewhere(name: string): Uint32Array[] {
    const disks = [...this.#disks].filter(([other, { state }]) => other !== name && isUsable(state));
    return [...disks.map(([, disk]) => disk.storedNumbers), ...this.#orphans];
  }

  #takeDown(name: string, ms: number): void {
    if (!this.#incarnations.has(name)) return;
    this.#crash(name);
    void this.#pause(ms).then(() => this.#start(name));
  }

  async #injectDisasters(kinds: readonly Disaster[]): Promise<void> {
    while (kinds.length > 0) {
      this.#snapshots.push({
        record: this.#record,
        disks: new Map([...this.#disks].map(([name, disk]) => [name, disk.image()])),
      });
      await this.#pause(6_000);
      if (this.#isHealing) return;
      if (this.#clock.monotonicMs() < this.#calmUntilMs || this.#chance(0.5)) continue;
      const [kind, name] = [this.#pick(kinds), this.#pick(replicaNodesOf(this.#record))];
      const isAlone = !this.#record.current.some((other) => other !== name && isUsable(this.#disks.get(other)!.state));
      // Losing the only replica usually leaves nothing to test.
      if (isAlone && (kind === 'lostFile' || kind === 'restoredDisk') && this.#chance(0.9)) continue;
      this.outcome[kind]++;
      this.#injectDisaster(kind, name);
    }
  }

  #injectDisaster(kind: Disaster, name: string): void {
    const disk = this.#disks.get(name)!;
    switch (kind) {
      case 'restoredRecord': {
        for (const each of names) this.#takeDown(each, 8_000);
        const { record } = this.#pick(this.#snapshots);
        // `snapshot restore` marks the record. Restoring the control plane's disks from images does not.
        const isMarked = this.#chance(0.7);
        const isNamed = names.every((each) => !isUsable(this.#disks.get(each)!.state) || replicaNodesOf(record).includes(each));
        this.#rollback = isMarked && isNamed && this.#orphans.length === 0 && this.#rollback !== 'blind' ? 'restored' : 'blind';
        this.#record = (isMarked && changedReplicaRecord(record, { type: 'restore' })) || { ...record };
        return;
      }
      case 'restoredDisk':
        this.#takeDown(name, 3_000);
        // After a power failure of all nodes, the stale one may start first.
        if (this.#chance(0.5)) for (const each of names) this.#takeDown(each, 15_000);
        disk.restore(this.#pick(this.#snapshots).disks.get(name)!);
        this.#ledger.putBack(isUsable(disk.state) ? disk.numbers : new Uint32Array(blocks), this.#dataElsewhere(name));
        this.#rollback = 'blind';
        return;
      case 'lostFile':
        this.#takeDown(name, 6_000);
        disk.loseFile();
        this.#ledger.destroyed(this.#dataElsewhere(name));
        return;
      case 'rejoin':
        this.#takeDown(name, 15_000);
        if (this.#record.writer === name) this.#apply({ type: 'end', term: this.#record.term, equal: false });
        if (!isOnHold(this.#record)) this.#apply({ type: 'drop', node: name });
        return;
      case 'hungDisk':
        if (disk.hangsUntilMs > this.#clock.monotonicMs()) return;
        disk.hangsUntilMs = this.#clock.monotonicMs() + (this.#chance(0.5) ? 40_000 : this.#random.float() * 15_000);
        // Otherwise another fault nearly always ends the term before the writer gives up on its disk.
        if (name === this.#record.writer && this.#chance(0.5)) this.#calmUntilMs = disk.hangsUntilMs;
        return;
      case 'flippedBlock': {
        const written = [...disk.storedNumbers.entries()].filter(([, number]) => number > 0);
        if (written.length > 0) disk.flip(this.#pick(written)[0]);
      }
    }
  }

  #stateOf(name: string): ReplicaState | undefined {
    const { state } = this.#disks.get(name)!;
    return state.line === 0 ? undefined : state;
  }

  /** The replica states of the nodes that `asker` reaches. */
  #queryStates(asker: string, asked: readonly string[]): Map<string, ReplicaState | undefined> {
    const reached = asked.filter((name) => name === asker || (this.#isReachable(asker) && this.#isReachable(name)));
    return new Map(reached.map((name) => [name, this.#stateOf(name)]));
  }

  /** Sets a replica aside, or deletes it. Its process stops entirely. */
  #remove(name: string, { isKept }: { isKept: boolean }): void {
    const disk = this.#disks.get(name)!;
    this.#crash(name);
    if (isKept) this.outcome.orphans = this.#orphans.push(disk.numbers);
    disk.wipe();
    this.#start(name);
  }

  /** What a node's agent does besides starting terms. */
  async #runAgent(name: string): Promise<void> {
    for (;;) {
      await this.#pause(3_000, undefined, name);
      const incarnation = this.#incarnations.get(name);
      if (!incarnation || incarnation.writer || incarnation.isStarting || !this.#isReachable(name)) continue;
      const [record, own] = [this.#record, this.#stateOf(name)];
      if (record.writer === name) this.#apply({ type: 'end', term: record.term, equal: false });
      else if (record.current.includes(name) && !isAsRecorded(own, record)) this.#apply({ type: 'lose', node: name, at: 'then' });
      if (!own || replicaNodesOf(record).includes(name)) continue;
      const { step } = planUnlisted(own, record, this.#queryStates(name, record.current));
      if (step !== 'wait') this.#remove(name, { isKept: step === 'orphan' });
    }
  }

  #decideAsOperator(type: 'choose' | 'accept-loss', node: string): void {
    const next = changedReplicaRecord(this.#record, { type, node, at: 'then' });
    if (!next) return;
    this.#decisions++;
    this.#ledger.choose(this.#disks.get(node)!.storedNumbers);
    this.#decide(next);
  }

  #start(name: string): void {
    this.#disks.get(name)!.open();
    this.#incarnations.set(name, {
      follower: new Follower(this.#disks.get(name)!, this.#clocks.get(name)!, async () => this.#isReachable(name)),
      ended: new AbortController(),
    });
  }

  #crash(name: string): void {
    const incarnation = this.#incarnations.get(name);
    if (!incarnation) return;
    this.#incarnations.delete(name);
    incarnation.ended.abort(new Error('crashed'));
    this.#disks.get(name)!.crash();
    incarnation.writer?.stop();
  }

  #isPartitioned(one: string, other: string): boolean {
    return this.#partitions.size > 0 && this.#partitions.has([one, other].sort().join());
  }

  /** Whether the cluster can reach the node. */
  #isReachable(name: string): boolean {
    return this.#incarnations.has(name) && !this.#clocks.get(name)!.isFrozen && !this.#isPartitioned(name, 'cluster');
  }

  #chance(part: number): boolean {
    return this.#random.float() < part;
  }

  /** With `name`, sleeps on that node's clock, which may be frozen. */
  #pause(ms: number, signal?: AbortSignal, name?: string): Promise<void> {
    const clock = name === undefined ? this.#clock : this.#clocks.get(name)!;
    return delay(clock, this.#random.float() * ms, signal);
  }

  /** Injects and clears faults. */
  async #injectFaults(): Promise<void> {
    for (;;) {
      await this.#pause(5_000);
      if (this.#isHealing) return;
      if (this.#clock.monotonicMs() < this.#calmUntilMs) continue;
      const name = names[this.#random.int(names.length)]!;
      const other = [...names, 'cluster'].filter((each) => each !== name)[this.#random.int(names.length)]!;
      const pair = [name, other].sort().join();
      if (this.#chance(0.5)) {
        this.#partitions.add(pair);
        void this.#pause(8_000).then(() => this.#partitions.delete(pair));
      } else if (this.#chance(0.3)) {
        this.#clocks.get(name)!.freeze();
        void this.#pause(12_000).then(() => this.#clocks.get(name)!.thaw());
      } else if (this.#chance(0.2)) {
        const disk = this.#disks.get(name)!;
        disk.isFull = true;
        void this.#pause(4_000).then(() => {
          disk.isFull = false;
        });
      } else if (this.#chance(0.25)) {
        this.#disks.get(name)!.isFailing = true;
      } else this.#takeDown(name, 6_000);
    }
  }

  /** The leader's job: ends the terms of nodes that it considers dead, and assigns other nodes to the volume. */
  async #runLeader(): Promise<void> {
    let lostMs = 0;
    for (;;) {
      await delay(this.#clock, 200);
      const { writer, current, behind, term } = this.#record;
      // What agents do when the writer could not report its failure.
      if (writer && this.#isReachable(writer) && this.#incarnations.get(writer)?.writer?.hasFailed)
        this.#apply({ type: 'fail', term });
      if (writer && !this.#isReachable(writer)) lostMs += 200;
      else lostMs = 0;
      if (lostMs > 3_000) this.#apply({ type: 'end', term, equal: false });
      const { conflict, unverified } = this.#record;
      const isThere = (name: string) => this.#incarnations.has(name) && isUsable(this.#disks.get(name)!.state);
      // An operator who does not want to wait.
      if (conflict) {
        if (this.#chance(0.2)) this.#decideAsOperator('choose', this.#pick(Object.keys(conflict)));
      } else if (!current.some(isThere)) {
        if (this.#chance(0.1)) for (const node in behind) if (isThere(node)) this.#decideAsOperator('accept-loss', node);
      } else if (unverified && this.#chance(0.01)) this.#decideAsOperator('choose', current.find(isThere)!);
      if (isOnHold(this.#record) || !this.#chance(this.#isHealing && replicaNodesOf(this.#record).length < 2 ? 0.5 : 0.02))
        continue;
      const node = names[this.#random.int(names.length)]!;
      if (!current.includes(node) && !behind[node]) this.#apply({ type: 'place', node, at: 'then' });
      else if (current.length + Object.keys(behind).length > 2) this.#apply({ type: 'drop', node });
    }
  }

  #apply(change: ReplicaRecordChange): void {
    const next = changedReplicaRecord(this.#record, change);
    if (next) this.#decide(next);
  }

  #decide(next: ReplicaRecord): void {
    if (next.step !== this.#record.step + 1) throw new Error('a step was left out');
    if (next.current.length > this.#record.current.length) this.outcome.joins++;
    this.#record = next;
    // Other nodes notice later, if at all.
    for (const name of names) {
      void this.#pause(300, undefined, name).then(() => {
        if (!this.#isPartitioned(name, 'cluster')) this.#incarnations.get(name)?.writer?.follow(next);
      });
    }
  }

  /** A node's path to the record: each message may be delayed or lost. */
  async #change(name: string, change: ReplicaRecordChange, signal: AbortSignal): Promise<ReplicaRecord> {
    const arrives = async () => {
      await this.#pause(this.#chance(0.1) ? 3_000 : 20, signal, name);
      if (this.#isPartitioned(name, 'cluster')) throw new Error('lost');
    };
    return changeRecord(
      {
        read: async () => {
          await arrives();
          return this.#record;
        },
        replace: async (before, after) => {
          const request = this.#pause(this.#chance(0.1) ? 3_000 : 20).then(() => {
            if (this.#isPartitioned(name, 'cluster')) throw new Error('lost');
            if (this.#record !== before) return false;
            this.#decide(after);
            return true;
          });
          if (this.#chance(0.1)) {
            request.catch(() => undefined);
            throw new Error('no answer');
          }
          const isDone = await request;
          await arrives();
          return isDone;
        },
        pause: () => this.#pause(500, signal, name),
      },
      change,
    );
  }

  /** The agent may exit before it replies, while its last request is in flight. */
  async #changeThroughAgent(name: string, change: ReplicaRecordChange, signal: AbortSignal): Promise<ReplicaRecord> {
    const agent = new AbortController();
    const answer = this.#change(name, change, AbortSignal.any([signal, agent.signal]));
    if (!this.#chance(0.2)) return answer;
    answer.catch(() => undefined);
    await this.#pause(100, signal);
    agent.abort(new Error('the agent has ended'));
    throw agent.signal.reason;
  }

  /** Runs clients on a node that may write, as long as no other node does. */
  async #schedule(): Promise<void> {
    for (;;) {
      await this.#pause(200);
      const { writer, current } = this.#record;
      const name = writer ?? current[this.#random.int(current.length)]!;
      const incarnation = this.#incarnations.get(name);
      if (!incarnation || incarnation.writer || this.#clocks.get(name)!.isFrozen) continue;
      incarnation.isStarting = true;
      // A node's pending disk requests never complete after a crash.
      await abortable(this.#use(name, incarnation), incarnation.ended.signal).catch((error) => {
        if (!incarnation.ended.signal.aborted && errorCode(error) !== 'ENOSPC') this.#failure ??= error;
      });
      incarnation.isStarting = false;
    }
  }

  async #use(name: string, incarnation: Incarnation): Promise<void> {
    const { signal } = incarnation.ended;
    const record = await this.#begin(name, signal);
    if (!record) return;
    const disk = this.#disks.get(name)!;
    const decisions = this.#decisions;
    try {
      await incarnation.follower.takeOver(record);
    } catch (error) {
      if (errorCode(error) !== 'EIO') throw error;
      return this.#apply({ type: 'end', term: record.term, equal: false });
    }
    if (!isUsable(disk.state)) throw new Error(`${name} may write, and its replica is not complete`);
    this.outcome.terms++;
    this.#servedTerm = Math.max(this.#servedTerm, record.term);
    this.#checkLeases();
    // The term may be over by now; its writes are then never acknowledged.
    if (this.#record.term === record.term && decisions === this.#decisions) this.#check(name, record);
    const writer = new Writer({
      ...{
        nodeName: name,
        replica: disk,
        record,
        timeline: `${name}-${this.outcome.terms}`,
        clock: this.#clocks.get(name)!,
        logger: silentLogger,
        resyncs: new ResyncQueue(this.#clocks.get(name)!),
        markEveryMs: 2_000,
      },
      bootClock: this.#clocks.get(name)!,
      hasQuorum: () => this.#pause(this.#chance(0.1) ? 8_000 : 0, undefined, name).then(() => this.#isReachable(name)),
      onLease: (untilMs) => {
        this.#leases.set(name, { term: record.term, decisions, untilMs });
        if (untilMs > this.#clock.monotonicMs() && this.#record.writer !== name) this.outcome.leasesOfEndedTerms++;
        this.#checkLeases();
      },
      change: (change) => this.#changeThroughAgent(name, change, signal),
      connect: (node, stopped) => this.#connect(name, node, AbortSignal.any([signal, stopped])),
    });
    incarnation.writer = writer;
    void this.#write(name, writer, { signal, decisions })
      .catch(() => {
        if (writer.hasFailed && disk.hangsUntilMs > this.#clock.monotonicMs()) this.outcome.hangFailovers++;
      })
      // Others may change the replica only after that.
      .then(() => writer.settled())
      .finally(() => {
        writer.stop();
        if (incarnation.writer === writer) delete incarnation.writer;
      });
  }

  /** Reconciles the record with the disks. Returns the record in which this node's term has begun, if one has. */
  async #begin(name: string, signal: AbortSignal): Promise<ReplicaRecord | undefined> {
    const before = this.#record;
    await this.#pause(20, signal, name);
    const next = planStart(before, name, this.#queryStates(name, replicaNodesOf(before)), new Date(0).toISOString());
    await this.#pause(this.#chance(0.1) ? 3_000 : 20, signal, name);
    if (next.step === 'wait' || this.#record !== before || this.#isPartitioned(name, 'cluster')) return undefined;
    const { type } = next.change;
    if (this.#rollback === 'nothing' && (type === 'diverge' || type === 'reconcile'))
      throw new Error(`${type} without a restore`);
    if (type === 'diverge') this.outcome.conflicts++;
    if (next.change.type === 'reconcile' && next.change.newest !== name) this.outcome.corrections++;
    this.#apply(next.change);
    return next.step === 'begin' ? this.#record : undefined;
  }

  /** Only an operator or a rollback may let a node take over from a writer that still has its lease. */
  #checkLeases(): void {
    if (this.#rollback !== 'nothing') return;
    for (const [name, { term, decisions, untilMs }] of this.#leases) {
      if (term < this.#servedTerm && decisions === this.#decisions && untilMs > this.#clock.monotonicMs())
        this.#failure ??= new Error(`${name} has a lease for term ${term}, and term ${this.#servedTerm} is served`);
    }
  }

  #check(name: string, { current, equal, term, line }: ReplicaRecord): void {
    const disk = this.#disks.get(name)!;
    const { numbers } = disk;
    const missed = this.#rollback === 'blind' ? undefined : this.#ledger.missedOn(numbers);
    if (missed !== undefined) throw new Error(`term ${term} on ${name} lacks write ${missed}, which was acknowledged`);
    if (this.#rollback !== 'nothing') return;
    const last = this.#found;
    if (line !== last.line) {
      this.outcome.losses++;
      this.#acknowledged = this.#acknowledgedAt[Math.max(...numbers)]!.slice();
    }
    for (const [block, number] of numbers.entries()) {
      const where = `term ${term} on ${name}: block ${block} has write ${number}`;
      if (number < this.#acknowledged[block]!) throw new Error(`${where}, ${this.#acknowledged[block]} was acknowledged`);
      const isUnseenWrite = number !== last.numbers[block] && number <= last.upTo;
      if (isUnseenWrite && line === last.line)
        throw new Error(`${where}, the writer of term ${last.term} found ${last.numbers[block]}`);
    }
    this.#found = { term, line, numbers, upTo: this.#ledger.last };
    if (!equal) return;
    const others = current.filter((other) => isUsable(this.#disks.get(other)!.state));
    for (const other of others) if (!this.#disks.get(other)!.equals(disk)) throw new Error(`${other} differs from ${name}`);
  }

  /** Several clients, each with its own blocks. */
  async #write(name: string, writer: Writer, { signal, decisions }: { signal: AbortSignal; decisions: number }): Promise<void> {
    const paceMs = this.#pick([100, 500, 1_000, 3_000]);
    let isEnding = false;
    let acked = this.#acknowledged.slice();
    const client = async (from: number, to: number) => {
      const written = new Map<number, number>();
      let region = from;
      while (!isEnding) {
        signal.throwIfAborted();
        await this.#pause(paceMs, signal, name);
        // Most regions stay idle for a while.
        if (this.#chance(0.02)) region = from + regionBlocks * this.#random.int((to - from) / regionBlocks);
        const block = region + this.#random.int(regionBlocks);
        const number = this.#ledger.write(block, this.#disks.get(name)!.numberIn(block));
        this.#acknowledgedAt[number] = acked;
        const data = Buffer.alloc(blockBytes);
        data.writeUInt32LE(number);
        const failure = await writer.write(block * blockBytes, data).catch((error) => error);
        if (errorCode(failure) === 'ENOSPC') continue;
        if (failure) throw failure;
        written.set(block, number);
        this.outcome.writes++;
        if (!this.#chance(0.3)) continue;
        await writer.flush();
        signal.throwIfAborted();
        this.outcome.flushes++;
        acked = acked.slice();
        // An operator may have abandoned this node.
        const isGivenUp = this.#decisions !== decisions;
        for (const [each, last] of written) {
          acked[each] = last;
          this.#ledger.acknowledge(last, { isGivenUp, nowMs: this.#clock.monotonicMs() });
          // Another writer may have built on the write before this node received the reply.
          if (!isGivenUp) this.#acknowledged[each] = Math.max(last, this.#acknowledged[each]!);
        }
        written.clear();
      }
    };
    const size = blocks / 4;
    const clients = [0, 1, 2, 3].map((each) => client(each * size, (each + 1) * size));
    void this.#pause(20_000).then(() => {
      isEnding = true;
    });
    await Promise.all(clients);
    await writer.close();
    const { writer: next, equal, current, term } = this.#record;
    if (next || !equal || this.#rollback !== 'nothing' || this.outcome.lostFile > 0) return;
    const former = current.find((name) => this.#disks.get(name)!.regions.state.term < term);
    if (former) this.#failure ??= new Error(`${former} is called equal, and has not seen term ${term}`);
    const [first, ...others] = current.map((name) => this.#disks.get(name)!);
    for (const other of others) if (!other.equals(first!)) this.#failure ??= new Error(`${current} differ after a clean close`);
  }

  async #connect(from: string, to: string, signal: AbortSignal) {
    await this.#pause(20, signal, to);
    const own = this.#stateOf(to);
    const isIdle = this.#isReachable(to) && !this.#incarnations.get(to)!.writer && !this.#incarnations.get(to)!.isStarting;
    if (isIdle && own && isAbandoned(to, own, this.#record)) this.#remove(to, { isKept: true });
    const incarnation = this.#incarnations.get(to);
    // A node that is still writing has not learned that its term is over.
    if (!incarnation || incarnation.writer || this.#isPartitioned(from, to)) throw new Error(`${to} cannot be reached`);
    const isUp = () => !this.#isPartitioned(from, to);
    const [ours, theirs] = channelPair<ToReplica, FromReplica>(this.#clock, this.#random, isUp, [
      { signal, clock: this.#clocks.get(from)! },
      { signal: incarnation.ended.signal, clock: this.#clocks.get(to)! },
    ]);
    void incarnation.follower.follow(theirs).catch((error) => {
      if (!incarnation.ended.signal.aborted) this.#failure ??= error;
    });
    return ours;
  }
}
