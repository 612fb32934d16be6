/**
 * A cluster for `local` volumes: the real API server and controllers in this process, and two nodes whose agents are separate
 * processes that can be killed at any time and restart at once.
 */
import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, watch } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { createApi } from '../../../src/api/index.ts';
import { kinds } from '../../../src/api/kinds/index.ts';
import { startControllers } from '../../../src/controllers/index.ts';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { type Random, systemRandom } from '../../../src/lib/random.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../src/machinery/kinds/kind-types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../src/machinery/values/status.ts';
import { selectedNode } from '../../../src/machinery/volumes/binding.ts';
import { localClassName, localVolumeOf } from '../../../src/machinery/volumes/local.ts';
import { mountsOf, until } from '../../system/agent/support/agent-lab.ts';
import { MemoryCluster } from '../../unit/api/memory-cluster.ts';
import { FakeHealth, nodeNamed } from '../../unit/controllers/cluster.ts';

const namespace = 'default';
const nodeNames = ['one', 'two'] as const;
export type NodeName = (typeof nodeNames)[number];

export class VolumeCluster {
  readonly root = mkdtempSync(join(tmpdir(), 'kontiki-volume-cluster-'));
  readonly client: Client;
  readonly events: { type: string; reason: string; message: string }[] = [];
  kills = 0;
  readonly #api: ReturnType<typeof createApi>;
  readonly #health = new FakeHealth();
  readonly #agents = new Map<NodeName, ChildProcess>();
  #term = new AbortController();
  #loops: Promise<unknown> = Promise.resolve();
  #closing = false;

  private constructor(api: ReturnType<typeof createApi>) {
    this.#api = api;
    this.client = api.client();
  }

  /** `believes`: agents treat the disk as empty, so they find it full only when they write. */
  static async open({ believes = false } = {}): Promise<VolumeCluster> {
    const api = createApi({
      store: await MemoryCluster.open(),
      kinds,
      agents: { connect: () => Promise.reject(serviceUnavailable('no agents here')) },
      nodeHealth: new FakeHealth(),
      ...{ clock, random: systemRandom, logger },
      serviceCidr: '10.43.0.0/16',
      nodePortRange: { from: 30_000, to: 32_767 },
    });
    const cluster = new VolumeCluster(api);
    await api.bootstrap(AbortSignal.timeout(240_000));
    await api.listenSocket(join(cluster.root, 'api.sock'), { name: 'admin', groups: ['system:masters'] });
    for (const name of nodeNames) {
      const { metadata, spec, status } = nodeNamed(name);
      await cluster.client.create(r.nodes, { metadata, spec });
      await cluster.client.patch(r.nodes, name, 'merge', { status }, { subresource: 'status' });
      cluster.#health.set(name, 'alive');
      mkdirSync(cluster.dirOf(name), { recursive: true });
    }
    cluster.#startControllers();
    await Promise.all(nodeNames.map((name) => cluster.#start(name, believes)));
    return cluster;
  }

  dirOf(node: NodeName): string {
    return join(this.root, node, 'volumes');
  }

  filesOn(node: NodeName): string[] {
    return readdirSync(this.dirOf(node)).sort();
  }

  #startControllers(): void {
    const options = { apiAddresses: () => [], namespacedResources: [], ownableResources: [], trashRetention: '0' };
    const common = { client: this.client, clock, random: systemRandom, nodeHealth: this.#health, logger, options };
    this.#loops = startControllers({ ...common, clusterCidr: '10.42.0.0/16' }, this.#term.signal);
  }

  async changeLeader(): Promise<void> {
    this.#term.abort(new Error('the term is over'));
    await this.#loops;
    this.#term = new AbortController();
    this.#startControllers();
  }

  async #start(node: NodeName, believes: boolean): Promise<void> {
    const program = join(import.meta.dirname, 'volume-node.ts');
    const agent = fork(program, [node, this.root, ...(believes ? ['believes'] : [])], { stdio: 'inherit' });
    this.#agents.set(node, agent);
    agent.on('exit', () => {
      if (!this.#closing) void this.#start(node, believes);
    });
    agent.on('message', (message) => {
      if (typeof message === 'object') this.events.push(message as (typeof this.events)[number]);
    });
    while ((await once(agent, 'message'))[0] !== 'ready');
  }

  /**
   * Kills an agent after every few changes of its disk, at most `killsMax` times, sometimes with the leader's controllers.
   * Returns a function that stops this.
   */
  strike(random: Random, killsMax: number): () => void {
    const watchers = nodeNames.map((node) => {
      let left = 1 + random.int(8);
      return watch(this.dirOf(node), () => {
        if (--left > 0 || this.kills >= killsMax) return;
        left = 1 + random.int(8);
        if (!this.#agents.get(node)?.kill('SIGKILL')) return;
        this.kills++;
      });
    });
    return () => {
      for (const watcher of watchers) watcher.close();
    };
  }

  /** Creates a PVC on a node and waits until it is bound. */
  async claim(name: string, storage: string, node: NodeName, more: object = {}): Promise<PersistentVolume> {
    const spec = {
      accessModes: ['ReadWriteOnce'],
      storageClassName: localClassName,
      resources: { requests: { storage } },
      ...more,
    };
    const metadata = { name, annotations: { [selectedNode]: node } };
    await this.client.create<PersistentVolumeClaim>(r.persistentVolumeClaims, { metadata, spec }, { namespace });
    return until(`${name} is bound`, () => this.volumeOf(name));
  }

  async claimed(name: string): Promise<PersistentVolumeClaim> {
    return this.client.get(r.persistentVolumeClaims, name, { namespace });
  }

  /** Undefined while the PVC is unbound. */
  async volumeOf(claim: string): Promise<PersistentVolume | undefined> {
    const { spec, status } = await this.claimed(claim);
    return status?.phase === 'Bound' ? this.client.get(r.persistentVolumes, spec?.volumeName ?? '') : undefined;
  }

  /** Mounts a PVC's volume on its node, as for a pod. */
  async mount(claim: string): Promise<string> {
    const { handle, node } = localVolumeOf((await this.volumeOf(claim))!)!;
    const target = join(this.root, `mount-${claim}`);
    mkdirSync(target);
    const file = join(this.dirOf(node as NodeName), `${handle}.ext4`);
    execFileSync('flock', [file, 'mount', '-t', 'ext4', '-o', 'loop', file, target]);
    return target;
  }

  unmount(claim: string): void {
    const target = join(this.root, `mount-${claim}`);
    execFileSync('umount', [target]);
    rmSync(target, { recursive: true });
  }

  /** Sends a request to an agent, as the API server does. Rejects on an error response or a broken connection. */
  async request(node: string, method: string, path: string, body?: Readable): Promise<Buffer> {
    const call = request({ socketPath: join(this.root, `${node}.sock`), method, path });
    if (body) body.on('error', (error) => call.destroy(error)).pipe(call);
    else call.end();
    const [response] = await once(call, 'response');
    const pieces: Buffer[] = [];
    for await (const piece of response) pieces.push(piece as Buffer);
    const content = Buffer.concat(pieces);
    if (response.statusCode !== 200) throw new Error(`${response.statusCode}: ${content}`);
    return content;
  }

  async close(): Promise<void> {
    this.#closing = true;
    for (const agent of this.#agents.values()) {
      const ended = once(agent, 'exit');
      if (agent.exitCode === null && agent.signalCode === null && agent.kill('SIGKILL')) await ended;
    }
    this.#term.abort(new Error('end of test'));
    await this.#loops;
    await this.#api.close();
    const left = mountsOf(this.root).map((line) => line.split(' ')[4] ?? '');
    for (const point of left.reverse()) execFileSync('umount', ['--lazy', point]);
    if (existsSync(this.root)) rmSync(this.root, { recursive: true });
  }
}
