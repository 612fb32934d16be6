/**
 * Tracks the ports held by host processes and by the ingress server, and reports them on the Node. So no pod, Service or Ingress
 * takes a port from an earlier owner, or is reported as reachable where it is not.
 */

import type { Executor } from '../../host/executor.ts';
import { parentOf } from '../../host/linux/processes/process-identity.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { Node, Pod, Service } from '../../machinery/kinds/types.ts';
import {
  hasPort,
  holderOf,
  hostPortsOf,
  isOpen,
  isServed,
  type Port,
  type PortHolder,
  portKey,
  portText,
  servedPortsAnnotation,
  servicePortKeys,
  takenPortsAnnotation,
} from '../../machinery/network/host-ports.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import type { HostPorts } from './host-ports.ts';
import { type Listener, readListeners } from './listeners.ts';

export interface PortOwnersOptions {
  executor: Executor;
  client: Client;
  /** This node's Node as last seen. */
  node: () => Node;
  hostPorts: Pick<HostPorts, 'all'>;
  services: Informer<Service>;
  /** The process that serves Ingresses and Gateways, or its parent. */
  serverPid: () => Promise<number | undefined>;
  /** Records a Node event. */
  warn: (reason: string, message: string) => void;
  clock: Clock;
  logger: Logger;
}

/** Poll interval for host process ports. A change counts once it is seen twice. */
const pollIntervalMs = 10_000;
/** Limit on reported ports, lowest first. */
const reportedMax = 500;
const serviceIndex = 'machine-port';

export class PortOwners {
  readonly #options: PortOwnersOptions;
  readonly #task: RepeatingTask;
  /** Undefined before the first poll. */
  #programs: readonly string[] | undefined;
  #seen: readonly string[] = [];
  #seenText = '';
  /** Undefined before the first claim. Until then the Node keeps those of the last agent, so that no waiting Service takes them. */
  #served: readonly Port[] | undefined;
  /** Host process ports shadowed by pods that have already been reported. */
  #hidden: readonly string[] = [];

  constructor(options: PortOwnersOptions) {
    this.#options = options;
    const { clock, logger, services } = options;
    services.addIndex(serviceIndex, servicePortKeys);
    const onError = (error: unknown) => logger.warn({ error }, 'failed to report the ports in use on this node; retrying');
    this.#task = new RepeatingTask({
      health: new LoopHealth('host ports', logger),
      clock,
      intervalMs: pollIntervalMs,
      run: () => this.check(),
      onError,
    });
  }

  start(): void {
    this.#task.start();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** Polls the host's listeners and reports changes on the Node. */
  async check(): Promise<void> {
    const { serverPid } = this.#options;
    const open = async (processes: boolean) => this.#openPorts(await this.#foreign({ processes }));
    const ports = await open(false);
    const text = ports.join();
    let seen = this.#seen;
    // Owners are looked up only after a change, and only if the ingress server may be one.
    if (text !== this.#seenText) seen = (await serverPid()) === undefined ? ports : await open(true);
    // A port that comes and goes within one poll belongs to a client, not a server.
    const isSteady = (port: string) => this.#seen.includes(port) === seen.includes(port);
    const before = this.#programs ?? seen;
    const all = new Set([...before, ...seen]);
    this.#programs = [...all].filter((port) => (isSteady(port) ? seen.includes(port) : before.includes(port))).sort(byNumber);
    [this.#seen, this.#seenText] = [seen, text];
    this.#warnShadowed(this.#programs);
    await this.report();
  }

  /** External clients reach the pod even if a host process listens on the same port. */
  #warnShadowed(programs: readonly string[]): void {
    const ofPods = new Set(this.#hostPorts().flatMap((one) => (one.onHost ? [] : portText(one))));
    const hidden = programs.filter((port) => ofPods.has(port));
    for (const port of hidden.filter((one) => !this.#hidden.includes(one))) {
      const message = `A host process listens on port ${port}, but a pod uses it as a hostPort and receives its traffic`;
      this.#options.warn('PortOfPod', message);
    }
    this.#hidden = hidden;
  }

  /** Reserves for the ingress server those ports that no host process, pod or Service holds. */
  async claim(wanted: readonly number[]): Promise<{ usable: number[]; taken: number[] }> {
    const isKnown = (port: number) => this.#served?.some((one) => one.port === port);
    const listeners = wanted.every(isKnown) ? [] : await this.#foreign({ processes: true });
    const programs = listeners.filter(({ protocol }) => protocol === 'TCP');
    const pods = this.#hostPorts().filter(({ protocol }) => protocol === 'TCP');
    const isTaken = (port: number) =>
      [...programs, ...pods].some((one) => one.port === port) || this.#isOfService({ port, protocol: 'TCP' });
    const usable = wanted.filter((port) => !isTaken(port)).sort((a, b) => a - b);
    this.#served = usable.map((port) => ({ port, protocol: 'TCP' }));
    return { usable, taken: wanted.filter(isTaken) };
  }

  /** A Service gets no port that the ingress server already has. */
  #isOfService(port: Port): boolean {
    const host = this.#host();
    const services = this.#options.services.byIndex(serviceIndex, portKey(port));
    return !isServed(host, port) && services.some((service) => hasPort(service, port, host));
  }

  /** The Node, with the ports that it is about to report. */
  #host(): Node {
    const node = this.#options.node();
    return { ...node, metadata: { ...node.metadata, annotations: this.#annotations() } };
  }

  /** The owner, other than a pod, that blocks a new pod's host ports. */
  holderOf(pod: Pod): PortHolder | undefined {
    const { services } = this.#options;
    const host = this.#host();
    for (const port of hostPortsOf(pod)) {
      const holder = holderOf(host, port, pod, services.byIndex(serviceIndex, portKey(port)));
      if (holder) return holder;
    }
    return undefined;
  }

  /** The listeners, except the ingress server's. */
  async #foreign(query: { processes: boolean }): Promise<Listener[]> {
    const { executor, serverPid } = this.#options;
    const before = await serverPid();
    const listeners = await readListeners(executor, query);
    // After an upgrade, a new server may have taken over meanwhile.
    const servers = [before, await serverPid()].filter((pid) => pid !== undefined);

    const isServer = (pid: number) => servers.some((server) => pid === server || parentOf(pid) === server);
    return listeners.filter(({ pids }) => !pids.some(isServer));
  }

  /** The ports at which clients reach a host process. hostNetwork pods have declared their own. */
  #openPorts(listeners: readonly Listener[]): string[] {
    const ofPods = new Set(this.#hostPorts().flatMap((one) => (one.onHost ? portKey(one) : [])));
    const found = listeners.filter((one) => isOpen(this.#options.node(), one.ip) && !ofPods.has(portKey(one)));
    return [...new Set(found.map(portText))].sort(byNumber).slice(0, reportedMax);
  }

  #hostPorts() {
    const { hostPorts, node } = this.#options;
    return hostPorts.all().filter(({ ip }) => isOpen(node(), ip));
  }

  #annotations(): Record<string, string> {
    const others = this.#options.node().metadata.annotations;
    const served = this.#served?.map(portText).join() ?? others?.[servedPortsAnnotation] ?? '';
    return { ...others, [takenPortsAnnotation]: (this.#programs ?? []).join(), [servedPortsAnnotation]: served };
  }

  /** Reports changes on the Node. */
  async report(): Promise<void> {
    const { client, node } = this.#options;
    const { name, annotations: reported, uid } = node().metadata;
    if (!uid) return;
    const now = this.#annotations();
    const changed = [takenPortsAnnotation, servedPortsAnnotation].filter((one) => (now[one] ?? '') !== (reported?.[one] ?? ''));
    if (changed.length === 0) return;
    const annotations = Object.fromEntries(changed.map((one) => [one, now[one] || null]));
    await client.patch(nodes, name, 'strategic', { metadata: { annotations } }, { subresource: 'status' });
  }
}

const byNumber = (a: string, b: string) => Number.parseInt(a, 10) - Number.parseInt(b, 10) || (a < b ? -1 : 1);
