/** Freezes mounted volumes together. A helper process holds each freeze, and thaws when this process dies or hangs. */
import { constants, getPriority, setPriority } from 'node:os';
import { directRunner, type Runner } from '../../host/linux/file-systems/copy-on-write.ts';
import { poll } from '../../lib/async/poll.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { devicesOf } from './devices.ts';
import { CaptureError } from './errors.ts';
import { ImageFile } from './image-file.ts';
import { isPaused, pauseMarkerOf } from './pause-marker.ts';
import { program, ScriptProcess } from './script-process.ts';

export interface MountedVolume {
  file: string;
  device: string;
}

const heartbeatMs = 1_000;
/** A freeze in which nothing is read for this long gets no more heartbeats, as when another volume of the pod hangs. */
const stallMs = 20_000;
/** The guard pauses a volume whose lock an attempt holds, and then resumes it. After this time, the attempt fails. */
const pausedMsMax = 10_000;
/** Nine times the share of the CPU. More would starve the agent while untracked data is compared. */
const niceSteps = 10;

/** Ends the freeze of a killed helper. Does nothing for a volume that is not frozen. */
export async function thawAbandoned(runner: Runner, file: string): Promise<void> {
  if (isPaused(file)) return;
  for (const device of devicesOf(file))
    await runner.run('perl', [program, 'thaw', file, `/dev/${device}`, pauseMarkerOf(file)], { timeoutMs: 10 * 60_000 });
}

function trySetPriority(pid: number, priority: number): void {
  try {
    setPriority(pid, priority);
  } catch {
    // The process has exited, or this one lacks CAP_SYS_NICE. The priority only shortens the freeze.
  }
}

/** For one freeze. */
export class Freezer implements AsyncDisposable {
  readonly #helpers = new Map<string, ScriptProcess>();
  readonly #heartbeat = setInterval(() => this.#beat(), heartbeatMs);
  /** The last progress since the freeze began. */
  #progress: { bytesRead: number; atMs: number } | undefined;

  /** Excludes mounts, resizes and other freezes. */
  async lock(volumes: readonly MountedVolume[]): Promise<void> {
    const noneIsPaused = () => !volumes.some(({ file }) => isPaused(file));
    if (!(await poll({ clock: systemClock, intervalMs: 100, timeoutMs: pausedMsMax }, noneIsPaused)))
      throw new CaptureError('Disturbed', 'its writes are paused, because the disk is nearly full');

    for (const { file, device } of volumes) {
      const helper = new ScriptProcess('freeze', file, `/dev/${device}`, pauseMarkerOf(file));
      this.#helpers.set(file, helper);
      await helper.reply();
    }
  }

  /** Flushes the page cache while writes go on, so that the freeze has little to flush. */
  sync(): Promise<void> {
    return this.#call('sync');
  }

  /** Returns how long writes were paused, in milliseconds. CaptureError unless all volumes stayed frozen during `work`. */
  async during(work: () => Promise<void> | void): Promise<number> {
    // Other captures compete for the CPU.
    const usual = getPriority();
    const pids = [process.pid, ...this.#helpers.values().flatMap(({ pid }) => (pid ? [pid] : []))];
    for (const pid of pids) trySetPriority(pid, Math.max(constants.priority.PRIORITY_HIGHEST, usual - niceSteps));
    using _ = { [Symbol.dispose]: () => trySetPriority(process.pid, usual) };

    const startMs = performance.now();
    this.#progress = { bytesRead: ImageFile.bytesRead, atMs: startMs };
    await this.#call('freeze');
    await work();
    await this.#call('thaw');
    return this.#helpers.size > 0 ? Math.round(performance.now() - startMs) : 0;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#heartbeat);
    const ends = [...this.#helpers].map(async ([file, helper]) => {
      await helper[Symbol.asyncDispose]();
      if (helper.wasKilled) await thawAbandoned(directRunner, file);
    });
    await Promise.all(ends);
  }

  #beat(): void {
    const now = { bytesRead: ImageFile.bytesRead, atMs: performance.now() };
    if (this.#progress && now.bytesRead > this.#progress.bytesRead) this.#progress = now;
    if (!this.#progress || now.atMs - this.#progress.atMs < stallMs) this.#send('');
  }

  #send(line: string): void {
    for (const helper of this.#helpers.values()) helper.send(line);
  }

  async #call(command: string): Promise<void> {
    this.#send(command);
    await Promise.all([...this.#helpers.values()].map((helper) => helper.reply()));
  }
}
