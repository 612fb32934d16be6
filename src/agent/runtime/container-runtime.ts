/**
 * Runs containers through the OCI command line under conmon, one monitor for each container. conmon holds the standard streams, writes the
 * log, and writes the exit code to a file, so everything survives the agent. The sequence is create (conmon runs the runtime's create and
 * reports the pid), start, wait for the exit file, delete.
 */

import { mkdir, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { HostError, OperationalError } from '../../host/errors.ts';
import { isSelinuxEnforcing } from '../../host/kernel-security.ts';
import { readOptional } from '../../host/linux/durable-file.ts';
import { unmountBelow } from '../../host/linux/file-systems/mounts.ts';
import { endProcesses } from '../../host/linux/processes/orphans.ts';
import { processStart, signalProcess } from '../../host/linux/processes/process-identity.ts';
import { errorMessage, ignoring } from '../../lib/errors.ts';
import * as shape from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import { removeScratch } from '../../lib/removal.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { RuntimeName } from '../../machinery/pods/runtime-names.ts';
import type { Cgroups } from '../cgroups/cgroups.ts';
import type { CgroupLimits } from '../cgroups/types.ts';
import { AgentError } from '../errors.ts';
import { createLog, rotateLog } from '../pod-facts/linux/log-rotation.ts';
import type { PodPaths } from '../pod-facts/record.ts';
import { cdiEdits } from './cdi/cdi-devices.ts';
import { CompiledFilters } from './compiled-filters.ts';
import type { ContainerEdits } from './container-edits.ts';
import { type CheckpointOptions, writeContainer } from './criu.ts';
import { crunVariables } from './crun.ts';
import { execIn } from './exec.ts';
import { denyHostConsole } from './host-console.ts';
import { type Home, InstalledRuntimes, type InstalledRuntimesOptions, lineOf } from './installed-runtimes.ts';
import { endMonitors, isMonitored, monitorArguments, parseSyncLine, pidFile, runtimeMessage } from './monitors.ts';
import { selinuxRefusal } from './selinux.ts';
import { limitResources } from './spec.ts';
import type {
  CreatedContainer,
  CreateOptions,
  ExecOutcome,
  ExecTarget,
  MonitorExit,
  PodRuntime,
  StartedContainer,
} from './types.ts';

export interface ContainerRuntimeOptions extends InstalledRuntimesOptions {
  cgroups: Cgroups;
  /** CDI spec directories. Default: the standard ones. */
  cdiDirs?: readonly string[] | undefined;
}

/** A process created by runc blocks until its FIFO is read, within this many seconds; one created by crun waits for input. */
const startCalls: Record<RuntimeName, [command: string, ...args: string[]]> = { runc: ['+take', '5'], crun: ['+give'] };

/** Files in a container's state directory: the last one that `create` writes, and the start FIFO, which `start` removes. */
const stateFiles: Record<RuntimeName, string> = { runc: 'state.json', crun: 'status' };
const startPipe = 'exec.fifo';

export class ContainerRuntime implements PodRuntime {
  readonly exitDir: string;
  readonly installed: InstalledRuntimes;
  readonly #options: ContainerRuntimeOptions;
  readonly #filters = new CompiledFilters();

  constructor(options: ContainerRuntimeOptions) {
    this.#options = options;
    this.installed = new InstalledRuntimes(options);
    this.exitDir = join(options.dataDir, 'exits');
  }

  cdiEdits(devices: readonly string[]): Promise<ContainerEdits[]> {
    return cdiEdits(devices, this.#options.cdiDirs);
  }

  refusal(pod: Pod): string | undefined {
    return isSelinuxEnforcing() ? selinuxRefusal(pod) : undefined;
  }

  async prepare(): Promise<void> {
    await mkdir(this.exitDir, { recursive: true, mode: 0o700 });
    await this.installed.prepare();
  }

  get handler(): RuntimeName {
    return this.#options.runtime;
  }

  get handlers(): RuntimeName[] {
    return this.installed.handlers;
  }

  commandFor(id: string, ...args: string[]): Promise<{ command: string; args: string[] }> {
    return this.installed.commandFor(id, ...args);
  }

  async create(options: CreateOptions): Promise<CreatedContainer> {
    const { id, podUid, handler, bundle, logFile, spec } = options;
    const { executor } = this.#options;
    await mkdir(bundle, { recursive: true, mode: 0o700 });
    await mkdir(dirname(logFile), { recursive: true, mode: 0o700 });
    createLog(logFile);
    const { command, env, rootPath } = await this.installed.forRoot(handler, spec.root.path, 'uidMappings' in spec.linux);
    const home = this.installed.home(handler);
    const isCrun = home === this.installed.home('crun');
    // Only crun stores compiled filters and accepts them.
    const seccomp = isCrun ? spec.linux.seccomp : undefined;
    const filter = seccomp && this.#filters.describe(seccomp);
    const described = {
      ...spec,
      root: { ...spec.root, path: rootPath },
      ...(filter && { linux: { ...spec.linux, seccomp: filter.seccomp } }),
      annotations: { ...spec.annotations, ...filter?.annotations },
    };
    await writeFile(join(bundle, 'config.json'), JSON.stringify(described), { mode: 0o600 });
    const monitored = monitorArguments(options, { command, root: home.root, exitDir: this.exitDir });
    const variables = { ...env, ...(isCrun && crunVariables(spec)) };
    const { line } = await executor.detach('conmon', monitored, { env: variables, cwd: bundle, syncPipe: true });
    const response = parseSyncLine(line);
    if (response.pid <= 0) {
      await this.abandon(podUid, id);
      throw new AgentError('ContainerStart', response.message, { id });
    }
    const start = await processStart(response.pid);
    if (start === undefined) {
      await this.abandon(podUid, id);
      throw new AgentError('ContainerStart', 'the container exited before it was started', { id });
    }
    // Programs size themselves by their own cgroup. In the spec, this would fail on kernels without swap accounting.
    this.#options.cgroups.forbidSwap(String(spec.linux.cgroupsPath));
    if (isCrun) await this.#denyHostConsole(options);
    if (seccomp) await this.#filters.learn(seccomp, join(home.root, id, 'seccomp.bpf'));
    return {
      id,
      start: async () => {
        // Only the runtime's own `start` runs hooks.
        const isReleased = !spec.hooks?.poststart && (await this.#releaseProcess(id, (handler ?? this.handler) as RuntimeName));
        if (!isReleased) await this.#start(id);
        return { id, pid: response.pid, start };
      },
    };
  }

  async #denyHostConsole({ id, podUid, spec }: CreateOptions): Promise<void> {
    try {
      await denyHostConsole(spec, this.#options.cgroups, this.#options.executor);
    } catch (error) {
      await this.abandon(podUid, id);
      // Such as a lost executor, which is not the container's failure.
      if (error instanceof OperationalError && error.code !== 'CommandFailed') throw error;

      const message = `failed to deny access to the host's console: ${errorMessage(error)}; set agent.runtime to runc`;
      throw new AgentError('ContainerStart', message, { id });
    }
  }

  async #start(id: string): Promise<void> {
    const { command, args } = await this.commandFor(id, 'start', id);
    const result = await this.#options.executor.run(command, args);
    if (result.exitCode !== 0) throw new AgentError('ContainerStart', runtimeMessage(result.stderr), { id });
  }

  /**
   * Does what the runtime's `start` does without running it: a created process waits at a pipe. False without a pipe or a process behind
   * it; then the runtime itself reports the error.
   */
  async #releaseProcess(id: string, handler: RuntimeName): Promise<boolean> {
    const [command, ...args] = startCalls[handler];
    const pipe = join(this.installed.home(handler).root, id, startPipe);
    const { exitCode } = await this.#options.executor.run(command, [...args, pipe]);
    return exitCode === 0;
  }

  async findStarted(podUid: string, id: string, bundle: string): Promise<StartedContainer | undefined> {
    if (!(await this.#wasStarted(id))) return undefined;
    const pid = Number(await readOptional(join(bundle, pidFile)));
    if (!pid) return undefined;
    // After a reboot the pid may belong to any process.
    const own = (await this.#options.cgroups.containerProcesses(podUid, id)).includes(pid);
    const start = own ? await processStart(pid) : undefined;
    if (start !== undefined) return { id, pid, start };
    return (await this.readExit(podUid, id, bundle)) && { id, pid, start: '' };
  }

  async #wasStarted(id: string): Promise<boolean> {
    for (const [name, { root }] of this.installed.all) {
      if (await isThere(join(root, id, stateFiles[name]))) return !(await isThere(join(root, id, startPipe)));
    }
    return false;
  }

  async signal(container: StartedContainer, signal: number | 'SIGKILL'): Promise<void> {
    await signalProcess(container, signal);
  }

  exec(target: ExecTarget, argv: string[], options: { timeoutMs?: number; signal: AbortSignal }): Promise<ExecOutcome> {
    return execIn(this, this.#options.executor, target, argv, options);
  }

  async rotateLog(paths: PodPaths, container: string, { attempt }: { attempt: number }): Promise<void> {
    await rotateLog(paths, container, attempt);
  }

  async update(id: string, bundle: string, limits: CgroupLimits): Promise<void> {
    const file = join(bundle, 'resources.json');
    await writeFile(file, JSON.stringify(limitResources(limits)), { mode: 0o600 });
    const { command, args } = await this.commandFor(id, 'update', '--resources', file, id);
    const result = await this.#options.executor.run(command, args);
    if (result.exitCode !== 0) throw new HostError('CommandFailed', runtimeMessage(result.stderr), { id });
  }

  async checkpoint(options: CheckpointOptions): Promise<void> {
    const { id } = options;
    const home = this.installed.home('runc');
    if ((await this.installed.homeOf(id)) !== home) {
      const advice = 'use a RuntimeClass with the handler runc for its pod';
      throw new HostError('CommandFailed', `only runc can checkpoint a container: ${advice}`, { id });
    }
    const { command, args } = lineOf(home, []);
    const problem = await writeContainer(this.#options.executor, [command, ...args], options);
    if (problem !== undefined) throw new HostError('CommandFailed', runtimeMessage(problem), { id });
  }

  async delete(id: string, podUid?: string): Promise<void> {
    const home = await this.installed.homeOf(id);
    if (home) {
      const state = join(home.root, id);
      // Most exited containers leave only directories.
      const isEmpty = podUid !== undefined && (await hasOnlyDirs(state)) && this.#options.cgroups.removeEnded(podUid, id);
      if (!isEmpty) await this.#deleteByRuntime(home, id);
      // A runtime that died during creation leaves a directory that it does not recognize later.
      await removeScratch(state);
    }
    await rm(join(this.exitDir, id), { force: true });
  }

  async #deleteByRuntime(home: Home, id: string): Promise<void> {
    const { command, args } = lineOf(home, ['delete', '--force', id]);
    const result = await this.#options.executor.run(command, args);
    const gone = result.exitCode === 0 || /does not exist|no such file/i.test(result.stderr);
    if (!gone) throw new HostError('CommandFailed', `${command} delete: ${result.stderr.trim()}`, { id });
  }

  /** Monitor and runtime are ended first, so that they create nothing afterwards. */
  async abandon(podUid: string, id: string): Promise<void> {
    const { cgroups, executor } = this.#options;
    await endMonitors(cgroups, (argument) => argument === id);
    await endProcesses(() => cgroups.containerProcesses(podUid, id));
    // An interrupted runtime leaves a copy of itself mounted here.
    for (const [, { root }] of this.installed.all) await unmountBelow(join(root, id), executor, { isPrivate: true });
    await this.delete(id);
    await cgroups.removeContainer(podUid, id);
  }

  /** The containers are identified by their bundles. */
  async deleteBelow(dir: string): Promise<string[]> {
    const within = (path: string) => path.startsWith(join(dir, '/'));
    await endMonitors(this.#options.cgroups, within);
    const ids = (await this.installed.list()).filter(({ bundle }) => within(bundle)).map(({ id }) => id);
    for (const id of ids) await this.delete(id);
    return ids;
  }

  isMonitored(id: string): Promise<boolean> {
    return isMonitored(this.#options.cgroups, id);
  }

  async readExit(podUid: string, id: string, bundle: string): Promise<MonitorExit | undefined> {
    const file = join(this.exitDir, id);
    const text = await readOptional(file);
    if (text === undefined || !/^\d+$/.test(text.trim())) return undefined;
    const [info, kills] = await Promise.all([stat(file), this.#options.cgroups.memoryKills(podUid, id)]);
    // conmon also reports an OOM at the pod's limit, whichever container was killed.
    const oom = kills === undefined ? await isThere(join(bundle, 'oom')) : kills > 0;
    return { code: Number(text), oom, finishedAtMs: info.mtimeMs };
  }
}

/** Whether deletion would run no hooks and only remove directories. Known only for crun, which keeps the config. */
async function hasOnlyDirs(state: string): Promise<boolean> {
  const text = await readOptional(join(state, 'config.json'));
  const spec = parseDisposable<{ hooks?: { poststop?: unknown }; linux?: { intelRdt?: unknown } }>(text, shape.object());
  return spec !== undefined && !spec.hooks?.poststop && !spec.linux?.intelRdt;
}

async function isThere(path: string): Promise<boolean> {
  return (await stat(path).catch(ignoring('ENOENT'))) !== undefined;
}
