/**
 * The node's DRA drivers, which register like CSI drivers. The ResourceSlices of a driver that is gone are removed after a delay,
 * so that no more pods are scheduled for its devices.
 */

import { retryUntilAborted } from '../../../lib/async/retry.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { cutText } from '../../../lib/text/cut-text.ts';
import { type Clock, delayUnlessAborted, type Timer } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { resourceSlices } from '../../../machinery/resources/resources.ts';
import { ifFound } from '../../../machinery/values/status.ts';
import { call, callServerStream } from '../../../protocols/grpc/client.ts';
import type { MessageOf } from '../../../protocols/grpc/wire.ts';
import { AgentError } from '../../errors.ts';
import {
  type ClaimRef,
  claimCalls,
  claimServices,
  healthCall,
  healthNames,
  healthServices,
  type PreparedDevice,
} from './driver-calls.ts';

export interface ClaimDriversOptions {
  nodeName: string;
  client: Client;
  clock: Clock;
  logger: Logger;
  /** Called when a driver reports device health. */
  onHealth?(): void;
  /** Called when a driver registers. Pods may be waiting for it. */
  onRegistered?(): void;
}

interface Plugin {
  socket: string;
  service: string;
  /** Aborted when the driver is gone. */
  end: AbortController;
}

/** Keyed by claim uid. */
type Results = Record<string, { error?: string; devices?: PreparedDevice[] }>;

/** The health of a device, as in a container's status. */
export interface DeviceHealth {
  /** `Healthy`, `Unhealthy` or `Unknown`. */
  health: string;
  message?: string;
}

/** The kubelet's own limit: drivers may have to reset a device first. */
const callMs = 45_000;
/** Long enough for a driver to restart. */
const goneMs = 30_000;
const retryMs = 10_000;
/** How long a health report is valid, unless the driver specifies otherwise. */
const healthSeconds = 30;
/** The API's limit for a device health message. Longer ones are truncated. */
const messageMax = 1_024;
const shortened = (message: string) => (message.length > messageMax ? `${cutText(message, messageMax - 3)}...` : message);

export class ClaimDrivers {
  readonly #options: ClaimDriversOptions;
  /** Keyed by driver, the latest last: an update may start a new one before the old one ends. */
  readonly #plugins = new Map<string, Plugin[]>();
  readonly #removals = new Map<string, Timer>();
  readonly #stop = new AbortController();
  /** Keyed by `DRIVER/POOL/DEVICE`, until a monotonic time. */
  readonly #health = new Map<string, { reported: DeviceHealth; untilMs: number }>();

  constructor(options: ClaimDriversOptions) {
    this.#options = options;
  }

  /** An earlier agent may have known drivers that do not come back. */
  start(): void {
    this.#removeLater('');
  }

  stop(): void {
    this.#stop.abort(new Error('the agent is stopping'));
    for (const timer of this.#removals.values()) timer.cancel();
  }

  /** Returns the function that deregisters it. AgentError 'Device' if it has no supported version. */
  register(driver: string, socket: string, services: readonly string[]): () => void {
    const known = Object.entries(claimServices).find(([name]) => services.includes(name));
    if (!known) {
      const wanted = Object.keys(claimServices).join(' or ');
      throw new AgentError('Device', `DRA driver ${driver} offers ${services.join(', ') || 'no service'}, but none of ${wanted}`);
    }
    const plugin: Plugin = { socket, service: known[1], end: new AbortController() };
    this.#plugins.set(driver, [...(this.#plugins.get(driver) ?? []), plugin]);
    this.#removals.get(driver)?.cancel();
    this.#removals.delete(driver);
    this.#options.logger.info({ driver }, 'DRA driver registered');
    const health = healthServices.find((name) => services.includes(name));
    if (health) void this.#watchHealth(driver, plugin, health);
    this.#options.onRegistered?.();
    return () => this.#forget(driver, plugin);
  }

  healthOf(driver: string, pool: string, device: string): DeviceHealth {
    const known = this.#health.get(`${driver}/${pool}/${device}`);
    return known && this.#options.clock.monotonicMs() < known.untilMs ? known.reported : { health: 'Unknown' };
  }

  /** Never rejects. */
  async #watchHealth(driver: string, { socket, end }: Plugin, service: string): Promise<void> {
    const { clock, logger } = this.#options;
    const signal = AbortSignal.any([end.signal, this.#stop.signal]);
    const onResponse = ({ devices = [] }: MessageOf<(typeof healthCall)[1]>) => {
      for (const key of this.#health.keys()) if (key.startsWith(`${driver}/`)) this.#health.delete(key);
      for (const { device = {}, health = 0, healthCheckTimeoutSeconds: seconds = 0, message = '' } of devices) {
        const untilMs = clock.monotonicMs() + (seconds > 0 ? seconds : healthSeconds) * 1_000;
        const reported = { health: healthNames[health] ?? 'Unknown', ...(message && { message: shortened(message) }) };
        this.#health.set(`${driver}/${device.poolName}/${device.deviceName}`, { reported, untilMs });
      }
      this.#options.onHealth?.();
    };
    while (!signal.aborted) {
      try {
        await callServerStream(socket, `${service}/NodeWatchResources`, healthCall, {}, { signal, onResponse });
      } catch (error) {
        if (!signal.aborted) logger.debug({ driver, error }, 'DRA driver does not report device health');
      }
      await delayUnlessAborted(clock, retryMs, signal);
    }
  }

  /** Resolves with the devices of each claim. AgentError 'Device', which names the driver, unless all are prepared. */
  async prepare(driver: string, claims: readonly ClaimRef[], signal: AbortSignal): Promise<Map<string, PreparedDevice[]>> {
    const response = await this.#request(driver, 'NodePrepareResources', claims, signal);
    return new Map(claims.map(({ uid }) => [uid, response[uid]!.devices ?? []]));
  }

  /** AgentError 'Device' unless all are unprepared. */
  async unprepare(driver: string, claims: readonly ClaimRef[], signal: AbortSignal): Promise<void> {
    await this.#request(driver, 'NodeUnprepareResources', claims, signal);
  }

  /** AgentError 'Device' if the driver is not registered. */
  demand(driver: string): Plugin {
    const plugin = this.#plugins.get(driver)?.at(-1);
    if (!plugin) throw new AgentError('Device', `DRA driver ${driver} is not registered`);
    return plugin;
  }

  async #request(
    driver: string,
    name: keyof typeof claimCalls,
    claims: readonly ClaimRef[],
    signal: AbortSignal,
  ): Promise<Results> {
    const { socket, service } = this.demand(driver);
    const complain = (what: string, cause?: unknown) =>
      new AgentError('Device', `DRA driver ${driver}: ${name}: ${what}`, { driver }, cause);
    const options = { timeoutMs: callMs, signal: AbortSignal.any([signal, this.#stop.signal]) };
    const response = await call(socket, `${service}/${name}`, claimCalls[name], { claims: [...claims] }, options).catch(
      (error: unknown) => {
        signal.throwIfAborted();
        throw complain(errorMessage(error), error);
      },
    );
    const given: Results = response.claims ?? {};
    for (const { uid, name: claim } of claims) {
      const error = given[uid] ? given[uid].error : 'the driver returned no result for this claim';
      if (error) throw complain(`ResourceClaim ${claim}: ${error}`);
    }
    return given;
  }

  #forget(driver: string, plugin: Plugin): void {
    plugin.end.abort(new Error('the driver was unregistered'));
    const left = this.#plugins.get(driver)?.filter((each) => each !== plugin) ?? [];
    if (left.length > 0) return void this.#plugins.set(driver, left);
    this.#plugins.delete(driver);
    this.#removeLater(driver);
  }

  #removeLater(driver: string): void {
    this.#removals.get(driver)?.cancel();
    const timer = this.#options.clock.setTimer(goneMs, () => {
      this.#removals.delete(driver);
      void this.#removeSlices();
    });
    this.#removals.set(driver, timer);
  }

  /** Removes the ResourceSlices of this node whose drivers are gone for too long. Tried again until it is done; never rejects. */
  async #removeSlices(): Promise<void> {
    const { client, clock, logger, nodeName } = this.#options;
    const { signal } = this.#stop;
    const onRetry = (error: unknown) =>
      logger.debug({ error }, 'failed to remove the ResourceSlices of unregistered DRA drivers; retrying');

    await retryUntilAborted({ clock, delayMs: retryMs, onRetry, signal }, async () => {
      const { items } = await client.list(resourceSlices, { fieldSelector: `spec.nodeName=${nodeName}`, signal });
      for (const { metadata, spec } of items) {
        if (this.#plugins.has(spec.driver) || this.#removals.has(spec.driver)) continue;
        logger.info({ driver: spec.driver, slice: metadata.name }, 'removed the ResourceSlice of an unregistered DRA driver');
        await ifFound(client.delete(resourceSlices, metadata.name, { signal }));
      }
    });
  }
}
