/** Client for one device plugin, as registered for one resource. */

import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { call, callServerStream, type Method } from '../../protocols/grpc/client.ts';
import type { MessageOf } from '../../protocols/grpc/wire.ts';
import { AgentError } from '../errors.ts';
import type { DeviceResponse } from '../pod-facts/pod-devices.ts';
import type { Device } from './device-inventory.ts';
import type { DevicePreference, DeviceSource } from './device-source.ts';
import { healthy, type PluginDevice, type PluginOptions, pluginCalls, pluginService } from './plugin-calls.ts';

export interface DevicePluginOptions {
  resource: string;
  socket: string;
  /** Unset: fetched from the plugin. */
  options?: PluginOptions | undefined;
  logger: Logger;
}

/** Short, because a preference is only an optimization. */
const preferMs = 5_000;
/** Some plugins program their device first. */
const allocateMs = 60_000;
/** The kubelet's own limit. */
const prepareMs = 30_000;

type Calls = typeof pluginCalls;

export class DevicePlugin implements DeviceSource {
  readonly timeoutMs = 60_000;
  readonly isAllocatedOnce = true;
  readonly #config: DevicePluginOptions;
  #options: PluginOptions | undefined;

  constructor(config: DevicePluginOptions) {
    this.#config = config;
    this.#options = config.options;
  }

  /** Reports each device list. Resolves when the plugin ends the stream; rejects with GrpcError or the signal's reason. */
  async listAndWatch(onDevices: (devices: Device[]) => void, signal: AbortSignal): Promise<void> {
    const { socket } = this.#config;
    this.#options ??= await this.#call('GetDevicePluginOptions', {}, preferMs, signal);
    const onResponse = ({ devices = [] }: { devices?: PluginDevice[] }) => onDevices(devices.flatMap(deviceOf));
    await callServerStream(socket, `${pluginService}/ListAndWatch`, pluginCalls.ListAndWatch, {}, { signal, onResponse });
  }

  async prefer({ available, included, count }: DevicePreference, signal: AbortSignal): Promise<readonly string[] | undefined> {
    if (!this.#options?.preferredAllocationAvailable) return undefined;
    const one = { availableDeviceIDs: [...available], mustIncludeDeviceIDs: [...included], allocationSize: count };
    try {
      const response = await this.#call('GetPreferredAllocation', { containerRequests: [one] }, preferMs, signal);
      return response.containerResponses?.[0]?.deviceIDs;
    } catch (error) {
      const { resource, logger } = this.#config;
      logger.warn({ resource, error }, 'GetPreferredAllocation failed; allocating any available devices');
      return undefined;
    }
  }

  async allocate(ids: readonly string[], signal: AbortSignal): Promise<DeviceResponse> {
    const request = { containerRequests: [{ devicesIDs: [...ids] }] };
    const { containerResponses = [] } = await this.#call('Allocate', request, allocateMs, signal);
    if (containerResponses.length !== 1) throw this.#problem(`${containerResponses.length} responses for one container`);
    return containerResponses[0]!;
  }

  async prepare(ids: readonly string[], signal: AbortSignal): Promise<void> {
    if (!this.#options?.preStartRequired) return;
    await this.#call('PreStartContainer', { devicesIDs: [...ids] }, prepareMs, signal);
  }

  async #call<Name extends keyof Calls>(
    name: Name,
    request: MessageOf<Calls[Name][0]>,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<MessageOf<Calls[Name][1]>> {
    const method: Method<Calls[Name][0], Calls[Name][1]> = pluginCalls[name];
    try {
      return await call(this.#config.socket, `${pluginService}/${name}`, method, request, { timeoutMs, signal });
    } catch (error) {
      signal.throwIfAborted();
      throw this.#problem(`${name}: ${errorMessage(error)}`, error);
    }
  }

  #problem(what: string, cause?: unknown): AgentError {
    return new AgentError('Device', `device plugin for ${this.#config.resource}: ${what}`, {}, cause);
  }
}

/** A device without an id cannot be allocated. */
function deviceOf({ ID: id = '', health, topology }: PluginDevice): Device[] {
  const numaNodes = topology?.nodes?.map(({ ID = 0 }) => ID);
  return id === '' ? [] : [{ id, healthy: health === healthy, ...(numaNodes?.length ? { numaNodes } : {}) }];
}
