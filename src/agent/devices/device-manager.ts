/**
 * Gives the machine's devices to containers: those of device plugins, and those that the configuration names. What a pod has stands in its
 * record, which is on disk before a container starts; so neither agents nor plugins that restart lose a device or give it away twice.
 */
import { join } from 'node:path';
import type { Clock, Timer } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { DeviceState } from '../../machinery/device-users.ts';
import type { Container, Pod } from '../../machinery/types.ts';
import { isUncertain } from '../../protocols/grpc/grpc-error.ts';
import type { GrpcServer } from '../../protocols/grpc/server.ts';
import { AgentError, isAgentError } from '../errors.ts';
import { containersOf } from '../pod-facts/pod-context.ts';
import type { GivenDevices } from '../pod-facts/pod-devices.ts';
import type { ContainerEdits, EditSource } from '../runtime/container-edits.ts';
import { answerEdits } from './answer-edits.ts';
import type { ClaimedDevices } from './claims/claimed-devices.ts';
import { type CdiSource, type ConfiguredDevice, ConfiguredDevices } from './configured-devices.ts';
import { DevicePlugins } from './device-plugins.ts';
import type { DeviceSource } from './device-source.ts';
import { KnownDevices } from './known-devices.ts';
import { servePodResources } from './pod-resources.ts';
import { type Device, type DeviceHolder, pick, Stock } from './stock.ts';

/** A container that cannot go on without its device. */
export interface DeviceLoss {
  container: string;
  message: string;
  /** False: the device is back, but only a new start of the container can use it. */
  isGone: boolean;
}

/** The pods, when something happens to their devices. */
export interface DeviceUsers {
  /** A container that waits may be able to start. */
  retry(podUid: string): void;
  lose(podUid: string, loss: DeviceLoss): void;
  /** The processors that containers can have for themselves. */
  processors(): readonly number[];
  /** The machine has other devices, or others have them. */
  changed(): void;
}

export interface DeviceManagerOptions {
  configured: readonly ConfiguredDevice[];
  cdi: CdiSource;
  claims: Pick<ClaimedDevices, 'devicesOf'>;
  /** `/var/lib/kubelet`, as it is on this machine. */
  kubelet: string;
  /** Where a path of a kubelet's machine is on this one. */
  onMachine: (path: string) => string;
  dataDir: string;
  clock: Clock;
  logger: Logger;
  /** Tells people, in an event of the Node. */
  warn: (reason: string, message: string) => void;
}

interface Lack {
  resource: string;
  wanted: number;
  available: number;
}

/** How long a pod waits for a device whose plugin is not there either. */
const patienceMs = 60_000;

export class DeviceManager {
  readonly stock = new Stock();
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
    const onDevices = (resource: string, devices: readonly Device[]) => this.#told(resource, devices);
    this.#configured = new ConfiguredDevices({ devices: configured, cdi, clock, onDevices });
    this.plugins = new DevicePlugins({ folder: join(kubelet, 'device-plugins'), clock, logger, warn, onDevices });
    this.#known = new KnownDevices({ dataDir, clock, logger });
  }

  /** Resolves when it knows the devices that the agent before has known. */
  async start(): Promise<void> {
    await this.#configured.start();
    for (const [resource, devices] of Object.entries(await this.#known.read()))
      if (!this.#configured.has(resource)) this.plugins.expect(resource, devices);
    try {
      await this.plugins.start();
      const folder = join(this.#options.kubelet, 'pod-resources');
      this.#podResources = await servePodResources(
        folder,
        this.stock,
        this.#options.claims,
        () => this.#users?.processors() ?? [],
      );
    } catch (error) {
      this.#options.warn('DevicePluginsUnavailable', `device plugin registration is unavailable: ${errorMessage(error)}`);
    }
  }

  /** Pods hear of their devices from now on. */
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

  /** Keyed by resource: how many the machine has, and how many of them work. */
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

  /** Takes over a pod that ran before this agent started. */
  adopt(podUid: string, record: DeviceHolder): void {
    this.stock.hold(podUid, record);
  }

  release(podUid: string): void {
    this.stock.release(podUid);
    this.#waiting.delete(podUid);
    this.#users?.changed();
  }

  /** Chooses devices for a new pod and notes them in its record. Returns, in the words of a kubelet, why the pod cannot have them. */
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

  /** Asks the plugin as early as a kubelet does. One that is away or hangs is asked again when the container starts. */
  async #allocate(resource: string, given: GivenDevices, signal: AbortSignal): Promise<string | undefined> {
    const source = this.#sourceOf(resource);
    if (!source?.isLasting || given.answer) return undefined;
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
      throw new AgentError('Device', this.#complaint(uid, container.name, lack.resource));
    }
    const edits: ContainerEdits[] = [];
    for (const [resource, given] of Object.entries(this.stock.heldBy(uid)[container.name] ?? {})) {
      const source = this.#sourceOf(resource);
      if (!source) throw new AgentError('Device', `${resource}: its device plugin has not registered yet`);
      const answer = given.answer ?? (await source.allocate(given.ids, signal));
      if (source.isLasting) given.answer = answer;
      await source.prepare(given.ids, signal);
      const files = this.#configured.identityOf(given.ids);
      if (files !== undefined) given.files = files;
      edits.push(await answerEdits(answer, this.#options.onMachine));
    }
    this.#waiting.delete(uid);
    this.#users?.changed();
    return edits;
  };

  /** Gives the container what it lacks; returns what is missing. */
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
      // Meanwhile others may have taken some.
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

  #told(resource: string, devices: readonly Device[]): void {
    const { warn } = this.#options;
    const before = this.stock.devicesOf(resource);
    this.stock.tell(resource, devices);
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

  /** Looks for containers whose device was pulled out. Those of plugins may only seem ill, and go on. */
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
    this.#suspects.set(key, this.#options.clock.setTimer(this.#sourceOf(resource)?.patienceMs ?? patienceMs, judge));
  }

  #lossOf(podUid: string, container: string, resource: string): DeviceLoss | undefined {
    const given = this.stock.heldBy(podUid)[container]?.[resource];
    if (!given) return undefined;
    const devices = this.stock.devicesOf(resource);
    if (given.ids.some((id) => !devices?.get(id)?.healthy))
      return { container, message: this.#complaint(podUid, container, resource), isGone: true };
    if (given.files === undefined || given.files === this.#configured.identityOf(given.ids)) return undefined;
    return { container, message: `${resource}: ${given.ids.join(', ')} was reconnected`, isGone: false };
  }

  #complaint(podUid: string, container: string, resource: string): string {
    const { ids = [] } = this.stock.heldBy(podUid)[container]?.[resource] ?? {};
    const problem = this.#configured.has(resource) ? this.#configured.problemOf(ids) : undefined;
    return `${resource}: ${problem ?? `${ids.join(', ') || 'the device'} is unhealthy, and no other device is available`}`;
  }
}
