/**
 * Assigns devices from plugins and the configuration to containers. Assignments are persisted in the pod's record before a
 * container starts, so no agent or plugin restart loses a device or assigns it twice.
 */
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import type { DeviceState } from '../../machinery/devices/device-users.ts';
import type { Container, Pod } from '../../machinery/kinds/types.ts';
import type { ConfiguredDevice } from '../../machinery/settings/devices.ts';
import { isUncertain } from '../../protocols/grpc/grpc-error.ts';
import type { GrpcServer } from '../../protocols/grpc/server.ts';
import { AgentError, isAgentError } from '../errors.ts';
import { containersOf } from '../pod-facts/pod-context.ts';
import type { AllocatedDevices } from '../pod-facts/pod-devices.ts';
import type { ContainerEdits, EditSource } from '../runtime/container-edits.ts';
import { allocateResponseEdits } from './allocate-response-edits.ts';
import type { ClaimedDevices } from './claims/claimed-devices.ts';
import { type CdiSource, ConfiguredDevices } from './configured-devices.ts';
import { type Device, type DeviceHolder, DeviceInventory, pick } from './device-inventory.ts';
import { DevicePlugins } from './device-plugins.ts';
import type { DeviceSource } from './device-source.ts';
import { KnownDevices } from './known-devices.ts';
import { servePodResources } from './pod-resources.ts';

/** A container that cannot continue without its device. */
export interface DeviceLoss {
  container: string;
  message: string;
  /** False: the device is back, but the container must restart to use it. */
  isGone: boolean;
}

/** Callbacks that notify pods of device changes. */
export interface DeviceUsers {
  /** A container that waits may be able to start. */
  retry(podUid: string): void;
  lose(podUid: string, loss: DeviceLoss): void;
  /** The CPUs that containers can get exclusively. */
  cpus(): readonly number[];
  /** The node's devices or their assignments have changed. */
  changed(): void;
}

export interface DeviceManagerOptions {
  configured: readonly ConfiguredDevice[];
  cdi: CdiSource;
  claims: Pick<ClaimedDevices, 'devicesOf'>;
  /** The path of `/var/lib/kubelet` on this host. */
  kubelet: string;
  /** Maps a standard kubelet path to this host. */
  onHost: (path: string) => string;
  dataDir: string;
  clock: Clock;
  logger: Logger;
  /** Records a Node event. */
  warn: (reason: string, message: string) => void;
}

interface Lack {
  resource: string;
  wanted: number;
  available: number;
}

/** How long a pod waits for a device whose plugin is also missing. */
const timeoutMs = 60_000;

export class DeviceManager {
  readonly stock = new DeviceInventory();
  readonly plugins: DevicePlugins;
  readonly #options: DeviceManagerOptions;
  readonly #configured: ConfiguredDevices;
  readonly #known: KnownDevices;
  /** Pods with a container that waits for a device. */
  readonly #waiting = new Set<string>();
  /** Containers whose device may be gone for good, by pod, container and resource. */
  readonly #suspects = new Map<string, Timer>();
  #users: DeviceUsers | undefined;
  #podResources: GrpcServer | undefined;

  constructor(options: DeviceManagerOptions) {
    this.#options = options;
    const { configured, cdi, kubelet, clock, logger, warn, dataDir } = options;
    const onDevices = (resource: string, devices: readonly Device[]) => this.#onDevices(resource, devices);
    this.#configured = new ConfiguredDevices({ devices: configured, cdi, clock, onDevices });
    this.plugins = new DevicePlugins({ dir: join(kubelet, 'device-plugins'), clock, logger, warn, onDevices });
    this.#known = new KnownDevices({ dataDir, clock, logger });
  }

  /** Resolves once the previous agent's devices are loaded. */
  async start(): Promise<void> {
    await this.#configured.start();
    for (const [resource, devices] of Object.entries(await this.#known.read()))
      if (!this.#configured.has(resource)) this.plugins.expect(resource, devices);
    try {
      await this.plugins.start();
      const dir = join(this.#options.kubelet, 'pod-resources');
      this.#podResources = await servePodResources(dir, this.stock, this.#options.claims, () => this.#users?.cpus() ?? []);
    } catch (error) {
      this.#options.warn('DevicePluginsUnavailable', `device plugin registration is unavailable: ${errorMessage(error)}`);
    }
  }

  /** Starts notifying pods of device changes. */
  follow(users: DeviceUsers): void {
    this.#users = users;
    for (const resource of this.stock.resources) this.#examine(resource);
    users.changed();
  }

  async stop(): Promise<void> {
    this.#users = undefined;
    for (const timer of this.#suspects.values()) timer.cancel();
    await this.plugins.stop();
    await this.#podResources?.close();
    await this.#configured.stop();
    await this.#known.close();
  }

  /** Total and healthy device counts, by resource. */
  amounts(): Map<string, { capacity: number; allocatable: number }> {
    return new Map(
      this.stock.resources.map((resource) => {
        const devices = [...this.stock.devicesOf(resource)!.values()];
        return [resource, { capacity: devices.length, allocatable: devices.filter(({ healthy }) => healthy).length }];
      }),
    );
  }

  /** The devices that pods have, and those that are missing. */
  states(): DeviceState[] {
    return this.stock.resources.flatMap((resource) => {
      const users = this.stock.usersOf(resource);
      return [...this.stock.devicesOf(resource)!.values()].flatMap(({ id: device, healthy }) => {
        const pod = this.stock.holder(users.get(device))?.pod.metadata;
        if (!healthy) return { resource, device };
        return pod ? { resource, device, pod: `${pod.namespace}/${pod.name}` } : [];
      });
    });
  }

  /** Adopts a pod that ran before this agent started. */
  adopt(podUid: string, record: DeviceHolder): void {
    this.stock.hold(podUid, record);
  }

  release(podUid: string): void {
    this.stock.release(podUid);
    this.#waiting.delete(podUid);
    this.#users?.changed();
  }

  /** Assigns devices to a new pod and stores them in its record. Returns the kubelet's rejection message on failure. */
  async admit(pod: Pod, record: DeviceHolder, signal: AbortSignal): Promise<string | undefined> {
    const uid = pod.metadata.uid!;
    this.stock.hold(uid, record);
    const problem = await this.#take(pod, signal);
    if (problem !== undefined) this.stock.refuse(uid);
    else if (record.devices) this.#users?.changed();
    return problem;
  }

  /** Returns what is missing, or why a plugin refuses. */
  async #take(pod: Pod, signal: AbortSignal): Promise<string | undefined> {
    for (const container of containersOf(pod)) {
      const lack = await this.#complete(pod, container, signal);
      if (lack) {
        const { resource, wanted, available } = lack;
        return `requested number of devices unavailable for ${resource}. Requested: ${wanted}, Available: ${available}`;
      }
      for (const [resource, given] of Object.entries(this.stock.heldBy(pod.metadata.uid!)[container.name] ?? {})) {
        const refusal = await this.#allocate(resource, given, signal);
        if (refusal !== undefined) return refusal;
      }
    }
    return undefined;
  }

  /** Calls Allocate at admission, like the kubelet. An unreachable or hung plugin is retried at container start. */
  async #allocate(resource: string, given: AllocatedDevices, signal: AbortSignal): Promise<string | undefined> {
    const source = this.#sourceOf(resource);
    if (!source?.isAllocatedOnce || given.answer) return undefined;
    try {
      given.answer = await source.allocate(given.ids, signal);
      return undefined;
    } catch (error) {
      if (!isAgentError(error, 'Device')) throw error;
      return isUncertain(error.cause) ? undefined : errorMessage(error.cause ?? error);
    }
  }

  /** AgentError 'Device' while a device or its plugin is missing. */
  readonly edits: EditSource = async (pod, container, signal) => {
    const uid = pod.metadata.uid!;
    if (this.stock.wantedBy(container).size === 0) return [];
    this.#waiting.add(uid);
    const lack = await this.#complete(pod, container, signal);
    if (lack) {
      this.#suspect(uid, container.name, lack.resource);
      throw new AgentError('Device', this.#problem(uid, container.name, lack.resource));
    }
    const edits: ContainerEdits[] = [];
    for (const [resource, given] of Object.entries(this.stock.heldBy(uid)[container.name] ?? {})) {
      const source = this.#sourceOf(resource);
      if (!source) throw new AgentError('Device', `${resource}: its device plugin has not registered yet`);
      const response = given.answer ?? (await source.allocate(given.ids, signal));
      if (source.isAllocatedOnce) given.answer = response;
      await source.prepare(given.ids, signal);
      const files = this.#configured.identityOf(given.ids);
      if (files !== undefined) given.files = files;
      edits.push(await allocateResponseEdits(response, this.#options.onHost));
    }
    this.#waiting.delete(uid);
    this.#users?.changed();
    return edits;
  };

  /** Assigns the devices that the container still needs; returns what is missing. */
  async #complete(pod: Pod, container: Container, signal: AbortSignal): Promise<Lack | undefined> {
    for (const [resource, wanted] of this.stock.wantedBy(container)) {
      const { kept, reusable, free, missing } = this.stock.choice(pod, container, resource);
      if (missing === 0) continue;
      const reused = reusable.slice(0, missing);
      const isOpen = missing > reused.length && free.length > missing - reused.length;
      const included = [...kept, ...reused];
      const preferred = isOpen
        ? await this.#sourceOf(resource)?.prefer({ available: [...included, ...free], included, count: wanted }, signal)
        : undefined;
      // Other pods may have taken some meanwhile.
      const choice = this.stock.choice(pod, container, resource);
      const ids = pick(choice, preferred);
      const available = choice.kept.length + choice.reusable.length + choice.free.length;
      if (!ids) return { resource, wanted, available };
      this.stock.give(pod, container, resource, ids);
    }
    return undefined;
  }

  #sourceOf(resource: string): DeviceSource | undefined {
    return this.#configured.has(resource) ? this.#configured : this.plugins.get(resource);
  }

  #onDevices(resource: string, devices: readonly Device[]): void {
    const { warn } = this.#options;
    const before = this.stock.devicesOf(resource);
    this.stock.report(resource, devices);
    this.#known.set(resource, devices);
    if (this.#configured.has(resource)) {
      const lost = devices.filter(({ id, healthy }) => !healthy && before?.get(id)?.healthy !== false);
      for (const problem of new Set(lost.map(({ id }) => this.#configured.problemOf([id]))))
        warn('DeviceGone', `${resource}: ${problem}`);
    }
    this.#examine(resource);
    for (const uid of this.#waiting) this.#users?.retry(uid);
    this.#users?.changed();
  }

  /** Finds containers whose device was unplugged. Plugin devices may only seem unhealthy, so their containers keep running. */
  #examine(resource: string): void {
    if (!this.#configured.has(resource)) return;
    for (const uid of new Set(this.stock.usersOf(resource).values()))
      for (const name of Object.keys(this.stock.heldBy(uid)))
        if (this.#lossOf(uid, name, resource)) this.#suspect(uid, name, resource);
  }

  /** The device may come back in a moment, as after a reset. */
  #suspect(podUid: string, container: string, resource: string): void {
    const key = [podUid, container, resource].join();
    if (!this.#users || this.#suspects.has(key)) return;
    const judge = () => {
      this.#suspects.delete(key);
      const loss = this.#lossOf(podUid, container, resource);
      if (loss) this.#users?.lose(podUid, loss);
    };
    this.#suspects.set(key, this.#options.clock.setTimer(this.#sourceOf(resource)?.timeoutMs ?? timeoutMs, judge));
  }

  #lossOf(podUid: string, container: string, resource: string): DeviceLoss | undefined {
    const given = this.stock.heldBy(podUid)[container]?.[resource];
    if (!given) return undefined;
    const devices = this.stock.devicesOf(resource);
    if (given.ids.some((id) => !devices?.get(id)?.healthy))
      return { container, message: this.#problem(podUid, container, resource), isGone: true };
    if (given.files === undefined || given.files === this.#configured.identityOf(given.ids)) return undefined;
    return { container, message: `${resource}: ${given.ids.join(', ')} was reconnected`, isGone: false };
  }

  #problem(podUid: string, container: string, resource: string): string {
    const { ids = [] } = this.stock.heldBy(podUid)[container]?.[resource] ?? {};
    const problem = this.#configured.has(resource) ? this.#configured.problemOf(ids) : undefined;
    return `${resource}: ${problem ?? `${ids.join(', ') || 'the device'} is unhealthy, and no other device is available`}`;
  }
}
