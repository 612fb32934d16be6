/** Runs containers through the runtime at `agent.runtimeEndpoint`. */

import { mkdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { HostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { processStart } from '../../host/linux/processes/process-identity.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import type { CgroupLimits } from '../cgroups/types.ts';
import { AgentError } from '../errors.ts';
import { renameFullLog } from '../pod-facts/linux/log-rotation.ts';
import type { PodPaths } from '../pod-facts/record.ts';
import { cdiEdits } from '../runtime/cdi/cdi-devices.ts';
import type { ContainerEdits } from '../runtime/container-edits.ts';
import { type HostDevice, limitResources } from '../runtime/spec.ts';
import type {
  CreatedContainer,
  CreateOptions,
  ExecOutcome,
  ExecTarget,
  MonitorExit,
  PodRuntime,
  StartedContainer,
} from '../runtime/types.ts';
import { containerStates } from './calls.ts';
import { type CriClient, infoOf } from './client.ts';
import { containerConfig, deviceFile, type OciResources, resourcesOf, runLabel, targetNameOf } from './container-config.ts';
import type { CriSandboxes } from './cri-sandboxes.ts';
import type { RuntimeWatch } from './runtime-watch.ts';
import { podUidLabel } from './sandbox-config.ts';
import { withStartGate } from './start-gate.ts';
import type { WritableLayers } from './writable-layers.ts';

export interface CriRuntimeOptions {
  client: CriClient;
  sandboxes: CriSandboxes;
  watch: RuntimeWatch;
  layers: WritableLayers;
  executor: Executor;
  logger: Logger;
}

/** Longer than any grace period: the agent itself decides when to kill. */
const stopSeconds = 10 * 365 * 24 * 3600;
const outputBytesMax = 10 * 1024;

export class CriRuntime implements PodRuntime {
  /** The runtime knows its default. */
  readonly handler = '';
  readonly #options: CriRuntimeOptions;

  constructor(options: CriRuntimeOptions) {
    this.#options = options;
  }

  get handlers(): readonly string[] {
    return this.#options.watch.handlers;
  }

  cdiEdits(devices: readonly string[]): Promise<ContainerEdits[]> {
    return cdiEdits(devices);
  }

  refusal(pod: Pod): string | undefined {
    const feature = this.#unsupportedFeatureOf(pod);
    return feature && `${feature} is not supported by this node's container runtime`;
  }

  #unsupportedFeatureOf({ spec }: Pod): string | undefined {
    const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
    const mounts = containers.flatMap(({ volumeMounts = [] }) => volumeMounts);
    if (spec?.hostUsers === false) return 'spec.hostUsers=false';
    if (spec?.volumes?.some(({ image }) => image)) return 'spec.volumes.image';
    if (mounts.some(({ recursiveReadOnly }) => recursiveReadOnly === 'Enabled'))
      return 'recursiveReadOnly=Enabled on a volume mount';
    return undefined;
  }

  async prepare(): Promise<void> {
    await this.#options.watch.start();
  }

  async create(options: CreateOptions): Promise<CreatedContainer> {
    const { client, sandboxes } = this.#options;
    const { podUid, bundle, logFile } = options;
    for (const dir of [bundle, dirname(logFile)]) await mkdir(dir, { recursive: true, mode: 0o700 });
    const { id: podSandboxId, config: sandboxConfig } = await sandboxes.find(podUid);
    const seccompFile = await this.#writeFiles(options);
    const context = { logDirectory: sandboxConfig.logDirectory ?? '', seccompFile, targetId: await this.#targetId(options) };
    const spec = options.awaitsAttach ? await withStartGate(options.spec, bundle) : options.spec;
    const config = containerConfig({ ...options, spec }, context);
    const { containerId: id = '' } = await client
      .call('CreateContainer', { podSandboxId, config, sandboxConfig })
      .catch(asStartError);
    return {
      id,
      start: async () => {
        await client.call('StartContainer', { containerId: id }).catch(asStartError);
        return this.#started(id);
      },
    };
  }

  async findStarted(podUid: string, id: string): Promise<StartedContainer | undefined> {
    const found = (await this.#containers({ [podUidLabel]: podUid, [runLabel]: id })).find(
      ({ state }) => state === containerStates.running || state === containerStates.exited,
    );
    return found?.id ? this.#started(found.id) : undefined;
  }

  /** Uses the image's stop signal. The runtime sends it, since a process in a VM has no host pid. */
  async signal({ id }: StartedContainer, signal: number | 'SIGKILL'): Promise<void> {
    const { client, watch, logger } = this.#options;
    if (signal === 'SIGKILL') {
      await client.call('StopContainer', { containerId: id }).catch(ignoreMissing);
      return watch.ended(id);
    }
    client.call('StopContainer', { containerId: id, timeout: stopSeconds }, { timeoutMs: 2 ** 31 - 1 }).then(
      () => watch.ended(id),
      (error: unknown) => logger.debug({ error, id }, 'failed to stop a container with its stop signal'),
    );
  }

  async exec(
    { id }: ExecTarget,
    cmd: string[],
    { timeoutMs, signal }: { timeoutMs?: number; signal: AbortSignal },
  ): Promise<ExecOutcome> {
    const seconds = timeoutMs === undefined ? 0 : Math.ceil(timeoutMs / 1_000);
    // The runtime enforces the timeout. The extra time covers an unresponsive runtime.
    const waitMs = timeoutMs === undefined ? 2 ** 31 - 1 : timeoutMs + 10_000;
    try {
      const request = { containerId: id, cmd, timeout: seconds };
      const response = await this.#options.client.call('ExecSync', request, { timeoutMs: waitMs, signal });
      const { stdout = '', stderr = '', exitCode = 0 } = response;
      return { exitCode, output: (stdout + stderr).slice(0, outputBytesMax), ran: true };
    } catch (error) {
      signal.throwIfAborted();
      if (isGrpcError(error, 'DeadlineExceeded')) {
        const output = `command timed out: "${cmd.join(' ')}" timed out after ${seconds}s`;
        return { exitCode: -1, output, ran: true };
      }
      return { exitCode: -1, output: descriptionOf(error), ran: false };
    }
  }

  async update(id: string, _bundle: string, limits: CgroupLimits): Promise<void> {
    const linux = resourcesOf(limitResources(limits) as OciResources);
    try {
      await this.#options.client.call('UpdateContainerResources', { containerId: id, linux });
    } catch (error) {
      throw new HostError('CommandFailed', descriptionOf(error), { id }, error);
    }
  }

  checkpoint(): Promise<void> {
    const { endpoint } = this.#options.client;
    return Promise.reject(new HostError('CommandFailed', `not supported with the CRI runtime at ${endpoint}`));
  }

  async rotateLog(paths: PodPaths, container: string, { id, attempt }: { id: string; attempt: number }): Promise<void> {
    if (!(await renameFullLog(paths.log(container, attempt)))) return;
    await this.#options.client.call('ReopenContainerLog', { containerId: id });
  }

  async delete(id: string): Promise<void> {
    await this.#options.client.call('RemoveContainer', { containerId: id }).catch(ignoreMissing);
  }

  async abandon(podUid: string, id: string): Promise<void> {
    for (const { id: found = '' } of await this.#containers({ [podUidLabel]: podUid, [runLabel]: id })) await this.delete(found);
  }

  async deleteBelow(dir: string): Promise<string[]> {
    const podUid = basename(dir);
    const found = await this.#containers({ [podUidLabel]: podUid });
    await this.#options.sandboxes.removeAll(podUid);
    return found.map(({ id = '' }) => id);
  }

  /** The runtime reports the exit of every container that it still has. */
  async isMonitored(id: string): Promise<boolean> {
    return (await this.#status(id)) !== undefined;
  }

  async readExit(_podUid: string, id: string): Promise<MonitorExit | undefined> {
    const status = (await this.#status(id))?.status;
    if (status?.state !== containerStates.exited) return undefined;
    const { exitCode = 0, reason, finishedAt = 0 } = status;
    return { code: exitCode, oom: reason === 'OOMKilled', finishedAtMs: Math.floor(finishedAt / 1_000_000) };
  }

  async #started(id: string): Promise<StartedContainer> {
    const pid = pidIn((await this.#status(id))?.info);
    const start = pid > 0 ? await processStart(pid) : undefined;
    return { id, pid, start: start ?? '', runtime: this.#options.watch.name };
  }

  /** Undefined when there is no such container. */
  async #status(containerId: string) {
    const found = await this.#options.client.call('ContainerStatus', { containerId, verbose: true }).catch(ignoreMissing);
    if (found) this.#options.layers.learn(containerId, pidIn(found.info));
    return found;
  }

  async #containers(labelSelector: Record<string, string>) {
    return (await this.#options.client.call('ListContainers', { filter: { labelSelector } })).containers ?? [];
  }

  /** Writes the files that the runtime reads: the device nodes, which it copies, and the seccomp profile, whose path is returned. */
  async #writeFiles({ spec, bundle, container }: CreateOptions): Promise<string | undefined> {
    const { seccomp, devices = [] } = spec.linux;
    if (!container.securityContext?.privileged) {
      for (const device of devices as HostDevice[]) {
        const { type, major, minor } = device;
        const make = '[ -e "$1" ] || mknod -m 600 "$@"';
        const args = [deviceFile(bundle, device), type, String(major), String(minor)];
        await this.#options.executor.check('sh', ['-c', make, 'sh', ...args]);
      }
    }
    if (!seccomp) return undefined;
    const seccompFile = join(bundle, 'seccomp.json');
    await writeFile(seccompFile, JSON.stringify(seccomp), { mode: 0o600 });
    return seccompFile;
  }

  async #targetId(options: CreateOptions): Promise<string | undefined> {
    const name = targetNameOf(options);
    if (!name) return undefined;
    const labels = { [podUidLabel]: options.podUid, 'io.kubernetes.container.name': name };
    return (await this.#containers(labels)).find(({ state }) => state === containerStates.running)?.id;
  }
}

/** 0 if the container has exited or is not a host process. */
const pidIn = (info: Record<string, string> | undefined): number => (infoOf(info) as { pid?: number }).pid ?? 0;

function ignoreMissing(error: unknown): undefined {
  if (isGrpcError(error, 'NotFound')) return undefined;
  throw error;
}

const descriptionOf = (error: unknown): string => (isGrpcError(error) ? String(error.fields.description) : errorMessage(error));

/** A refusal by the runtime is the container's error. If the runtime is unreachable, the start is retried. */
function asStartError(error: unknown): never {
  if (!isGrpcError(error) || isGrpcError(error, 'Canceled')) throw error;
  throw new AgentError('ContainerStart', descriptionOf(error), {}, error);
}
