/** Measures the host's spare CPU, and decides whether it is enough for one more test suite. */
import { readFileSync } from 'node:fs';

export interface FreeCpus {
  /** Idle time. Both fields are in CPUs: 0.5 is half of one. */
  idle: number;
  /** Time used only by low-priority (niced) processes. */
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

  /** Starts a new sample. */
  begin(): void {
    this.#since = this.#counts();
  }

  /** The spare CPU of the current sample once it has lasted `forMs`; then starts a new one. */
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
    // Summed over all CPUs: user, nice, system, idle, iowait.
    const [, , yielded = 0, , idle = 0, waiting = 0] = (this.#read().split('\n')[0] ?? '').split(/\s+/).map(Number);
    return { idle: idle + waiting, yielded, atMs: this.#nowMs() };
  }
}

interface Work {
  yields?: true;
}

/** The idle share of a CPU that one more suite needs to start. */
const idleMin = 0.4;
/** Each suite may be a whole cluster, which takes memory. */
const suitesPerCpu = 3;

/**
 * Nodes use CPU as long as they run, so more suites than the CPUs can serve only make each costlier. The limit depends on the
 * host, so it is measured. `free` is undefined while sampling.
 */
export function canStartSuite(next: Work, running: readonly Work[], free: FreeCpus | undefined, cpus: number): boolean {
  const rivals = running.filter(({ yields }) => yields === next.yields).length;
  if (rivals === 0) return true;
  // One more than there are CPUs, since each suite waits now and then.
  if (next.yields && rivals === running.length) return rivals <= cpus;
  if (!free || running.length >= suitesPerCpu * cpus) return false;
  // Low-priority suites get a share even of busy CPUs.
  return free.idle + (next.yields ? 0 : free.yielded / 2) >= idleMin;
}
