/**
 * The agent's side of lease-guard.pl: which pods must not go on without the machine's lease. That process is there for the case that no
 * agent is: containers outlive the agent, and the others would start such a pod a second time.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readOptional } from '../../host/linux/durable-file.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { letRunFirst } from '../../lib/real-time.ts';
import { LastingProcess, versionOf } from './lasting-process.ts';
import type { Executor } from './types.ts';

export interface LeaseGuardOptions {
  leaseSocket: string;
  awayFile: string;
  /** See AgentOptions. */
  aloneFile: string | undefined;
  /** How long what runs goes on after the loss. */
  stopAfterMs: number;
  dataDir: string;
  executor: Executor;
  logger: Logger;
}

/** What the process adds to a pod's file. */
const stopped = 'stopped';
const program = fileURLToPath(new URL('./lease-guard.pl', import.meta.url));

export class LeaseGuard {
  readonly #options: LeaseGuardOptions;
  readonly #folder: string;
  readonly #process: LastingProcess;
  /** Whether it runs before everything else, or may not. */
  #isFavoured = false;

  constructor(options: LeaseGuardOptions) {
    this.#options = options;
    this.#folder = join(options.dataDir, 'leased');
    this.#process = new LastingProcess({ executor: options.executor, file: join(options.dataDir, 'lease-guard.json') });
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
  }

  /** Starts the process, or makes sure that it runs. */
  async keep(): Promise<void> {
    const { leaseSocket, awayFile, aloneFile = '', stopAfterMs } = this.#options;
    const args = [program, leaseSocket, awayFile, this.#folder, String(stopAfterMs / 1000), aloneFile];
    if (await this.#process.keep('perl', args, versionOf(program))) this.#isFavoured = false;
    if (!this.#isFavoured) await this.#favour();
  }

  /** The others start pods a moment after the lease has ended here, and on a busy computer this process would wait for the processor. */
  async #favour(): Promise<void> {
    const pid = await this.#process.pid();
    if (pid === undefined) return;
    this.#isFavoured = true;
    await letRunFirst(pid).catch((error: unknown) => {
      // The next look tries again.
      if (errorCode(error) === 'Early') this.#isFavoured = false;
      else this.#options.logger.debug({ error }, 'failed to raise the scheduling priority of the lease guard');
    });
  }

  /** Must be called before anything of the pod runs. `cgroup`: the folder in which the kernel shows its processes. */
  guard(podUid: string, cgroup: string): void {
    writeFileSync(join(this.#folder, podUid), `${cgroup}\n`, { mode: 0o600 });
  }

  /** Whether that process has ended something of the pod since `guard`. */
  async hasStopped(podUid: string): Promise<boolean> {
    return (await readOptional(join(this.#folder, podUid)))?.endsWith(`\n${stopped}\n`) === true;
  }

  /** Nothing of the pod runs any more, or it may run without the lease. */
  release(podUid: string): void {
    rmSync(join(this.#folder, podUid), { force: true });
  }
}
