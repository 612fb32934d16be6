/** What the processors of this machine have left, as the kernel counts it, and whether that is enough for one more suite of tests. */
import { readFileSync } from 'node:fs';

export interface FreeCpus {
  /** That nobody wanted. Both are in whole processors: 0.5 is half of one. */
  idle: number;
  /** That only processes took which yield to all others. */
  yielded: number;
}

/** Each line of /proc/stat counts in hundredths of a second. */
const countsPerSecond = 100;

interface Counts {
  idle: number;
  yielded: number;
  atMs: number;
}

export class CpuWatch {
  readonly #read: () => string;
  readonly #nowMs: () => number;
  #since: Counts;

  constructor(read = () => readFileSync('/proc/stat', 'utf8'), nowMs = () => performance.now()) {
    this.#read = read;
    this.#nowMs = nowMs;
    this.#since = this.#counts();
  }

  /** Forgets what was free until now. */
  begin(): void {
    this.#since = this.#counts();
  }

  /** What was free since the beginning, once that is `forMs` ago; then it begins anew. */
  after(forMs: number): FreeCpus | undefined {
    const now = this.#counts();
    const seconds = (now.atMs - this.#since.atMs) / 1_000;
    if (seconds * 1_000 < forMs) return undefined;
    const before = this.#since;
    this.#since = now;
    const perSecond = (count: number) => count / countsPerSecond / seconds;
    return { idle: perSecond(now.idle - before.idle), yielded: perSecond(now.yielded - before.yielded) };
  }

  #counts(): Counts {
    // Of all processors: user, nice, system, idle, iowait.
    const [, , yielded = 0, , idle = 0, waiting = 0] = (this.#read().split('\n')[0] ?? '').split(/\s+/).map(Number);
    return { idle: idle + waiting, yielded, atMs: this.#nowMs() };
  }
}

interface Work {
  yields?: true;
}

/** The share of a processor that must have been idle for one more suite to start. */
const idleMin = 0.4;
/** Each suite may be a whole cluster, which takes memory. */
const suitesPerCpu = 3;

/**
 * Machines cost processor time as long as they live, so more suites at once than the processors can serve would only make all of them dearer.
 * How many that is depends on the computer, so it is measured. `free` is undefined while the watch goes on.
 */
export function hasRoom(next: Work, running: readonly Work[], free: FreeCpus | undefined, cpus: number): boolean {
  const rivals = running.filter(({ yields }) => yields === next.yields).length;
  if (rivals === 0) return true;
  // One more than there are processors, since each waits now and then.
  if (next.yields && rivals === running.length) return rivals <= cpus;
  if (!free || running.length >= suitesPerCpu * cpus) return false;
  // Those that yield get a share even of busy processors.
  return free.idle + (next.yields ? 0 : free.yielded / 2) >= idleMin;
}
