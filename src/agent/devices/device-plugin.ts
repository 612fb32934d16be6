/** Client for one device plugin, as registered for one resource. */
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { call, callServerStream, type Method } from '../../protocols/grpc/client.ts';
import type { MessageOf, Shape } from '../../protocols/grpc/wire.ts';
import { AgentError } from '../errors.ts';
import type { DeviceAnswer } from '../pod-facts/pod-devices.ts';
import type { Device } from './device-inventory.ts';
import type { DeviceSource } from './device-source.ts';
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
  async follow(onDevices: (devices: Device[]) => void, signal: AbortSignal): Promise<void> {
    const { socket } = this.#config;
    this.#options ??= await this.#ask(
      'GetDevicePluginOptions',
      pluginCalls.GetDevicePluginOptions,
      {},
      { timeoutMs: preferMs, signal },
    );
    const onAnswer = ({ devices = [] }: { devices?: PluginDevice[] }) => onDevices(devices.flatMap(deviceOf));
    await callServerStream(socket, `${pluginService}/ListAndWatch`, pluginCalls.ListAndWatch, {}, { signal, onAnswer });
  }

  async prefer(
    { available, included, count }: Parameters<DeviceSource['prefer']>[0],
    signal: AbortSignal,
  ): ReturnType<DeviceSource['prefer']> {
    if (!this.#options?.preferredAllocationAvailable) return undefined;
    const one = { availableDeviceIDs: [...available], mustIncludeDeviceIDs: [...included], allocationSize: count };
    try {
      const answer = await this.#ask(
        'GetPreferredAllocation',
        pluginCalls.GetPreferredAllocation,
        { containerRequests: [one] },
        { timeoutMs: preferMs, signal },
      );
      return answer.containerResponses?.[0]?.deviceIDs;
    } catch (error) {
      const { resource, logger } = this.#config;
      logger.warn({ resource, error }, 'GetPreferredAllocation failed; allocating any available devices');
      return undefined;
    }
  }

  async allocate(ids: readonly string[], signal: AbortSignal): Promise<DeviceAnswer> {
    const request = { containerRequests: [{ devicesIDs: [...ids] }] };
    const { containerResponses = [] } = await this.#ask('Allocate', pluginCalls.Allocate, request, {
      timeoutMs: allocateMs,
      signal,
    });
    if (containerResponses.length !== 1) throw this.#problem(`${containerResponses.length} responses for one container`);
    return containerResponses[0]!;
  }

  async prepare(ids: readonly string[], signal: AbortSignal): Promise<void> {
    if (!this.#options?.preStartRequired) return;
    const request = { devicesIDs: [...ids] };
    await this.#ask('PreStartContainer', pluginCalls.PreStartContainer, request, { timeoutMs: prepareMs, signal });
  }

  async #ask<Asked extends Shape, Answered extends Shape>(
    name: string,
    method: Method<Asked, Answered>,
    request: MessageOf<Asked>,
    { timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal },
  ): Promise<MessageOf<Answered>> {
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
