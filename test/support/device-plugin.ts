/**
 * A strict device plugin for the kubelet API: it rejects calls for unknown or unhealthy devices, and a container start before its
 * devices were allocated. It can be made to hang, fail, lose devices and return garbage.
 */
import { join } from 'node:path';
import { pluginCalls, pluginService, pluginVersion, registerCall, registerName } from '../../src/agent/devices/plugin-calls.ts';
import type { DeviceResponse } from '../../src/agent/pod-facts/pod-devices.ts';
import { calls } from '../../src/protocols/csi/calls.ts';
import { call } from '../../src/protocols/grpc/client.ts';
import { GrpcError } from '../../src/protocols/grpc/grpc-error.ts';
import { type GrpcServer, type Served, served, serveGrpc } from '../../src/protocols/grpc/server.ts';

export interface DevicePluginOptions {
  resource: string;
  /** The local path of the kubelet's device plugin directory. */
  dir: string;
  /** What a container with these devices gets. */
  answer?: (ids: readonly string[]) => DeviceResponse;
  /** Its preferred devices. If omitted, it advertises no preference. */
  prefer?: (available: readonly string[], count: number) => string[];
  /** Requests a call before every container start. */
  preStart?: boolean;
}

export interface PluginCall {
  name: string;
  ids: string[];
}

export class TestDevicePlugin {
  readonly calls: PluginCall[] = [];
  /** Runs before each call, and may throw a GrpcError, or never resolve. */
  before: (call: PluginCall) => Promise<void> | void = () => {};
  readonly #options: DevicePluginOptions;
  readonly #allocated = new Set<string>();
  readonly #watchers = new Set<() => void>();
  #devices = new Map<string, string>();
  #server: GrpcServer | undefined;
  #starts = 0;

  constructor(options: DevicePluginOptions, ids: readonly string[]) {
    this.#options = options;
    this.#devices = new Map(ids.map((id) => [id, 'Healthy']));
  }

  /** Serves and registers, as after every start of a plugin. */
  async start(version = pluginVersion): Promise<void> {
    const { resource, dir, prefer, preStart = false } = this.#options;
    const endpoint = `test-${this.#starts++}.sock`;
    this.#server = await serveGrpc(join(dir, endpoint), (name) => this.#methods()[name.replace(`${pluginService}/`, '')]);
    const options = { preStartRequired: preStart, preferredAllocationAvailable: prefer !== undefined };
    const request = { version, endpoint, resourceName: resource, options };
    await call(join(dir, 'kubelet.sock'), registerName, registerCall, request, { timeoutMs: 30_000 });
  }

  /**
   * Serves and waits to be discovered through a socket in the registration directory, the newer mechanism. Resolves with the
   * kubelet's error, or '' once registered.
   */
  startInRegistry(registrations: string, versions = [pluginVersion]): Promise<string> {
    const { resource } = this.#options;
    const socket = join(registrations, `${resource.replace('/', '-')}-${this.#starts++}.sock`);
    return new Promise((resolve, reject) => {
      const registration: Record<string, Served> = {
        GetInfo: served(calls['pluginregistration.Registration/GetInfo'], async () => ({
          ...{ type: 'DevicePlugin', name: resource, supportedVersions: versions },
        })),
        NotifyRegistrationStatus: served(
          calls['pluginregistration.Registration/NotifyRegistrationStatus'],
          async ({ error = '' }) => {
            resolve(error);
            return {};
          },
        ),
      };
      const methods = { ...this.#methods(), ...registration };
      serveGrpc(socket, (name) => methods[name.slice(name.indexOf('/') + 1)]).then((server) => {
        this.#server = server;
      }, reject);
    });
  }

  /** Stops like a crash, without notification. */
  async stop(): Promise<void> {
    await this.#server?.close();
    this.#server = undefined;
  }

  /** Reports all of its devices again. Undefined removes the device. */
  set(id: string, health: 'Healthy' | 'Unhealthy' | undefined): void {
    if (health) this.#devices.set(id, health);
    else this.#devices.delete(id);
    for (const notify of this.#watchers) notify();
  }

  /** The devices of each call of this name. */
  asked(name: string): string[][] {
    return this.calls.filter((call) => call.name === name).map(({ ids }) => ids);
  }

  async #hear(name: string, ids: readonly string[] = []): Promise<void> {
    const call = { name, ids: [...ids] };
    this.calls.push(call);
    await this.before(call);
  }

  #methods(): Record<string, Served> {
    const { answer = () => ({}), prefer, preStart } = this.#options;
    return {
      GetDevicePluginOptions: served(pluginCalls.GetDevicePluginOptions, async () => ({})),
      ListAndWatch: served(pluginCalls.ListAndWatch, async (_, { send, signal }) => {
        await this.#hear('ListAndWatch');
        const notify = () =>
          send({
            devices: [...this.#devices].map(([ID, health], ID_) => ({ ID, health, topology: { nodes: [{ ID: ID_ % 2 }] } })),
          });
        notify();
        this.#watchers.add(notify);
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        this.#watchers.delete(notify);
        return undefined;
      }),
      GetPreferredAllocation: served(pluginCalls.GetPreferredAllocation, async ({ containerRequests = [] }) => {
        if (!prefer) throw new GrpcError('Unimplemented', 'it has said so');
        const [{ availableDeviceIDs = [], allocationSize = 0 } = {}] = containerRequests;
        await this.#hear('GetPreferredAllocation', availableDeviceIDs);
        return { containerResponses: [{ deviceIDs: prefer(availableDeviceIDs, allocationSize) }] };
      }),
      Allocate: served(pluginCalls.Allocate, async ({ containerRequests = [] }) => {
        const containerResponses = [];
        for (const { devicesIDs = [] } of containerRequests) {
          await this.#hear('Allocate', devicesIDs);
          this.#check(devicesIDs);
          for (const id of devicesIDs) this.#allocated.add(id);
          containerResponses.push(answer(devicesIDs));
        }
        return { containerResponses };
      }),
      PreStartContainer: served(pluginCalls.PreStartContainer, async ({ devicesIDs = [] }) => {
        await this.#hear('PreStartContainer', devicesIDs);
        if (!preStart) throw new GrpcError('Unimplemented', 'it has not asked for it');
        this.#check(devicesIDs);
        const early = devicesIDs.find((id) => !this.#allocated.has(id));
        if (early) throw new GrpcError('FailedPrecondition', `${early} was not allocated`);
        return {};
      }),
    };
  }

  #check(ids: readonly string[]): void {
    if (ids.length === 0 || new Set(ids).size !== ids.length) throw new GrpcError('InvalidArgument', 'no devices, or one twice');
    const wrong = ids.find((id) => this.#devices.get(id) !== 'Healthy');
    if (wrong) throw new GrpcError('InvalidArgument', `${wrong} cannot be allocated`);
  }
}
