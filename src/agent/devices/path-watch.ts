/**
 * Watches paths through events on their directories. Directories may be missing: /dev/serial exists only while a serial device is
 * plugged in.
 */
import { type FSWatcher, watch } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Clock, Timer } from '../../lib/clock.ts';

/** Delay from an event to the scan. The watch pauses meanwhile: old kernels report every /dev/null write as a /dev event. */
const restMs = 200;
/** Fallback for hosts without free inotify watches, and for changes that raise no directory event. */
const lookMs = 30_000;

export class PathWatch {
  readonly #paths: readonly string[];
  readonly #clock: Clock;
  readonly #look: () => Promise<void>;
  #watchers: FSWatcher[] = [];
  #timer: Timer | undefined;
  #looking: Promise<void> | undefined;
  #stopped = false;

  /** `look` is called after every change, and sometimes without one. It must not reject. */
  constructor(paths: readonly string[], clock: Clock, look: () => Promise<void>) {
    this.#paths = paths;
    this.#clock = clock;
    this.#look = look;
  }

  /** Resolves after the first scan. */
  start(): Promise<void> {
    this.#looking = this.#round();
    return this.#looking;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#rest();
    await this.#looking;
  }

  /** Watches before scanning, so that no change is missed in between. */
  async #round(): Promise<void> {
    const folders = new Set((await Promise.all(this.#paths.map(foldersOf))).flat());
    if (this.#stopped) return;
    for (const folder of folders) this.#watch(folder);
    if (!this.#timer) this.#after(lookMs);
    await this.#look();
  }

  #watch(folder: string): void {
    try {
      const watcher = watch(folder, () => this.#soon());
      this.#watchers.push(watcher.on('error', () => this.#soon()));
    } catch {
      // Without a watch, the next poll sees the changes.
    }
  }

  #soon(): void {
    if (this.#stopped || this.#watchers.length === 0) return;
    this.#rest();
    this.#after(restMs);
  }

  #after(ms: number): void {
    this.#timer = this.#clock.setTimer(ms, () => {
      this.#rest();
      this.#looking = this.#looking?.then(() => this.#round());
    });
  }

  #rest(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const watcher of this.#watchers.splice(0)) watcher.close();
  }
}

/** The directories to watch: the nearest existing parent, that of a symlink's target, and the path if it is a directory. */
async function foldersOf(path: string): Promise<string[]> {
  const target = await realpath(path).catch(() => undefined);
  return Promise.all([around(path), ...(target ? [around(target), around(join(target, 'any'))] : [])]);
}

async function around(path: string): Promise<string> {
  const folder = dirname(path);
  const found = await stat(folder).catch(() => undefined);
  return folder === '/' || found?.isDirectory() ? folder : around(folder);
}
