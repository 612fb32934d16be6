/**
 * Machines with copies of one volume under simulated time: they crash, freeze, lose contact with each other and with the cluster's record, and
 * have slow, full and failing disks, while programs write. Nobody is stopped when another machine takes over, so the protocol alone keeps the data. A run is repeated by its seed.
 *
 * Each block of the volume holds the number of its last write. Whoever begins to write must find each write that was acknowledged, and nothing
 * that the writer before did not see. After an accepted loss it must find what a disk may hold after a power failure: all that was acknowledged
 * before its last write was begun. Copies that are called equal must be.
 */

import { Follower } from '../../../../src/agent/mirror/follower.ts';
import type { FromCopy, ToCopy } from '../../../../src/agent/mirror/messages.ts';
import { changeRecord } from '../../../../src/agent/mirror/record-change.ts';
import { Writer } from '../../../../src/agent/mirror/writer.ts';
import { delay } from '../../../../src/lib/clock.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { type Random, seededRandom } from '../../../../src/lib/random.ts';
import { type Copies, type CopiesChange, changedCopies, firstCopy } from '../../../../src/machinery/volumes/copies.ts';
import { EventClock } from './event-clock.ts';
import { MachineClock } from './machine-clock.ts';
import { channelPair } from './simulated-channel.ts';
import { blockBytes, blocks, regionBlocks, SimulatedDisk } from './simulated-disk.ts';

const names = ['a', 'b', 'c'];
const quiet = { debug() {}, info() {}, warn() {}, error() {} } as never;

export interface Outcome {
  writes: number;
  flushes: number;
  terms: number;
  joins: number;
  losses: number;
}

interface Life {
  follower: Follower;
  writer?: Writer;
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
  readonly outcome: Outcome = { writes: 0, flushes: 0, terms: 0, joins: 0, losses: 0 };
  readonly #random: Random;
  readonly #clock: EventClock;
  readonly #clocks = new Map<string, MachineClock>();
  readonly #disks = new Map<string, SimulatedDisk>();
  readonly #lives = new Map<string, Life>();
  /** Pairs without a connection; `cluster` is where the record is. */
  readonly #cuts = new Set<string>();
  /** The last write of each block that was acknowledged. */
  #promised = new Uint32Array(blocks);
  /** What its writer had promised when each write was begun. */
  readonly #promisedAt: Uint32Array[] = [new Uint32Array(blocks)];
  /** What the last writer found. */
  #found = { term: 0, line: 1, numbers: new Uint32Array(blocks) as Uint32Array, upTo: 0 };
  #number = 0;
  #record: Copies = firstCopy('a', 2);
  #failure: Error | undefined;

  constructor(random: Random) {
    this.#random = random;
    this.#clock = new EventClock();
    for (const name of names) this.#clocks.set(name, new MachineClock(this.#clock));
    for (const name of names) this.#disks.set(name, new SimulatedDisk(random, this.#clocks.get(name)!, name === 'a'));
    for (const name of names) this.#start(name);
    this.#apply({ type: 'place', machine: 'b', at: 'then' });
  }

  async run(ms: number): Promise<void> {
    const endMs = this.#clock.monotonicMs() + ms;
    void this.#schedule();
    void this.#disturb();
    void this.#lead();
    while (this.#clock.monotonicMs() < endMs && !this.#failure) await this.#clock.next();
    if (this.#failure) throw this.#failure;
  }

  #start(name: string): void {
    this.#disks.get(name)!.wake();
    this.#lives.set(name, {
      follower: new Follower(this.#disks.get(name)!, this.#clocks.get(name)!),
      ended: new AbortController(),
    });
  }

  #crash(name: string): void {
    const life = this.#lives.get(name);
    if (!life) return;
    this.#lives.delete(name);
    life.ended.abort(new Error('crashed'));
    this.#disks.get(name)!.crash();
    life.writer?.stop();
  }

  #isCut(one: string, other: string): boolean {
    return this.#cuts.has([one, other].sort().join());
  }

  /** Whether it is heard by the cluster. */
  #isHeard(name: string): boolean {
    return this.#lives.has(name) && !this.#clocks.get(name)!.isFrozen && !this.#isCut(name, 'cluster');
  }

  #chance(part: number): boolean {
    return this.#random.float() < part;
  }

  /** `name`: on this machine, if it is not frozen. */
  #pause(ms: number, signal?: AbortSignal, name?: string): Promise<void> {
    const clock = name === undefined ? this.#clock : this.#clocks.get(name)!;
    return delay(clock, this.#random.float() * ms, signal);
  }

  /** Faults come and go. */
  async #disturb(): Promise<void> {
    for (;;) {
      await this.#pause(5_000);
      const name = names[this.#random.int(names.length)]!;
      const other = [...names, 'cluster'].filter((each) => each !== name)[this.#random.int(names.length)]!;
      const pair = [name, other].sort().join();
      if (this.#chance(0.5)) {
        this.#cuts.add(pair);
        void this.#pause(8_000).then(() => this.#cuts.delete(pair));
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
      } else if (this.#lives.has(name)) {
        this.#crash(name);
        void this.#pause(6_000).then(() => this.#start(name));
      }
    }
  }

  /** What the leader does: ends the terms of machines that it takes for dead, and gives the volume other machines. */
  async #lead(): Promise<void> {
    let lostMs = 0;
    for (;;) {
      await delay(this.#clock, 200);
      const { writer, current, behind, term } = this.#record;
      // What agents do when the writer could not tell it.
      if (writer && this.#isHeard(writer) && this.#lives.get(writer)?.writer?.hasFailed) this.#apply({ type: 'fail', term });
      if (writer && !this.#isHeard(writer)) lostMs += 200;
      else lostMs = 0;
      if (lostMs > 3_000) this.#apply({ type: 'end', term, equal: false });
      // A person who does not want to wait.
      const isGone = !current.some((name) => this.#lives.has(name));
      if (isGone && this.#chance(0.1)) for (const machine in behind) this.#apply({ type: 'accept-loss', machine, at: 'then' });
      if (!this.#chance(0.02)) continue;
      const machine = names[this.#random.int(names.length)]!;
      if (!current.includes(machine) && !behind[machine]) this.#apply({ type: 'place', machine, at: 'then' });
      else if (current.length + Object.keys(behind).length > 2) this.#apply({ type: 'drop', machine });
    }
  }

  #apply(change: CopiesChange): void {
    const next = changedCopies(this.#record, change);
    if (next) this.#decide(next);
  }

  #decide(next: Copies): void {
    if (next.step !== this.#record.step + 1) throw new Error('a step was left out');
    if (next.current.length > this.#record.current.length) this.outcome.joins++;
    this.#record = next;
    // Others hear of it later, if at all.
    for (const name of names) {
      void this.#pause(300, undefined, name).then(() => {
        if (!this.#isCut(name, 'cluster')) this.#lives.get(name)?.writer?.follow(next);
      });
    }
  }

  /** A machine's way to the record: each message may be late or lost. */
  async #change(name: string, change: CopiesChange, signal: AbortSignal): Promise<Copies> {
    const arrives = async () => {
      await this.#pause(this.#chance(0.1) ? 3_000 : 20, signal, name);
      if (this.#isCut(name, 'cluster')) throw new Error('lost');
    };
    return changeRecord(
      {
        read: async () => {
          await arrives();
          return this.#record;
        },
        replace: async (before, after) => {
          const request = this.#pause(this.#chance(0.1) ? 3_000 : 20).then(() => {
            if (this.#isCut(name, 'cluster')) throw new Error('lost');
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

  /** The agent may end before it answers, while its last request is on its way. */
  async #ask(name: string, change: CopiesChange, signal: AbortSignal): Promise<Copies> {
    const agent = new AbortController();
    const answer = this.#change(name, change, AbortSignal.any([signal, agent.signal]));
    if (!this.#chance(0.2)) return answer;
    answer.catch(() => undefined);
    await this.#pause(100, signal);
    agent.abort(new Error('the agent has ended'));
    throw agent.signal.reason;
  }

  /** Has programs run where a machine may write, as long as nobody else does. */
  async #schedule(): Promise<void> {
    for (;;) {
      await this.#pause(200);
      const { writer, current } = this.#record;
      const name = writer ?? current[this.#random.int(current.length)]!;
      const life = this.#lives.get(name);
      if (!life || life.writer || this.#clocks.get(name)!.isFrozen) continue;
      await this.#use(name, life).catch((error) => {
        if (!life.ended.signal.aborted && errorCode(error) !== 'ENOSPC') this.#failure ??= error;
      });
    }
  }

  async #use(name: string, life: Life): Promise<void> {
    const { signal } = life.ended;
    const copies = await this.#change(name, { type: 'begin', machine: name, at: 'then' }, signal);
    if (copies.writer !== name) return;
    const disk = this.#disks.get(name)!;
    try {
      await life.follower.end(copies.term);
    } catch (error) {
      if (errorCode(error) !== 'EIO') throw error;
      return this.#apply({ type: 'end', term: copies.term, equal: false });
    }
    if (disk.regions.state.common === 0) throw new Error(`${name} may write, and has never had everything`);
    this.outcome.terms++;
    this.#check(name, copies);
    const writer = new Writer({
      ...{
        machine: name,
        copy: disk,
        copies,
        clock: this.#clocks.get(name)!,
        logger: quiet,
        bytesPerSecond: 1e6,
        markEveryMs: 2_000,
      },
      change: (change) => this.#ask(name, change, signal),
      connect: (machine, stopped) => this.#connect(name, machine, AbortSignal.any([signal, stopped])),
    });
    life.writer = writer;
    void this.#write(name, writer, signal)
      .catch(() => undefined)
      // Others may change the copy only then.
      .then(() => writer.settled())
      .finally(() => {
        if (life.writer === writer) delete life.writer;
      });
  }

  #check(name: string, { current, equal, term, line }: Copies): void {
    const disk = this.#disks.get(name)!;
    const { numbers } = disk;
    const last = this.#found;
    if (line !== last.line) {
      this.outcome.losses++;
      this.#promised = this.#promisedAt[Math.max(...numbers)]!.slice();
    }
    for (const [block, number] of numbers.entries()) {
      const where = `term ${term} on ${name}: block ${block} has write ${number}`;
      if (number < this.#promised[block]!) throw new Error(`${where}, ${this.#promised[block]} was acknowledged`);
      const isNews = number !== last.numbers[block] && number <= last.upTo;
      if (isNews && line === last.line) throw new Error(`${where}, the writer of term ${last.term} found ${last.numbers[block]}`);
    }
    this.#found = { term, line, numbers, upTo: this.#number };
    if (!equal) return;
    for (const other of current) if (!this.#disks.get(other)!.equals(disk)) throw new Error(`${other} differs from ${name}`);
  }

  /** Several programs, each with blocks of its own. */
  async #write(name: string, writer: Writer, signal: AbortSignal): Promise<void> {
    const { line } = writer.copies;
    let isEnding = false;
    let promised = this.#promised.slice();
    const program = async (from: number, to: number) => {
      const written = new Map<number, number>();
      let region = from;
      while (!isEnding) {
        signal.throwIfAborted();
        await this.#pause(100, signal, name);
        // Most regions rest for a while.
        if (this.#chance(0.02)) region = from + regionBlocks * this.#random.int((to - from) / regionBlocks);
        const block = region + this.#random.int(regionBlocks);
        const number = ++this.#number;
        this.#promisedAt[number] = promised;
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
        promised = promised.slice();
        // A person may have given this machine up.
        const isGivenUp = this.#record.line !== line;
        for (const [each, last] of written) {
          promised[each] = last;
          // Another writer may have gone on from it before this machine has heard the answer.
          if (!isGivenUp) this.#promised[each] = Math.max(last, this.#promised[each]!);
        }
        written.clear();
      }
    };
    const size = blocks / 4;
    const programs = [0, 1, 2, 3].map((each) => program(each * size, (each + 1) * size));
    void this.#pause(20_000).then(() => {
      isEnding = true;
    });
    await Promise.all(programs);
    await writer.close();
    const { writer: next, equal, current, term } = this.#record;
    if (next || !equal) return;
    const former = current.find((name) => this.#disks.get(name)!.regions.state.term < term);
    if (former) this.#failure ??= new Error(`${former} is called equal, and has not seen term ${term}`);
    const [first, ...others] = current.map((name) => this.#disks.get(name)!);
    for (const other of others) if (!other.equals(first!)) this.#failure ??= new Error(`${current} differ after a peaceful end`);
  }

  async #connect(from: string, to: string, signal: AbortSignal) {
    await this.#pause(20, signal, to);
    const life = this.#lives.get(to);
    // One that still writes itself has not heard that its term is over.
    if (!life || life.writer || this.#isCut(from, to)) throw new Error(`${to} cannot be reached`);
    const isUp = () => !this.#isCut(from, to);
    const [ours, theirs] = channelPair<ToCopy, FromCopy>(this.#clock, this.#random, isUp, [
      { signal, clock: this.#clocks.get(from)! },
      { signal: life.ended.signal, clock: this.#clocks.get(to)! },
    ]);
    void life.follower.follow(theirs).catch((error) => {
      if (!life.ended.signal.aborted) this.#failure ??= error;
    });
    return ours;
  }
}
