/**
 * Pod sandboxes in the CRI runtime. It creates the network namespace and calls the agent through a CNI plugin (cni-plugin.ts) to
 * attach it.
 */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readUnsynced } from '../../host/linux/durable-file.ts';
import * as shape from '../../lib/files/shape.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { AgentError } from '../errors.ts';
import { type PodPaths, podPaths } from '../pod-facts/record.ts';
import type { Sandboxes, SandboxRequest } from '../runtime/types.ts';
import { type SandboxConfig, sandboxStates } from './calls.ts';
import type { CriClient } from './client.ts';
import { podUidLabel, sandboxConfig } from './sandbox-config.ts';

interface Sandbox {
  id: string;
  /** The exact configuration used at creation: the runtime needs it again for each container. */
  config: SandboxConfig;
}

interface Creation {
  networkError?: unknown;
}

const sandboxShape = shape.object({ id: shape.string, config: shape.object() });

const fileOf = (paths: PodPaths) => join(dirname(paths.netns), 'sandbox.json');
const readSaved = (paths: PodPaths) => readUnsynced<Sandbox>(fileOf(paths), sandboxShape);

export class CriSandboxes implements Sandboxes {
  readonly #client: CriClient;
  readonly #dataDir: string;
  /** The sandboxes being created, by pod uid. The runtime returns only the text of our CNI plugin's error, so the original is kept. */
  readonly #creations = new Map<string, Creation>();

  constructor(client: CriClient, dataDir: string) {
    this.#client = client;
    this.#dataDir = dataDir;
  }

  async isIntact(pod: Pod, paths: PodPaths): Promise<boolean> {
    const saved = await readSaved(paths);
    // Protobuf omits a field that has its default value.
    const ready = (await this.#list(pod.metadata.uid!)).filter(
      ({ state = sandboxStates.ready }) => state === sandboxStates.ready,
    );
    return saved !== undefined && ready.some(({ id }) => id === saved.id);
  }

  recordNetworkError(podUid: string, error: unknown): void {
    const creation = this.#creations.get(podUid);
    if (creation) creation.networkError = error;
  }

  async ensure(request: SandboxRequest): Promise<void> {
    const { pod, paths, record } = request;
    if (await this.isIntact(pod, paths)) return;
    await this.removeAll(paths.uid);
    await mkdir(dirname(paths.netns), { recursive: true, mode: 0o700 });
    await rm(paths.netns, { force: true });
    const config = sandboxConfig(request);
    const creation: Creation = {};
    this.#creations.set(paths.uid, creation);
    try {
      const runtimeHandler = record.runtimeHandler ?? '';
      const { podSandboxId: id = '' } = await this.#client.call('RunPodSandbox', { config, runtimeHandler });
      const sandbox: Sandbox = { id, config };
      await writeFile(fileOf(paths), JSON.stringify(sandbox), { mode: 0o600 });
    } catch (error) {
      if (!isGrpcError(error)) throw error;
      throw new AgentError('Sandbox', error.message, {}, creation.networkError ?? error);
    } finally {
      this.#creations.delete(paths.uid);
    }
  }

  remove(pod: Pod): Promise<void> {
    return this.removeAll(pod.metadata.uid!);
  }

  /** Removes the pod's sandboxes with the containers in them. */
  async removeAll(podUid: string): Promise<void> {
    for (const { id = '' } of await this.#list(podUid)) {
      await this.#client.call('StopPodSandbox', { podSandboxId: id });
      await this.#client.call('RemovePodSandbox', { podSandboxId: id });
    }
  }

  /** AgentError 'Sandbox' when the pod has none. */
  async find(podUid: string): Promise<Sandbox> {
    const saved = await readSaved(podPaths(this.#dataDir, podUid));
    if (!saved) throw new AgentError('Sandbox', 'the pod has no sandbox');
    return saved;
  }

  async #list(podUid: string) {
    const filter = { labelSelector: { [podUidLabel]: podUid } };
    return (await this.#client.call('ListPodSandbox', { filter })).items ?? [];
  }
}
