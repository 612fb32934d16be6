/**
 * The node's device plugins. Each registers on the kubelet socket or through the plugin registry directory
 * (../../storage/csi/drivers.ts), and again after it or the agent restarts. Its devices stay known until then.
 */
import { mkdir, readdir, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted, type Timer } from '../../lib/time/clock.ts';
import { isExtendedResource } from '../../machinery/pods/pod-resources.ts';
import { GrpcError } from '../../protocols/grpc/grpc-error.ts';
import { type GrpcServer, served, serveGrpc } from '../../protocols/grpc/server.ts';
import type { Device } from './device-inventory.ts';
import { DevicePlugin } from './device-plugin.ts';
import { type PluginOptions, pluginVersion, type RegisterRequest, registerCall, registerName } from './plugin-calls.ts';

export interface DevicePluginsOptions {
  /** The path of `/var/lib/kubelet/device-plugins` on this host. */
  dir: string;
  clock: Clock;
  logger: Logger;
  /** Records a Node event. */
  warn: (reason: string, message: string) => void;
  /** An empty list means that the plugin is gone for good. */
  onDevices: (resource: string, devices: readonly Device[]) => void;
}

/** Plugins report their devices at once and restart within this time, so a shorter outage is not reported. */
const restartMs = 10_000;
/** A plugin that is down for longer is not expected back, as in the kubelet. */
const goneMs = 5 * 60_000;
const retryMs = 2_000;

interface Entry {
  devices: readonly Device[];
  plugin?: DevicePlugin;
  /** Aborted when the plugin is replaced or gone for good. */
  stop: AbortController;
  /** Run while the plugin has not reported its devices: one marks them unhealthy, the other removes them. */
  timeouts: Timer[];
}

export class DevicePlugins {
  readonly #options: DevicePluginsOptions;
  readonly #entries = new Map<string, Entry>();
  #server: GrpcServer | undefined;
  #stopped = false;

  constructor(options: DevicePluginsOptions) {
    this.#options = options;
  }

  /** Opens the socket. Plugins re-register when they see their sockets removed, or the new one. */
  async start(): Promise<void> {
    const { dir } = this.#options;
    await mkdir(dir, { recursive: true });
    for (const entry of await readdir(dir, { withFileTypes: true }))
      if (entry.isSocket()) await rm(join(dir, entry.name), { force: true });
    const register = served(registerCall, async (request) => this.#serveRegister(request));
    this.#server = await serveGrpc(join(dir, 'kubelet.sock'), (name) => (name === registerName ? register : undefined));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    for (const entry of this.#entries.values()) this.#discard(entry);
    await this.#server?.close();
  }

  /** The resource's plugin; undefined while there is none. */
  get(resource: string): DevicePlugin | undefined {
    return this.#entries.get(resource)?.plugin;
  }

  /** Restores devices from the previous agent. Their plugin is about to re-register. */
  expect(resource: string, devices: readonly Device[]): void {
    const entry: Entry = { devices, stop: new AbortController(), timeouts: [] };
    this.#entries.set(resource, entry);
    this.#options.onDevices(resource, devices);
    this.#startTimeouts(resource, entry);
  }

  /** GrpcError 'InvalidArgument', with the kubelet's message, for an invalid request. */
  #serveRegister({ version = '', endpoint = '', resourceName = '', options = {} }: RegisterRequest): object {
    const refuse = (why: string) => {
      const message = `rejected the registration of a device plugin (${endpoint || 'no endpoint'}): ${why}`;
      this.#options.warn('DevicePluginRefused', message);
      return new GrpcError('InvalidArgument', why);
    };
    if (version !== pluginVersion)
      throw refuse(`requested API version "${version}" is not supported by kubelet. Supported version is "${pluginVersion}"`);
    if (endpoint === '' || basename(endpoint) !== endpoint) throw refuse(`endpoint "${endpoint}" is not a valid socket name`);
    this.register(resourceName, join(this.#options.dir, endpoint), options);
    return {};
  }

  /** Registers a plugin from the plugin registry directory. GrpcError 'InvalidArgument', with the kubelet's message. */
  registerFromDir(resource: string, socket: string, versions: readonly string[]): void {
    if (!versions.includes(pluginVersion)) {
      const why = `manager version, ${pluginVersion}, is not among plugin supported versions [${versions.join(' ')}]`;
      throw new GrpcError('InvalidArgument', why);
    }
    this.register(resource, socket);
  }

  /** Without `options` they are fetched from the plugin. GrpcError 'InvalidArgument' for an invalid resource name. */
  register(resource: string, socket: string, options?: PluginOptions): void {
    const { logger } = this.#options;
    if (!isExtendedResource(resource)) throw new GrpcError('InvalidArgument', `the ResourceName "${resource}" is invalid`);
    if (this.#stopped) return;
    const previous = this.#entries.get(resource);
    if (previous) this.#discard(previous);
    const plugin = new DevicePlugin({ resource, socket, options, logger });
    const entry: Entry = { devices: previous?.devices ?? [], plugin, stop: new AbortController(), timeouts: [] };
    this.#entries.set(resource, entry);
    logger.info({ resource, socket: basename(socket) }, 'device plugin registered');
    this.#startTimeouts(resource, entry);
    void this.#watch(resource, entry, plugin);
  }

  /** Never rejects. */
  async #watch(resource: string, entry: Entry, plugin: DevicePlugin): Promise<void> {
    const { clock, logger } = this.#options;
    const { signal } = entry.stop;
    while (!signal.aborted) {
      try {
        await plugin.listAndWatch((devices) => this.#onDevices(resource, entry, devices), signal);
        logger.info({ resource }, 'device plugin closed its ListAndWatch stream');
      } catch (error) {
        if (signal.aborted) return;
        logger.info({ resource, why: errorMessage(error) }, 'device plugin is unreachable');
      }
      this.#startTimeouts(resource, entry);
      await delayUnlessAborted(clock, retryMs, signal);
    }
  }

  #onDevices(resource: string, entry: Entry, devices: readonly Device[]): void {
    for (const timer of entry.timeouts.splice(0)) timer.cancel();
    entry.devices = devices;
    this.#options.onDevices(resource, devices);
  }

  /** Timeouts that already run are kept, so that retries do not extend them. */
  #startTimeouts(resource: string, entry: Entry): void {
    if (entry.timeouts.length > 0) return;
    const { clock, onDevices, warn } = this.#options;
    const markUnhealthy = () => {
      const why = `the device plugin for ${resource} has not reported its devices for ${restartMs / 1000} s`;
      warn('DevicePluginAway', `${why}; new pods that need them wait until it does`);
      const devices = entry.devices.map((device) => ({ ...device, healthy: false }));
      onDevices(resource, devices);
    };
    const remove = () => {
      this.#discard(entry);
      this.#entries.delete(resource);
      onDevices(resource, []);
    };
    entry.timeouts.push(clock.setTimer(restartMs, markUnhealthy), clock.setTimer(goneMs, remove));
  }

  #discard(entry: Entry): void {
    for (const timer of entry.timeouts.splice(0)) timer.cancel();
    entry.stop.abort(new Error('the device plugin was replaced'));
  }
}
