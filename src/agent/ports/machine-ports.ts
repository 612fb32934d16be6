/**
 * Knows who has the ports of this machine, and tells it at the machine's Node: its programs, and its server for Ingresses and Gateways. So no
 * pod, service or Ingress takes a port away from whoever was there first, and none counts as reached where it is not.
 */
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { RepeatingTask } from '../../lib/repeating-task.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import {
  holderOf,
  hostPortsOf,
  isOpen,
  type Port,
  type PortHolder,
  portKey,
  portText,
  servedPortsAnnotation,
  servicePorts,
  takenPortsAnnotation,
} from '../../machinery/network/machine-ports.ts';
import { nodes } from '../../machinery/resources.ts';
import type { Node, Pod, Service } from '../../machinery/types.ts';
import { parentOf } from '../host/process-identity.ts';
import type { Executor } from '../host/types.ts';
import type { HostPorts } from './host-ports.ts';
import { type Listener, readListeners } from './listeners.ts';

export interface MachinePortsOptions {
  executor: Executor;
  client: Client;
  /** This machine's Node as last seen. */
  node: () => Node;
  hostPorts: Pick<HostPorts, 'all'>;
  services: Informer<Service>;
  /** The process that serves Ingresses and Gateways, or its parent. */
  serverPid: () => Promise<number | undefined>;
  /** Tells people at this machine's Node. */
  warn: (reason: string, message: string) => void;
  clock: Clock;
  logger: Logger;
}

/** How often the ports of the machine's programs are read. A change counts when it is seen twice. */
const lookMs = 10_000;
/** Ports that are told, the lowest first. */
const toldMax = 500;
const serviceIndex = 'machine-port';

export class MachinePorts {
  readonly #options: MachinePortsOptions;
  readonly #task: RepeatingTask;
  /** Undefined before the first look. */
  #programs: readonly string[] | undefined;
  #seen: readonly string[] = [];
  #seenText = '';
  #served: readonly Port[] = [];
  /** The programs at ports of pods that people were told of. */
  #hidden: readonly string[] = [];

  constructor(options: MachinePortsOptions) {
    this.#options = options;
    const { clock, logger, services } = options;
    services.addIndex(serviceIndex, (service) => servicePorts(service).map(portKey));
    const onError = (error: unknown) => logger.warn({ error }, 'failed to report the ports in use on this node; retrying');
    this.#task = new RepeatingTask({ clock, intervalMs: lookMs, run: () => this.look(), onError });
  }

  start(): void {
    this.#task.start();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** Looks at the machine's programs, and tells the Node what has changed. */
  async look(): Promise<void> {
    const { executor, serverPid } = this.#options;
    const open = async (processes: boolean) => this.#openPorts(await this.#foreign(await readListeners(executor, { processes })));
    const ports = await open(false);
    const text = ports.join();
    let seen = this.#seen;
    // Who listens is worth a look only when something has changed, and it may be the machine's server.
    if (text !== this.#seenText) seen = (await serverPid()) === undefined ? ports : await open(true);
    // What comes and goes within a look is no server, but a client's port.
    const isSteady = (port: string) => this.#seen.includes(port) === seen.includes(port);
    const before = this.#programs ?? seen;
    const all = new Set([...before, ...seen]);
    this.#programs = [...all].filter((port) => (isSteady(port) ? seen.includes(port) : before.includes(port))).sort(byNumber);
    [this.#seen, this.#seenText] = [seen, text];
    this.#tellHidden(this.#programs);
    await this.tell();
  }

  /** Clients from outside reach the pod, whoever listens beside it. */
  #tellHidden(programs: readonly string[]): void {
    const ofPods = new Set(this.#hostPorts().flatMap((one) => (one.onHost ? [] : portText(one))));
    const hidden = programs.filter((port) => ofPods.has(port));
    for (const port of hidden.filter((one) => !this.#hidden.includes(one))) {
      const message = `A host process listens on port ${port}, but a pod uses it as a hostPort and receives its traffic`;
      this.#options.warn('PortOfPod', message);
    }
    this.#hidden = hidden;
  }

  /**
   * The ports that the machine's server for Ingresses and Gateways can have: no program and no pod has them. From now on nobody else
   * gets them.
   */
  async claim(wanted: readonly number[]): Promise<{ usable: number[]; taken: number[] }> {
    const isKnown = (port: number) => this.#served.some((one) => one.port === port);
    const listeners = wanted.every(isKnown) ? [] : await readListeners(this.#options.executor, { processes: true });
    const programs = (await this.#foreign(listeners)).filter(({ protocol }) => protocol === 'TCP');
    const pods = this.#hostPorts().filter(({ protocol }) => protocol === 'TCP');
    const isTaken = (port: number) => [...programs, ...pods].some((one) => one.port === port);
    const usable = wanted.filter((port) => !isTaken(port)).sort((a, b) => a - b);
    this.#served = usable.map((port) => ({ port, protocol: 'TCP' }));
    return { usable, taken: wanted.filter(isTaken) };
  }

  /** Who keeps a new pod from having its host ports here, other pods aside. */
  holderOf(pod: Pod): PortHolder | undefined {
    const { node, services } = this.#options;
    const machine = { ...node(), metadata: { ...node().metadata, annotations: this.#annotations() } } as Node;
    for (const port of hostPortsOf(pod)) {
      const holder = holderOf(machine, port, pod, services.byIndex(serviceIndex, portKey(port)));
      if (holder) return holder;
    }
    return undefined;
  }

  /** The listeners, without those of the machine's server for Ingresses and Gateways. */
  async #foreign(listeners: readonly Listener[]): Promise<Listener[]> {
    const server = await this.#options.serverPid();
    const isServer = (pid: number) => server !== undefined && (pid === server || parentOf(pid) === server);
    return listeners.filter(({ pids }) => !pids.some(isServer));
  }

  /** Where clients of this machine reach a program. Pods on its network have told their ports themselves. */
  #openPorts(listeners: readonly Listener[]): string[] {
    const ofPods = new Set(this.#hostPorts().flatMap((one) => (one.onHost ? portKey(one) : [])));
    const found = listeners.filter((one) => isOpen(this.#options.node(), one.ip) && !ofPods.has(portKey(one)));
    return [...new Set(found.map(portText))].sort(byNumber).slice(0, toldMax);
  }

  #hostPorts() {
    const { hostPorts, node } = this.#options;
    return hostPorts.all().filter(({ ip }) => isOpen(node(), ip));
  }

  #annotations(): Record<string, string> {
    const others = this.#options.node().metadata.annotations;
    const served = this.#served.map(portText).join();
    return { ...others, [takenPortsAnnotation]: (this.#programs ?? []).join(), [servedPortsAnnotation]: served };
  }

  /** Tells the Node what has changed. */
  async tell(): Promise<void> {
    const { client, node } = this.#options;
    const { name, annotations: told, uid } = node().metadata;
    if (!uid) return;
    const now = this.#annotations();
    const changed = [takenPortsAnnotation, servedPortsAnnotation].filter((one) => (now[one] ?? '') !== (told?.[one] ?? ''));
    if (changed.length === 0) return;
    const annotations = Object.fromEntries(changed.map((one) => [one, now[one] || null]));
    await client.patch(nodes, name, 'strategic', { metadata: { annotations } }, { subresource: 'status' });
  }
}

const byNumber = (a: string, b: string) => Number.parseInt(a, 10) - Number.parseInt(b, 10) || (a < b ? -1 : 1);
