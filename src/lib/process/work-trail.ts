/**
 * Keeps in a file what this thread is executing, so that it is known after the thread has died. It follows work across awaits, and
 * writes at each switch. That is slow, so a trail exists only after a crash: docs/adr/0131-crash-loops.md.
 */
import { AsyncLocalStorage, createHook } from 'node:async_hooks';
import { closeSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { tolerating } from '../errors.ts';
import type { Shape } from '../files/shape.ts';
import { parseDisposable } from '../files/stored-file.ts';
import type { Logger } from '../logging/logger.ts';
import type { Clock, Timer } from '../time/clock.ts';

/** A trail ends after this time. Crashes that are further apart are no loop. */
export const trailMs = 3_600_000;

interface Entry {
  line: string;
  /** Timers and listeners inherit the context of the task that has created them, and may outlive it. */
  isOver: boolean;
}

export class WorkTrail {
  readonly #path: string;
  readonly #logger: Logger;
  readonly #context = new AsyncLocalStorage<Entry>();
  readonly #hook = createHook({ before: () => this.#update(), after: () => this.#write('') });
  readonly #timer: Timer;
  #fd: number | undefined;
  #line = '';
  #isOpen = true;

  constructor(path: string, clock: Clock, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
    this.#timer = clock.setTimer(trailMs, () => this.close());
    this.#timer.unref?.();
    this.#hook.enable();
    // An unhandled rejection is reported after its callback has ended.
    process.on('uncaughtExceptionMonitor', this.#freeze);
  }

  /** Of nested tasks, the innermost counts. `describe` returns JSON, and is not called once the trail has ended. */
  run<T>(describe: () => unknown, task: () => T): T {
    if (!this.#isOpen) return task();

    const entry: Entry = { line: JSON.stringify(describe()), isOver: false };
    const end = () => {
      entry.isOver = true;
    };
    let result: T | undefined;
    try {
      this.#write(entry.line);
      result = this.#context.run(entry, task);
      return result;
    } finally {
      if (result instanceof Promise) result.then(end, end);
      else end();
      this.#update();
    }
  }

  close(): void {
    this.#write('');
    this.#stop();
  }

  readonly #freeze = (): void => {
    this.#update();
    this.#stop();
  };

  #stop(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#hook.disable();
    this.#timer.cancel();
    process.off('uncaughtExceptionMonitor', this.#freeze);
    if (this.#fd !== undefined) closeSync(this.#fd);
  }

  #update(): void {
    const entry = this.#context.getStore();
    this.#write(entry && !entry.isOver ? entry.line : '');
  }

  /** The page cache outlives the process, so nothing is synced. Only the first line counts. */
  #write(line: string): void {
    if (line === this.#line || !this.#isOpen) return;
    this.#line = line;
    try {
      this.#fd ??= openSync(this.#path, 'w', 0o600);
      writeSync(this.#fd, `${line}\n`, 0);
    } catch (error) {
      this.#stop();
      this.#logger.warn({ error }, 'failed to record the current work: the cause of another crash will be unknown');
    }
  }
}

/** What the thread was executing when it ended, if it had a trail. Removes the file. */
export function takeTrail<T>(path: string, shape: Shape): T | undefined {
  const text = tolerating(['ENOENT'], () => readFileSync(path, 'utf8'));
  rmSync(path, { force: true });
  return parseDisposable<T>(text?.split('\n', 1)[0], shape);
}
