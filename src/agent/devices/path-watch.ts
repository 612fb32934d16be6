/**
 * Notices when something appears, disappears or changes at some paths, by events of their folders. Folders may be missing: /dev/serial exists
 * only while a serial device is plugged in.
 */
import { type FSWatcher, watch } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Clock, Timer } from '../../lib/clock.ts';

/**
 * The pause between an event and the look. Old kernels report every write to /dev/null as an event of /dev, so the watch also rests that long.
 */
const restMs = 200;
/** The pause between looks on a machine without free watches, and for changes that reach no folder. */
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

  /** Resolves after the first look. */
  start(): Promise<void> {
    this.#looking = this.#round();
    return this.#looking;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#rest();
    await this.#looking;
  }

  /** Watches first and looks then, so that nothing happens unseen in between. */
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
      // Without a watch, changes are seen at the next regular look.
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

/** Where changes of the path show: the folder around it, or the nearest one that exists; that of a link's target; the path if it is a folder. */
async function foldersOf(path: string): Promise<string[]> {
  const target = await realpath(path).catch(() => undefined);
  return Promise.all([around(path), ...(target ? [around(target), around(join(target, 'any'))] : [])]);
}

async function around(path: string): Promise<string> {
  const folder = dirname(path);
  const found = await stat(folder).catch(() => undefined);
  return folder === '/' || found?.isDirectory() ? folder : around(folder);
}
