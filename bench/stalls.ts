/**
 * The longest stalls of a daemon's main thread. Polls its metrics every half second, and skips intervals in which the whole host
 * paused.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';

const periodMs = 500;

interface Span {
  fromMs: number;
  toMs: number;
}

interface Reading extends Span {
  /** Wall and CPU time in milliseconds. */
  clock: number;
  cpu: number;
}

export class Stalls {
  readonly #metrics: () => Promise<string>;
  readonly #witness: ChildProcess;
  readonly #stops: Span[] = [];
  #readings: Reading[] = [];
  #reading: Promise<void> = Promise.resolve();
  #readMs = now();
  readonly #end = new AbortController();

  constructor(metrics: () => Promise<string>) {
    this.#metrics = metrics;
    const file = new URL('host-pauses.ts', import.meta.url).pathname;
    this.#witness = spawn(process.execPath, [...process.execArgv, file], { stdio: ['pipe', 'pipe', 'inherit'] });
    createInterface({ input: this.#witness.stdout! }).on('line', (line) => {
      const [fromMs = 0, toMs = 0] = line.split(' ').map(Number);
      this.#stops.push({ fromMs, toMs });
    });
    void this.#poll();
  }

  /** The longest stalls since the last call, as text. */
  async longest(): Promise<string> {
    await this.#read();
    const all = this.#readings;
    this.#readings = [];
    const own = all.filter((one) => !this.#stops.some((stop) => stop.fromMs < one.toMs && stop.toMs > one.fromMs));
    const most = (kind: 'clock' | 'cpu') => Math.max(...own.map((one) => one[kind])).toFixed(0);
    const figures = own.length > 0 ? `${most('clock')} ms, in CPU time ${most('cpu')} ms` : 'not measured';
    const left = all.length - own.length;
    return left > 0 ? `${figures} (without ${left} of ${all.length} readings: the host stood still)` : figures;
  }

  close(): void {
    this.#end.abort();
    this.#witness.kill();
  }

  async #poll(): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      await wait(periodMs, undefined, { signal }).catch(() => undefined);
      if (!signal.aborted) await this.#read();
    }
  }

  /** Readings run one after another, because each one starts the next measuring period. */
  #read(): Promise<void> {
    this.#reading = this.#reading.then(async () => {
      const fromMs = this.#readMs;
      this.#readMs = now();
      const metrics = await this.#metrics();
      const read = (name: string) =>
        1000 * Number(new RegExp(`^kontiki_event_loop_stall_${name} (\\S+)$`, 'm').exec(metrics)?.[1]);
      this.#readings.push({ fromMs, toMs: now(), clock: read('seconds'), cpu: read('processor_seconds') });
    });
    return this.#reading;
  }
}

function now(): number {
  return performance.timeOrigin + performance.now();
}
