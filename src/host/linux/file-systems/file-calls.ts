/**
 * Runs calls on file systems that may hang (ADR 82). One process serves them in turn. A slow call keeps that process, and a new one
 * takes over. Other calls on the slow file system wait for that call, so each file system blocks at most one process.
 */
import { resolve } from 'node:path';
import { mutex } from '../../../lib/async/keyed-mutex.ts';
import { succeeds, waitAtMost } from '../../../lib/async/promises.ts';
import { errorCode, KontikiError } from '../../../lib/errors.ts';
import { type MountEntry, mountContaining } from '../../../lib/files/mount-table.ts';
import type { Clock, Timer } from '../../../lib/time/clock.ts';
import type { FileProcess, Request } from './file-process.ts';

/** How long a call may delay those on other file systems. */
const turnMs = 250;
/** After this, all calls on the file system fail, until it responds. Sleeping disks spin up sooner. */
export const responseMsMax = 20_000;
/** An unused process ends after this. */
const idleMs = 90_000;

export const isUnresponsive = (error: unknown): error is KontikiError => errorCode(error) === 'MountUnresponsive';

export interface FileCallsOptions {
  start(): Promise<FileProcess>;
  mounts(): MountEntry[];
  clock: Clock;
  /** Its timers do not keep this process alive. */
  background: Pick<Clock, 'setTimer'>;
}

interface SlowCall {
  path: string;
  /** Undefined on the root file system: the call may really wait for a mount that was just detached, so it blocks only its path. */
  mount: MountEntry | undefined;
  /** Resolves when the call ends; rejects at its deadline. */
  ended: Promise<void>;
  isOverdue: boolean;
}

/** Without a reply, the request was not sent. */
type Turn = { reply?: Promise<Buffer[]>; slow?: SlowCall };

export class FileCalls {
  readonly #options: FileCallsOptions;
  readonly #inTurn = mutex();
  readonly #slow = new Set<SlowCall>();
  #process: FileProcess | undefined;
  #idle: Timer | undefined;

  constructor(options: FileCallsOptions) {
    this.#options = options;
  }

  /** Rejects with 'MountUnresponsive'. The call may then still take effect later, unless `killIfLate` is set. */
  async run(path: string, request: Request, { killIfLate = false } = {}): Promise<Buffer[]> {
    for (;;) {
      const { reply, slow } = await this.#inTurn(() => this.#send(resolve(path), request, killIfLate));
      await slow?.ended;
      if (reply) return reply;
    }
  }

  /** The names of the mounts with an overdue call. */
  unresponsive(): string[] {
    return [...this.#slow].filter((slow) => slow.isOverdue && this.#isMounted(slow)).map(nameOf);
  }

  /** Whether a call on the file system of this real path is overdue. */
  isOverdue(path: string): boolean {
    return this.#slowAt(path)?.isOverdue ?? false;
  }

  async #send(path: string, request: Request, killIfLate: boolean): Promise<Turn> {
    const { start, clock, background } = this.#options;
    const earlier = this.#slowAt(path);
    if (earlier) return { slow: earlier };

    this.#idle?.cancel();
    const process = this.#process?.hasEnded === false ? this.#process : await start();
    this.#process = undefined;

    const reply = process.request(request);
    const settled = succeeds(reply).then(() => true);
    if (!(await waitAtMost(clock, turnMs, settled))) return { reply, slow: this.#setAside(path, process, settled, killIfLate) };

    this.#process = process;
    this.#idle = background.setTimer(idleMs, () => process.kill());
    return { reply };
  }

  #setAside(path: string, process: FileProcess, settled: Promise<unknown>, killIfLate: boolean): SlowCall {
    const { mounts, clock, background } = this.#options;
    const table = mounts();
    const device = mountContaining(table, path)?.device;
    const isOnRoot = device === mountContaining(table, '/')?.device;
    // The first is the one that users know; the others are bind mounts of it.
    const mount = isOnRoot ? undefined : table.find((entry) => entry.device === device);

    const ended = Promise.withResolvers<void>();
    const slow: SlowCall = { path, mount, ended: ended.promise, isOverdue: false };
    this.#slow.add(slow);

    // The call stays pending, because its response shows that the file system is back.
    const killOnceUnmounted = () => {
      if (killIfLate || !this.#isMounted(slow)) process.kill();
      else timer = background.setTimer(responseMsMax, killOnceUnmounted);
    };
    let timer = clock.setTimer(responseMsMax, () => {
      slow.isOverdue = true;
      killOnceUnmounted();
      ended.reject(new KontikiError('MountUnresponsive', `the file system at ${nameOf(slow)} is not responding`));
    });

    void settled.then(() => {
      timer.cancel();
      process.kill();
      this.#slow.delete(slow);
      ended.resolve();
    });
    return slow;
  }

  #slowAt(path: string): SlowCall | undefined {
    if (this.#slow.size === 0) return undefined;

    const device = mountContaining(this.#options.mounts(), path)?.device;
    return this.#slow.values().find((slow) => (slow.mount ? slow.mount.device === device : slow.path === path));
  }

  #isMounted({ mount }: SlowCall): boolean {
    return this.#options.mounts().some(({ device }) => device === mount?.device);
  }
}

const nameOf = ({ mount, path }: SlowCall): string => (mount ? `${mount.point} (${mount.type} ${mount.source})` : path);
