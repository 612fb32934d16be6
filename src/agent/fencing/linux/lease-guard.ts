/**
 * The agent's side of lease-guard.pl: registers the pods that must not run without the node's lease. That process covers an
 * absent agent: containers outlive the agent, and other nodes would start such a pod a second time.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Executor } from '../../../host/executor.ts';
import { readOptional } from '../../../host/linux/durable-file.ts';
import { linuxFiles } from '../../../host/linux/index.ts';
import { perlProgram } from '../../../host/linux/perl/programs.ts';
import { callNumbers } from '../../../host/linux/perl/system-call-table.ts';
import { DetachedProcess, versionOf } from '../../../host/linux/processes/detached-process.ts';
import { makeProcessRealTime } from '../../../host/linux/processes/real-time.ts';
import { errorCode } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';

export interface LeaseGuardOptions {
  leaseSocket: string;
  awayFile: string;
  /** See AgentOptions. */
  aloneFile: string | undefined;
  /** How long pods keep running after the lease is lost. */
  stopAfterMs: number;
  dataDir: string;
  executor: Executor;
  logger: Logger;
}

/** The marker that the guard appends to a pod's file. */
const stopped = 'stopped';
const program = perlProgram('lease-guard.pl');

export class LeaseGuard {
  readonly #options: LeaseGuardOptions;
  readonly #dir: string;
  readonly #process: DetachedProcess;
  /** Whether the guard has top scheduling priority, or is not allowed to. */
  #isPrioritized = false;

  constructor(options: LeaseGuardOptions) {
    this.#options = options;
    this.#dir = join(options.dataDir, 'leased');
    this.#process = new DetachedProcess({ executor: options.executor, file: join(options.dataDir, 'lease-guard.json') });
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
  }

  /** Ensures that the guard process is running. */
  async keep(): Promise<void> {
    const { leaseSocket, awayFile, aloneFile = '', stopAfterMs } = this.#options;
    const args = [program, leaseSocket, awayFile, this.#dir, String(stopAfterMs / 1000), aloneFile, ...callNumbers('umount2')];
    if (await this.#process.keep('perl', args, versionOf(program))) this.#isPrioritized = false;
    if (!this.#isPrioritized) await this.#prioritize();
  }

  /** Other nodes start pods just after the lease expires here, so the guard must not wait for CPU on a busy host. */
  async #prioritize(): Promise<void> {
    const pid = await this.#process.pid();
    if (pid === undefined) return;
    this.#isPrioritized = true;
    await makeProcessRealTime(pid).catch((error: unknown) => {
      // The next check retries.
      if (errorCode(error) === 'Early') this.#isPrioritized = false;
      else this.#options.logger.debug({ error }, 'failed to raise the scheduling priority of the lease guard');
    });
  }

  /**
   * Must be called before any of the pod's processes run. `cgroup` is the pod's cgroup directory. When the guard fences the pod, it
   * unmounts everything in `mountDirs`.
   */
  guard(podUid: string, cgroup: string, mountDirs: readonly string[] = []): void {
    if (mountDirs.length > 0) linuxFiles.replace(join(this.#dir, `${podUid}.mounts`), mountDirs.join('\0'));
    writeFileSync(join(this.#dir, podUid), `${cgroup}\n`, { mode: 0o600 });
  }

  /** Lets the pod run without the node's lease while these volumes have replica leases. */
  setLeasedFiles(podUid: string, files: readonly string[]): void {
    const path = join(this.#dir, `${podUid}.leases`);
    if (files.length === 0) linuxFiles.remove(path);
    else linuxFiles.replace(path, files.join(' '));
  }

  leasedFilesOf(podUid: string): string[] {
    return linuxFiles.read(join(this.#dir, `${podUid}.leases`))?.match(/\S+/g) ?? [];
  }

  /** Call when the API has confirmed, under the node's current lease, that the pod still belongs here. */
  confirm(podUid: string): void {
    rmSync(join(this.#dir, `${podUid}.spared`), { force: true });
  }

  /** Whether the guard has killed any of the pod's processes since `guard`. */
  async hasStopped(podUid: string): Promise<boolean> {
    return (await readOptional(join(this.#dir, podUid)))?.endsWith(`\n${stopped}\n`) === true;
  }

  /** Call once the pod has fully stopped, or may run without the lease. */
  release(podUid: string): void {
    for (const suffix of ['', '.leases', '.mounts', '.spared']) rmSync(join(this.#dir, podUid + suffix), { force: true });
  }
}
