/** The nodes of one run, and the workstation from which users and operators reach them. */

import type { Message } from '../../../../src/cluster/alerts/messages.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import { witnessClient } from '../../../../src/daemon/witness/calls.ts';
import { errorCode, errorMessage } from '../../../../src/lib/errors.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { delay, timeoutSignal } from '../../../../src/lib/time/clock.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import { createHttpClient, type HttpClient } from '../../../../src/machinery/client/http-client.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import type { JsonCall, RequestOf, ResponseOf } from '../../../../src/rpc/table.ts';
import { SimHost, type SimProcess, type World } from '../kernel/index.ts';
import { CommittedState } from './committed-state.ts';
import { LeaseAudit } from './leases.ts';
import { Network } from './network.ts';
import { SimNode } from './node.ts';
import { apiPortOf } from './platform.ts';
import { HostReboots } from './reboots.ts';
import { VirtualIp } from './vip.ts';

const requestTimeoutMs = 10_000;
const callTimeoutMs = 60_000;

export const pick = <T>(random: Random, list: readonly T[]): T | undefined => list[random.int(list.length || 1)];

/** Whether an error is an outcome of a request, and not a bug of the simulator. */
export const isRefusal = (error: unknown) =>
  error instanceof StatusError || (error as Error).name === 'TimeoutError' || !(errorCode(error) ?? 'ERR_').startsWith('ERR_');

export class SimCluster {
  readonly world: World;
  readonly network: Network;
  readonly vip: VirtualIp;
  readonly state: CommittedState;
  readonly leases: LeaseAudit;
  readonly reboots = new HostReboots(this);
  /** Every node that was ever installed. */
  readonly nodes: SimNode[] = [];
  /** Runs all actions and checks. No fault reaches it. */
  readonly user: SimProcess;
  /** What the nodes have sent to alert receivers and the heartbeat URL. No fault reaches these. */
  readonly notifications: Message[] = [];
  readonly #clients = new Map<SimNode, HttpClient>();

  constructor(world: World) {
    this.world = world;
    this.network = new Network(world);
    this.vip = new VirtualIp(this.network);
    this.state = new CommittedState(world);
    this.leases = new LeaseAudit(world, this.state);
    this.user = new SimHost(world, 'workstation', '198.51.100.1').spawn('user');
  }

  /** Those that are meant to run. */
  get members(): SimNode[] {
    return this.nodes.filter(({ isEnabled }) => isEnabled);
  }

  /** Control-plane nodes whose API port is open. */
  get servers(): SimNode[] {
    return this.nodes.filter(({ host, isReady }) => isReady && host.listeners.has(apiPortOf(host)));
  }

  /** A node that runs controllers. */
  get leader(): SimNode | undefined {
    return this.nodes.find(({ host }) => [...host.processes].some(({ name }) => name.endsWith('/controllers')));
  }

  install(isWitness = false): SimNode {
    const node = new SimNode(this, this.nodes.length + 1, isWitness);
    this.nodes.push(node);
    return node;
  }

  sleep(ms: number): Promise<void> {
    return delay(this.user.host.clock, ms);
  }

  /** Polls. Returns whether the condition held in time. */
  async until(holds: () => unknown, timeoutMs: number): Promise<boolean> {
    const endMs = this.world.nowMs + timeoutMs;
    for (let waitMs = 100; !(await holds()); waitMs = Math.min(2 * waitMs, 1_000)) {
      if (this.world.nowMs > endMs) return false;
      await this.sleep(waitMs);
    }
    return true;
  }

  /** Adds a line to the timeline. */
  note(text: string): void {
    this.world.log('user', 'warn', {}, text);
  }

  client(node: SimNode): HttpClient {
    if (!this.#clients.has(node)) this.#clients.set(node, createHttpClient({ socketPath: apiPortOf(node.host) }));
    return this.#clients.get(node)!;
  }

  /** One API request to any server. Rejects as the client does. */
  request<T>(random: Random, send: (client: Client, signal: AbortSignal) => Promise<T>): Promise<T> {
    const node = pick(random, this.servers) ?? this.nodes[0]!;
    return send(this.client(node), timeoutSignal(this.user.host.clock, requestTimeoutMs));
  }

  /** Root on a node. */
  root({ config }: SimNode) {
    return witnessClient((signal) => this.user.host.sockets.dial(pathsOf(config.dataDir).controlSocket, signal));
  }

  /** A `kontiki` command on a control-plane node. Undefined if it failed. */
  async call<Name extends JsonCall>(
    node: SimNode | undefined,
    name: Name,
    request: RequestOf<Name>,
  ): Promise<ResponseOf<Name> | undefined> {
    try {
      return node && (await this.root(node).call(name, request, timeoutSignal(this.user.host.clock, callTimeoutMs)));
    } catch (error) {
      // The response was cut off.
      if (!isRefusal(error) && !(error instanceof SyntaxError)) throw error;
      if (name.startsWith('POST')) this.note(`${name} on ${node?.name} fails: ${errorMessage(error)}`);
      return undefined;
    }
  }

  /** `kontiki member add`, and the command that it prints. Returns whether the node was started. */
  async join(node: SimNode, through: SimNode | undefined, forWorkers = false): Promise<boolean> {
    const offer = await this.call(through, 'POST /members/add', { forWorkers });
    if (!offer) return false;
    node.join = offer;
    node.start();
    return true;
  }
}
