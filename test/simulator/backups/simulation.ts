/** A year of backups to a target that fails. Episodes of faults alternate with quiet rounds, in which backups must recover. */
import assert from 'node:assert/strict';
import { dirname, extname } from 'node:path';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { claimRepository } from '../../../src/backup/repository.ts';
import { TargetError } from '../../../src/backup/target.ts';
import { WatchedTarget } from '../../../src/backup/targets/watched.ts';
import { errorCode, errorMessage } from '../../../src/lib/errors.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { Cluster, dayMs, leader, pods, type Task } from './cluster.ts';
import { Invariants } from './invariants.ts';
import { Disk, type Interceptor, MemoryTarget } from './target.ts';

export const faultNames = [
  'errors',
  'hangs',
  'kills',
  'races',
  'full',
  'damage',
  'unmounted',
  'key',
  'clock',
  'settings',
] as const;
export type Fault = (typeof faultNames)[number];

export interface SimulationOptions {
  seed: number;
  /** The interval of backups. */
  everyDays: number;
  faults?: readonly Fault[];
  log?: (line: string) => void;
}

const hourMs = 3_600_000;
const volumesMax = 5;

/** Rejects at the first violation. Returns how often each thing happened. */
export const simulate = (options: SimulationOptions): Promise<Record<string, number>> => new Simulation(options).run();

class Simulation {
  readonly #options: SimulationOptions;
  readonly #random: Random;
  readonly #disk = new Disk();
  readonly #cluster: Cluster;
  readonly #invariants: Invariants;
  readonly #counts: Record<string, number> = {};
  #faults = new Set<Fault>();
  #hasRepository = false;
  #damages = 0;
  /** Advances the clock while a call hangs. */
  #hang: Promise<void> | undefined;

  constructor(options: SimulationOptions) {
    this.#options = options;
    this.#random = seededRandom(options.seed);
    this.#cluster = new Cluster(this.#random);
    this.#invariants = new Invariants(this.#cluster, this.#disk);
  }

  async run(): Promise<Record<string, number>> {
    await this.#round();
    const { faults = faultNames } = this.#options;
    for (let number = 0; number < faults.length || this.#cluster.clock.monotonicMs() < 365 * dayMs; number++) {
      const others = Array.from({ length: this.#random.int(4) }, () => this.#pick(faults));
      await this.#episode(new Set([faults[number % faults.length]!, ...others]));
      await this.#recover();
    }
    await this.#expireAll();
    return { ...this.#counts, ...this.#invariants.counts };
  }

  async #episode(faults: Set<Fault>): Promise<void> {
    const [random, cluster] = [this.#random, this.#cluster];
    this.#faults = faults;
    for (const fault of faults) this.#note(fault);

    if (faults.has('key')) cluster.keys.push(await newRecoveryKey());
    if (faults.has('full')) this.#disk.blocksMax = this.#disk.blocks + random.int(12) - 4;
    if (faults.has('settings')) this.#changeSettings();
    if (faults.has('clock')) {
      const errorMs = this.#pick([-400, -9, -0.1, 0.1, 9, 400]) * dayMs + random.int(hourMs);
      for (const node of [leader, ...pods]) if (random.int(2) === 0) cluster.clockErrorsMs.set(node, errorMs);
      cluster.clocksDiffer = random.int(4) === 0 || undefined;
      this.#invariants.hadWrongClock = true;
    }

    for (let rounds = 1 + random.int(6); rounds > 0; rounds--) {
      if (faults.has('damage')) await this.#damage();
      await this.#round();
    }
    await this.#invariants.verify();
    await this.#invariants.checkChoice();
  }

  async #recover(): Promise<void> {
    const hadDamage = this.#faults.has('damage');
    this.#note('recoveries');
    this.#faults = new Set();
    this.#disk.blocksMax = Number.POSITIVE_INFINITY;
    this.#cluster.clockErrorsMs.clear();
    this.#cluster.clocksDiffer = undefined;

    // A resumed backup checks only the sizes of its earlier uploads, so their damage shows after it.
    if (hadDamage) {
      await this.#round();
      await this.#followAdvice();
    }
    await this.#round();
    await this.#invariants.checkRecovered();
    if (this.#random.int(4) > 0) this.#answerAlert();
  }

  #answerAlert(): void {
    const holds = this.#cluster.holds();
    for (const { reason, file } of holds) this.#note(`holds (${reason})`, file);
    if (holds.length > 0) this.#cluster.resume();
  }

  /** `kontiki backup verify` tells the user to delete damaged image files. */
  async #followAdvice(): Promise<void> {
    const faults = (await this.#invariants.verify()).flatMap((point) => point.faults);
    for (const { part, reason, file } of faults) if (part === 'image' && reason === 'Damaged') this.#disk.files.delete(file!);
    await this.#invariants.afterDamage();
  }

  /** A lower retention must free a full target, once no alert stops the pruning. */
  async #expireAll(): Promise<void> {
    this.#cluster.retention = { keep: 12 };
    for (let round = 0; round < 8; round++) {
      this.#answerAlert();
      await this.#round();
    }

    this.#cluster.retention = { keep: 1 };
    this.#disk.blocksMax = this.#disk.blocks;
    this.#faults = new Set(['full']);
    await this.#round();

    this.#faults = new Set();
    await this.#round();
    await this.#invariants.checkRecovered();
    this.#counts.finalFiles = this.#disk.files.size;
  }

  #changeSettings(): void {
    const [random, cluster] = [this.#random, this.#cluster];
    cluster.retention = { keep: 1 + random.int(4), keepWeekly: random.int(3), keepMonthly: random.int(3) };
    if (cluster.volumes.length < volumesMax && random.int(4) === 0) cluster.addVolume(this.#pick(pods));
    this.#options.log?.(JSON.stringify(cluster.retention));
  }

  /** Hits each type of file in turn. New files matter most, so half of the damage hits them. */
  async #damage(): Promise<void> {
    const { files, unreadable } = this.#disk;
    const byType = Map.groupBy(files.keys(), (each) => extname(each).replace(/-.*/, ''));
    const ofType = byType.get([...byType.keys()].sort()[this.#damages++ % byType.size]!)!;
    const path = this.#pick(ofType.slice(this.#pick([0, -3])));
    const file = Buffer.from(files.get(path)!);
    const at = Math.floor(this.#random.float() * file.length);
    const kind = this.#pick(['lost file', 'lost file', 'lost directory', 'flipped bit', 'truncation', 'bad sector'] as const);
    this.#note(kind, path);

    if (kind === 'flipped bit') file[at]! ^= 1;
    if (kind === 'bad sector') unreadable.add(file);
    files.set(path, kind === 'truncation' ? file.subarray(0, at) : file);
    if (kind.startsWith('lost')) files.delete(path);
    if (kind === 'lost directory')
      for (const other of files.keys()) if (other.startsWith(`${dirname(path)}/`)) files.delete(other);

    await this.#invariants.afterDamage();
  }

  async #round(): Promise<void> {
    const cluster = this.#cluster;
    cluster.clock.stall(this.#options.everyDays * dayMs);
    cluster.verifies = this.#random.int(7) === 0;
    cluster.write();

    for (const task of cluster.tasks()) await this.#runTask(task, this.#faultsOf(task));
    await this.#invariants.afterTasks();
  }

  async #runTask(task: Task, intercept?: Interceptor): Promise<void> {
    const { clock } = this.#cluster;
    clock.stall(2_000);
    this.#note('tasks', task.name);

    const isUnmounted = this.#faults.has('unmounted') && this.#random.int(2) === 0;
    const disk = isUnmounted ? new Disk() : this.#disk;
    const target = new WatchedTarget(new MemoryTarget(disk, intercept), '/nas', clock);
    try {
      await claimRepository(target, { to: '/nas', isExpected: this.#hasRepository, newId: 'nas' });
      this.#hasRepository = true;
      await task.run(target);
    } catch (error) {
      // Pruning may wait until a damaged backup has expired.
      const isBlocked = task.name.startsWith('prune') && errorCode(error) === 'Damaged';
      const isInjected = this.#faults.size > 0 && ['Server', 'Full', 'NoRepository'].includes(errorCode(error) ?? '');
      if (!isBlocked && !isInjected) throw error;
      this.#note('failed tasks', errorMessage(error));
    }

    await this.#hang;
    assert.ok(!isUnmounted || disk.files.size === 0, 'a backup went into the empty mount point');
  }

  /** Changes are far rarer than reads, so each is more likely to meet a fault. */
  #faultsOf(task: Task): Interceptor {
    const random = seededRandom(this.#random.int(2 ** 30));
    const others = this.#cluster.tasks().filter(({ node }) => node !== task.node);
    let isKilled = false;

    return async (call, path) => {
      const isChange = call !== 'read' && call !== 'list';
      const meets = (fault: Fault) => this.#faults.has(fault) && random.int(isChange ? 25 : 250) === 0;

      isKilled ||= meets('kills');
      if (isKilled || meets('errors')) throw new TargetError('Server', `${isKilled ? 'killed at' : 'error in'} ${call} ${path}`);
      if (meets('hangs')) {
        this.#hang = this.#cluster.clock.advance(hourMs);
        await this.#hang;
        throw new Error(`${task.name} still waits for ${path} after an hour`);
      }
      if (meets('races')) await this.#runTask(others[random.int(others.length)]!);
      if (call === 'write' || call === 'remove') this.#options.log?.(`    ${call} ${path}`);
    };
  }

  #note(what: string, details = ''): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
    this.#options.log?.(`${new Date(this.#cluster.clock.wallMs()).toISOString()} ${what} ${details}`);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.int(items.length)]!;
  }
}
