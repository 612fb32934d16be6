/**
 * Reports at once when a monitor has written a container's exit file. Falls back to polling if the directory cannot be watched.
 * Workers also poll, so missed events are harmless.
 */
import { type FSWatcher, watch } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { RepeatingTask } from '../../../../lib/async/repeating-task.ts';
import { type Clock, systemClock, type Timer } from '../../../../lib/time/clock.ts';

const pollIntervalMs = 500;
/** How often a failed watch is retried and reported. */
const retryMs = 600_000;

export class ExitWatch {
  readonly #clock: Clock;
  readonly #listeners = new Map<string, () => void>();
  #watcher: FSWatcher | undefined;
  #poller: RepeatingTask | undefined;
  #retry: Timer | undefined;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  /** `onError`: the watch has failed, so exits are noticed up to half a second late. */
  start(exitDir: string, onError: (error: unknown) => void): void {
    const lost = (error: unknown) => {
      this.#watcher?.close();
      this.#watcher = undefined;
      onError(error);
      this.#poll(exitDir, onError);
      this.#retry = this.#clock.setTimer(retryMs, () => this.start(exitDir, onError));
    };
    try {
      this.#watcher = watch(exitDir, (_event, name) => {
        if (name) this.#listeners.get(name)?.();
      });
      this.#watcher.on('error', lost);
      void this.#poller?.stop();
      this.#poller = undefined;
    } catch (error) {
      lost(error);
    }
  }

  /** One listener for each container id. */
  on(id: string, listener: () => void): void {
    this.#listeners.set(id, listener);
  }

  /** Forwards an exit that the runtime itself has reported. */
  report(id: string): void {
    this.#listeners.get(id)?.();
  }

  off(id: string): void {
    this.#listeners.delete(id);
  }

  stop(): void {
    this.#retry?.cancel();
    void this.#poller?.stop();
    this.#watcher?.close();
    this.#poller = undefined;
    this.#watcher = undefined;
  }

  #poll(exitDir: string, onError: (error: unknown) => void): void {
    if (this.#poller) return;
    let known = new Set<string>();
    const run = async () => {
      const names = new Set(await readdir(exitDir));
      for (const name of names) if (!known.has(name)) this.#listeners.get(name)?.();
      known = names;
    };
    this.#poller = new RepeatingTask({ health: undefined, clock: this.#clock, intervalMs: pollIntervalMs, run, onError });
    this.#poller.start();
  }
}
