/** Writes to a database continuously through all faults, and records what was acknowledged. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';

export class Writer {
  readonly acknowledged: number[] = [];
  /** The longest time without an acknowledgement. */
  pauseMsMax = 0;
  /** When that pause ended (`performance.now()`). */
  pauseEndMs = 0;
  readonly #command: readonly string[];
  readonly #env: NodeJS.ProcessEnv;
  readonly #intervalMs: number;
  #next = 1;
  #lastMs = performance.now();
  #ended = false;
  #child: ChildProcess | undefined;
  #work: Promise<void> | undefined;

  /** `command`: reads SQL and prints results. `intervalMs`: from an acknowledgement to the next write. */
  constructor(command: readonly string[], env: NodeJS.ProcessEnv, intervalMs = 0) {
    this.#intervalMs = intervalMs;
    this.#command = command;
    this.#env = env;
  }

  start(): void {
    this.#work = this.#run();
  }

  /** Reconnects: the node through which it writes may be partitioned. */
  renew(): void {
    this.#child?.kill('SIGKILL');
  }

  async end(): Promise<void> {
    this.#ended = true;
    this.#child?.kill('SIGKILL');
    await this.#work;
  }

  async #run(): Promise<void> {
    while (!this.#ended) {
      const [program = '', ...args] = this.#command;
      const child = spawn(program, args, { env: this.#env, stdio: ['pipe', 'pipe', 'ignore'] });
      this.#child = child;
      child.stdin.on('error', () => undefined); // The session may end at any time.
      // A number with an unknown outcome is not reused.
      const write = () => child.stdin.write(`insert into log values (${this.#next++}) returning number;\n`);
      write();
      for await (const line of createInterface({ input: child.stdout })) {
        if (!/^\d+$/.test(line)) continue;
        this.acknowledged.push(Number(line));
        const nowMs = performance.now();
        if (nowMs - this.#lastMs > this.pauseMsMax) [this.pauseMsMax, this.pauseEndMs] = [nowMs - this.#lastMs, nowMs];
        this.#lastMs = nowMs;
        if (this.#intervalMs > 0) await delay(systemClock, this.#intervalMs);
        if (!this.#ended) write();
      }
      await delay(systemClock, 200);
    }
  }
}
