/**
 * A host process that outlives the agent, tracked in a file. The next agent adopts it or, if it needs a different one, starts the
 * replacement first.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mutex } from '../../../lib/async/keyed-mutex.ts';
import * as shape from '../../../lib/files/shape.ts';
import { HostError } from '../../errors.ts';
import type { Executor } from '../../executor.ts';
import { readUnsynced, writeReplacing } from '../durable-file.ts';
import { sparedName } from './orphans.ts';
import { isAlive, type ProcessIdentity, processStart, signalProcess } from './process-identity.ts';

interface Running extends ProcessIdentity {
  /** Identifies the command and version that it was started with. */
  key: string;
  /** Its output after `ready`. */
  said: string;
  /** Set during a takeover. If this process exits, that one counts again. */
  predecessor?: Running | undefined;
}

const runningShape = shape.object({ pid: shape.integer, start: shape.string });

export interface DetachedProcessOptions {
  executor: Executor;
  file: string;
}

const versions = new Map<string, string>();

/** The version of a program bundled with the agent. Read once, since a new version comes with a new agent. */
export function versionOf(program: string): string {
  return versions.getOrInsertComputed(program, () => createHash('sha256').update(readFileSync(program)).digest('hex'));
}

const keyOf = (command: string, args: readonly string[], version: string) =>
  createHash('sha256')
    .update(JSON.stringify([command, args]))
    .update(version)
    .digest('hex');

export class DetachedProcess {
  readonly #options: DetachedProcessOptions;
  /** A process is recorded only once it is ready. An overlapping call would start a second one, or fail to end it. */
  readonly #exclusively = mutex();
  /** Undefined until the file was read; null: none runs. */
  #running: Running | null | undefined;

  constructor(options: DetachedProcessOptions) {
    this.#options = options;
  }

  /**
   * Ensures that this command, and no other of this name, is running. It must write a line to fd 3: `ready`, or an error. A
   * change of `version`, such as `versionOf` its program, replaces the process. `use` gets the output after `ready`, and finishes
   * before the old process is stopped. True if it was started. HostError 'CommandFailed' if it did not become ready.
   */
  keep(
    command: string,
    args: readonly string[],
    version: string,
    use: (said: string) => Promise<void> = async () => {},
  ): Promise<boolean> {
    return this.#exclusively(() => this.#keep(command, args, version, use));
  }

  async #keep(command: string, args: readonly string[], version: string, use: (said: string) => Promise<void>): Promise<boolean> {
    const before = await this.#known();
    const key = keyOf(command, args, version);
    if (before?.key === key && (await isAlive(before))) {
      await use(before.said);
      return false;
    }

    const started = await this.#start(command, args, key);
    try {
      // A full disk may refuse the record. The old process must end all the same.
      await this.#write(started);
      await use(started.said);
    } finally {
      if (before) await signalProcess(before, 'SIGTERM');
    }
    return true;
  }

  /**
   * Starts a replacement that can still fail after `ready`. The old process gets `signal` once `serving` resolves. Until then it
   * stays on record, so that it is not lost if the replacement exits.
   */
  takeOver(
    command: string,
    args: readonly string[],
    serving: (pid: number) => Promise<void>,
    signal: NodeJS.Signals,
  ): Promise<void> {
    return this.#exclusively(async () => {
      const predecessor = (await this.#known()) ?? undefined;
      const started = await this.#start(command, args, keyOf(command, args, ''));
      await this.#write({ ...started, predecessor });

      await serving(started.pid);
      if (predecessor) await signalProcess(predecessor, signal);
      await this.#write(started);
    });
  }

  async #start(command: string, args: readonly string[], key: string): Promise<Running> {
    const { pid, line } = await this.#options.executor.detach(command, [...args, sparedName], { syncPipe: true });
    const start = await processStart(pid);
    const [word, ...rest] = line.trim().split(' ');
    if (word !== 'ready' || start === undefined) {
      if (start !== undefined) await signalProcess({ pid, start }, 'SIGKILL');
      const why = word ? `: ${line.trim()}` : '';
      throw new HostError('CommandFailed', `${command} did not become ready${why}`, { command, args, pid });
    }
    return { pid, start, key, said: rest.join(' ') };
  }

  async isAlive(): Promise<boolean> {
    return (await this.pid()) !== undefined;
  }

  /** Undefined when it does not run. */
  async pid(): Promise<number | undefined> {
    const running = await this.#known();
    return running !== null && (await isAlive(running)) ? running.pid : undefined;
  }

  async signal(signal: NodeJS.Signals): Promise<void> {
    const running = await this.#known();
    if (running) await signalProcess(running, signal);
  }

  end(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    return this.#exclusively(async () => {
      const running = await this.#known();
      if (!running) return;
      await signalProcess(running, signal);
      await this.#write(null);
    });
  }

  async #known(): Promise<Running | null> {
    if (this.#running === undefined) {
      this.#running = (await readUnsynced<Running>(this.#options.file, runningShape)) ?? null;
    }
    const running = this.#running;
    return running?.predecessor && !(await isAlive(running)) ? running.predecessor : running;
  }

  async #write(running: Running | null): Promise<void> {
    this.#running = running;
    await writeReplacing(this.#options.file, running ? JSON.stringify(running) : '');
  }
}
