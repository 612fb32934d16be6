/**
 * The CSI drivers on this node. Each puts a socket into the plugin registry directory, as for a kubelet. A restarted driver has a
 * new socket and registers again; one whose socket is gone is deregistered. An unresponsive driver delays no others.
 */
import { type FSWatcher, watch } from 'node:fs';
import { mkdir, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage, ignoring } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import { type CallName, type RequestOf, type ResponseOf, rpcCapabilitiesOf } from '../../protocols/csi/calls.ts';
import { type CallOptions, callRaw } from '../../protocols/grpc/client.ts';
import { isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { StorageError } from '../errors.ts';
import { callDriver } from './driver-call.ts';
import type { KubeletDir } from './kubelet-dir.ts';

export interface Driver {
  readonly name: string;
  /** The host path of the driver's socket. */
  readonly socket: string;
  /** The directory of its socket below `plugins`. */
  readonly dir: string;
  readonly node: ResponseOf<'csi.v1.Node/NodeGetInfo'>;
  /** See nodeAbilities. */
  readonly abilities: ReadonlySet<number>;
}

export interface DriversOptions {
  dir: KubeletDir;
  clock: Clock;
  logger: Logger;
  /** The UID of this node's Node. When it changes, the drivers must be published again. */
  nodeUid: () => string | undefined;
  /** Publishes this node's drivers. Retried until it succeeds. */
  publish: (drivers: readonly Driver[], signal: AbortSignal) => Promise<void>;
  /** Registers a device plugin, which may use the same mechanism. A thrown error is sent to the plugin. */
  registerDevices: (resource: string, socket: string, versions: readonly string[]) => void;
  /** Registers a DRA driver, and returns the function that deregisters it. A thrown error is sent to the driver. */
  registerClaims: (driver: string, socket: string, services: readonly string[]) => () => void;
}

/** A registration, by the path of its socket. */
interface Registration {
  /** Identifies the socket: a new one means that the driver has restarted. */
  id: string;
  driver?: Driver;
  /** Deregisters it from other components. */
  forget?: () => void;
}

const pollIntervalMs = 10_000;
/** A registration that takes longer is retried. */
const registerMs = 10_000;
const firstScanTimeoutMs = 3_000;
/** More sockets than this indicate a faulty driver. */
const registrationsMax = 100;

export class Drivers {
  readonly #options: DriversOptions;
  readonly #registrations = new Map<string, Registration>();
  readonly #poller: RepeatingTask;
  readonly #stop = new AbortController();
  /** The drivers as last published. */
  #published: string | undefined;
  #scanning: Promise<void> | undefined;
  #again = false;
  #hasScanned = false;

  constructor(options: DriversOptions) {
    this.#options = options;
    const { clock, logger } = options;
    const onError = (error: unknown) => this.#stop.signal.aborted || logger.warn({ error }, 'failed to scan for CSI drivers');
    this.#poller = new RepeatingTask({
      health: new LoopHealth('CSI drivers', logger),
      clock,
      intervalMs: pollIntervalMs,
      run: () => this.check(),
      onError,
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    const { dir } = this.#options;
    await mkdir(dir.registrations, { recursive: true });
    if (signal.aborted) return this.#stop.abort(signal.reason);

    const watcher = this.#watch(dir.registrations);
    this.#poller.start();
    await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }));
    this.#stop.abort(signal.reason);
    watcher?.close();
    await this.#poller.stop();
  }

  /** Undefined when the host is out of inotify watches. The directory is polled anyway. */
  #watch(dir: string): FSWatcher | undefined {
    try {
      const watcher = watch(dir, () => void this.check().catch(() => undefined));
      return watcher.on('error', () => watcher.close());
    } catch (error) {
      this.#options.logger.debug({ error }, 'cannot watch the plugin directory; new CSI drivers are detected late');
      return undefined;
    }
  }

  /** StorageError 'Volume', with the kubelet's message, when the driver has not registered. */
  get(name: string): Driver {
    const found = this.all().find((driver) => driver.name === name);
    if (found) return found;
    const finding = about({ type: 'driver-missing', driver: name });
    throw new StorageError('Volume', `driver name ${name} not found in the list of registered CSI drivers`, finding);
  }

  all(): Driver[] {
    return [...this.#registrations.values()].flatMap(({ driver }) => driver ?? []).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Rejects with StorageError 'Volume' or GrpcError. */
  async call<Name extends CallName>(
    driver: string,
    name: Name,
    request: RequestOf<Name>,
    options: CallOptions,
  ): Promise<ResponseOf<Name>> {
    return callDriver(this.get(driver).socket, name, request, options);
  }

  /** Like `call`, for encoded messages. */
  async callRaw(driver: string, name: CallName, request: Buffer, options: CallOptions): Promise<Buffer> {
    return callRaw(this.get(driver).socket, name, request, options);
  }

  /** Reconciles the registrations with the sockets. Resolves when new drivers have responded or failed. */
  check(): Promise<void> {
    this.#again = true;
    this.#scanning ??= (async () => {
      try {
        while (this.#again && !this.#stop.signal.aborted) {
          this.#again = false;
          await this.#scanOnce();
        }
      } finally {
        this.#scanning = undefined;
      }
    })();
    return this.#scanning;
  }

  async #scanOnce(): Promise<void> {
    const sockets = await socketsIn(this.#options.dir.registrations);
    for (const [path, { forget }] of this.#registrations) {
      if (sockets.has(path)) continue;
      this.#registrations.delete(path);
      forget?.();
    }
    const registering: Promise<void>[] = [];
    for (const [path, id] of sockets) {
      const known = this.#registrations.get(path);
      if (known?.id === id) continue;
      // A restarted driver is still the same driver, whose volumes are in use.
      const registration: Registration = { ...known, id };
      this.#registrations.set(path, registration);
      registering.push(this.#register(path, registration));
    }
    if (!this.#hasScanned) {
      // Avoids briefly unpublishing the drivers that the previous agent has published.
      await Promise.race([Promise.all(registering), delay(this.#options.clock, firstScanTimeoutMs, this.#stop.signal)]);
      this.#hasScanned = true;
    }
    await this.#publish();
  }

  async #register(path: string, registration: Registration): Promise<void> {
    const { dir, logger } = this.#options;
    const options = { timeoutMs: registerMs, signal: this.#stop.signal };
    try {
      const info = await callDriver(path, 'pluginregistration.Registration/GetInfo', {}, options);
      const { type, name = '', endpoint, supportedVersions = [] } = info;
      const notifyStatus = (error: string) => {
        const status = { pluginRegistered: error === '', error };
        return callDriver(path, 'pluginregistration.Registration/NotifyRegistrationStatus', status, options);
      };
      try {
        const socket = endpoint ? dir.onHost(endpoint) : path;
        if (type === 'DevicePlugin') {
          this.#options.registerDevices(name, socket, supportedVersions);
          return void (await notifyStatus(''));
        }
        if (type === 'DRAPlugin') {
          const forget = this.#options.registerClaims(name, socket, supportedVersions);
          registration.forget?.();
          registration.forget = forget;
          return void (await notifyStatus(''));
        }
        if (type !== 'CSIPlugin') throw new StorageError('Volume', `plugin type "${type}" is not supported`);
        const node = await callDriver(socket, 'csi.v1.Node/NodeGetInfo', {}, options);
        if (!node.nodeId) throw new StorageError('Volume', 'the driver returned no node ID');
        const abilities = rpcCapabilitiesOf(await callDriver(socket, 'csi.v1.Node/NodeGetCapabilities', {}, options));
        registration.driver = { name, socket, dir: dir.pluginDirOf(socket), node, abilities };
      } catch (error) {
        await notifyStatus(`RegisterPlugin error -- plugin registration failed with err: ${errorMessage(error)}`);
        throw error;
      }
      await this.#publish();
      await notifyStatus('');
      logger.info({ driver: name }, 'CSI driver registered');
    } catch (error) {
      if (this.#stop.signal.aborted) return;
      // The next scan retries.
      registration.id = '';
      const isGone = isGrpcError(error, 'Unavailable');
      logger[isGone ? 'debug' : 'warn']({ socket: path, error }, 'failed to register a CSI driver; retrying');
    }
  }

  async #publish(): Promise<void> {
    if (!this.#hasScanned) return;
    const drivers = this.all();
    const wanted = JSON.stringify([this.#options.nodeUid(), drivers.map(({ name, dir, node }) => [name, dir, node])]);
    if (wanted === this.#published) return;
    await this.#options.publish(drivers, this.#stop.signal);
    this.#published = wanted;
  }
}

/** The sockets in the directory and one level below, each with an ID that differs for a recreated socket. */
async function socketsIn(root: string): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const scan = async (dir: string, deeper: boolean): Promise<void> => {
    for (const entry of await readdir(dir, { withFileTypes: true })) {
      const path = join(dir, entry.name);
      if (entry.isDirectory() && deeper) await scan(path, false);
      if (!entry.isSocket() || found.size >= registrationsMax) continue;
      const id = await stat(path, { bigint: true }).catch(ignoring('ENOENT'));
      if (id) found.set(path, `${id.ino}/${id.ctimeNs}`);
    }
  };
  await scan(root, true);
  return found;
}
