/** Pod networks in several sites without a cluster. `SiteNodes` stands in for the API: it passes each node's annotations to the others. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import type { Node } from '../../../src/machinery/kinds/types.ts';
import { podPath } from '../../../src/machinery/network/pod-paths.ts';
import { peersOf } from '../../../src/network/pod/routes/peers.ts';
import type { PodNetwork, PodRoutes } from '../../../src/network/pod/types.ts';
import { execute } from '../../support/lab.ts';
import { untilWith } from '../../support/until.ts';

const program = fileURLToPath(new URL('./site-node.ts', import.meta.url));

export interface SiteNodeOptions {
  name: string;
  netnsFile: string;
  dataDir: string;
  nodeIp: string;
  externalIp?: string | undefined;
  podCidr: string;
  allowsUnencrypted?: boolean;
}

type Methods = Required<PodNetwork>;
type Method =
  'start' | 'setPeers' | 'attach' | 'setServices' | 'setHostPorts' | 'setPolicies' | 'setClientFilters' | 'repair' | 'stop';
type Message = { id?: number; result?: unknown; error?: string; annotations?: Record<string, string> };

export const until = untilWith({ timeoutMs: 120_000, intervalMs: 100 });

export class SiteNode {
  readonly options: SiteNodeOptions;
  annotations: Record<string, string> = {};
  /** The peers last sent to the running agent, as JSON; undefined while none runs. */
  sentPeers: string | undefined;
  readonly #onChange: () => void;
  readonly #calls = new Map<number, PromiseWithResolvers<unknown>>();
  #child: ChildProcess | undefined;

  constructor(options: SiteNodeOptions, onChange: () => void) {
    this.options = options;
    this.#onChange = onChange;
  }

  get object(): Node {
    const { name, nodeIp, externalIp, podCidr } = this.options;
    const addresses = [
      { type: 'InternalIP', address: nodeIp },
      ...(externalIp ? [{ type: 'ExternalIP', address: externalIp }] : []),
    ];
    return {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name, annotations: this.annotations },
      spec: { podCIDRs: podCidr.split(',') },
      status: { addresses },
    };
  }

  /** Replaces the running agent, if there is one. */
  async startAgent(podRoutes: PodRoutes = 'auto', env: NodeJS.ProcessEnv = {}): Promise<void> {
    await this.killAgent();
    const { netnsFile, dataDir, externalIp, podCidr, nodeIp, allowsUnencrypted } = this.options;
    const command = [
      `--net=${netnsFile}`,
      process.execPath,
      program,
      JSON.stringify({ dataDir, externalIp, podRoutes, allowsUnencrypted }),
    ];
    this.#child = spawn('nsenter', command, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], env: { ...process.env, ...env } });
    this.#child.on('message', ({ id = -1, result, error, annotations }: Message) => {
      if (error === undefined) this.#calls.get(id)?.resolve(result);
      else this.#calls.get(id)?.reject(new Error(error));
      if (!annotations) return;
      this.annotations = annotations;
      this.#onChange();
    });
    await this.#respond(0);
    await this.call('start', podCidr, nodeIp);
    this.sentPeers = '';
    this.#onChange();
  }

  /** The kernel state stays. */
  async killAgent(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    this.sentPeers = undefined;
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  call<M extends Method>(method: M, ...args: Parameters<Methods[M]>): ReturnType<Methods[M]> {
    const id = this.#calls.size;
    this.#child!.send({ id, method, args });
    return this.#respond(id) as ReturnType<Methods[M]>;
  }

  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await execute('nsenter', [`--net=${this.options.netnsFile}`, 'sh', '-c', script]);
    assert.is(code, 0, stderr);
    return stdout;
  }

  #respond(id: number): Promise<unknown> {
    this.#calls.set(id, Promise.withResolvers());
    return this.#calls.get(id)!.promise;
  }
}

export class SiteNodes {
  readonly all: SiteNode[] = [];
  /** The failures of `setPeers`. */
  readonly errors: unknown[] = [];

  add(options: SiteNodeOptions): SiteNode {
    const node = new SiteNode(options, () => this.report());
    this.all.push(node);
    return node;
  }

  report(): void {
    const objects = this.all.map(({ object }) => object);
    for (const node of this.all) {
      const peers = peersOf(objects, node.options.name);
      if (node.sentPeers === undefined || node.sentPeers === JSON.stringify(peers)) continue;
      node.sentPeers = JSON.stringify(peers);
      node.call('setPeers', peers, node.object).catch((error: unknown) => this.errors.push(error));
    }
  }

  /** Resolves when both nodes publish this path to each other. */
  async pathIs(one: SiteNode, other: SiteNode, path: string): Promise<void> {
    const paths = () => [podPath(one.object, other.options.name), podPath(other.object, one.options.name)];
    await until(
      () => `${one.options.name} and ${other.options.name} have ${paths()} instead of ${path} ${this.errors}`,
      () => paths().every((each) => each === path),
    );
  }

  /** Removes the pod networks, which ends wireguard-go. */
  async remove(): Promise<void> {
    for (const node of this.all) if (node.sentPeers === undefined) await node.startAgent();
    for (const node of this.all) node.sentPeers = undefined;
    for (const node of this.all.splice(0)) {
      await node.call('stop');
      await node.killAgent();
    }
  }
}
