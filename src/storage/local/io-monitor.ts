/** Reports this node's volumes that are read-only or stalled: an annotation on the PersistentVolume and a Warning Event on the PVC. */

import type { IoProgress, LoopDevice } from '../../host/linux/file-systems/loop-devices.ts';
import { abortable, type Deferred, deferred } from '../../lib/async/deferred.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { type PodEvents, warnClaim } from '../../machinery/pods/pod-events.ts';
import { persistentVolumes } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import {
  type IoFault,
  type IoFaultType,
  ioFaultAnnotation,
  ioFaultFix,
  ioFaultReason,
  ioFaultText,
  ioFaultValue,
  stallTimeoutMs,
} from '../../machinery/volumes/io-fault.ts';
import { localVolumeOf, volumeFileName } from '../../machinery/volumes/local.ts';

export interface IoMonitorOptions {
  nodeName: string;
  /** All PersistentVolumes of the cluster. */
  volumes(): readonly PersistentVolume[];
  devices(): readonly LoopDevice[];
  /** The files of the volumes that the disk guard has frozen. They have no pending requests. */
  paused?(): readonly string[];
  client: Pick<Client, 'patch'>;
  events: PodEvents;
  clock: Clock;
  logger: Logger;
}

const pollIntervalMs = 2_500;

/** Requests that were pending at every poll since `sinceMs`, while the count of completed ones stayed the same. */
interface Wait {
  sinceMs: number;
  completed: number;
}

export class IoMonitor {
  readonly #options: IoMonitorOptions;
  #waits = new Map<string, Wait>();
  #changed: Deferred<void> | undefined;

  constructor(options: IoMonitorOptions) {
    this.#options = options;
  }

  /** Resolves after the signal was aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    const health = new LoopHealth('volume I/O checks', logger);
    while (!signal.aborted) {
      try {
        await this.#sleepIfUnused(signal);
        await delay(clock, pollIntervalMs, signal);
        await this.#poll(signal);
        health.succeeded();
      } catch (error) {
        health.failed(error);
        if (!signal.aborted) logger.warn({ error }, 'failed to check volumes for I/O faults; retrying');
      }
    }
  }

  /** Must be called when a PersistentVolume changes. */
  wake(): void {
    this.#changed?.resolve();
  }

  /** A node without volumes has nothing to poll. */
  async #sleepIfUnused(signal: AbortSignal): Promise<void> {
    const { nodeName, volumes } = this.#options;
    if (volumes().some((volume) => localVolumeOf(volume)?.node === nodeName)) return;

    this.#waits.clear();
    this.#changed = deferred();
    await abortable(this.#changed.promise, signal);
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const { nodeName, volumes, devices, logger } = this.#options;
    const own = volumes().flatMap((volume) => {
      const local = localVolumeOf(volume);
      return local?.node === nodeName ? [{ volume, file: volumeFileName(local.handle) }] : [];
    });
    const faults = this.#faultsOf(own.length > 0 ? devices() : []);
    for (const { volume, file } of own) {
      const type = faults.get(file);
      await this.#report(volume, type && { type, node: nodeName }, signal).catch((error) => {
        if (!signal.aborted) logger.warn({ volume: volume.metadata.name, error }, 'failed to report an I/O fault; retrying');
      });
    }
  }

  /** The faults by the name of the backing file. */
  #faultsOf(devices: readonly LoopDevice[]): Map<string, IoFaultType> {
    const nowMs = this.#options.clock.monotonicMs();
    const waits = new Map<string, Wait>();
    const isStalled = (key: string, { isPending, completed }: IoProgress): boolean => {
      if (!isPending) return false;
      const before = this.#waits.get(key);
      const sinceMs = before?.completed === completed ? before.sinceMs : nowMs;
      waits.set(key, { sinceMs, completed });
      return nowMs - sinceMs >= stallTimeoutMs;
    };
    const faults = new Map<string, IoFaultType>();
    for (const { name, file, isReadOnly, all, writes } of devices) {
      const stalls = [isStalled(`${name}/all`, all), isStalled(`${name}/writes`, writes)];
      if (isReadOnly) faults.set(file, 'ReadOnly');
      else if (stalls.includes(true)) faults.set(file, 'Stalled');
    }
    for (const file of this.#options.paused?.() ?? []) if (!faults.has(file)) faults.set(file, 'Stalled');
    this.#waits = waits;
    return faults;
  }

  async #report(volume: PersistentVolume, fault: IoFault | undefined, signal: AbortSignal): Promise<void> {
    const { client, events } = this.#options;
    const { metadata } = volume;
    const value = fault ? ioFaultValue(fault) : null;
    if (value === (metadata.annotations?.[ioFaultAnnotation] ?? null)) return;
    const patch = { metadata: { uid: metadata.uid, annotations: { [ioFaultAnnotation]: value } } };
    await ifFound(client.patch(persistentVolumes, metadata.name, 'merge', patch, { subresource: 'status', signal }));
    if (fault) warnClaim(events, volume, ioFaultReason(fault), `the volume ${ioFaultText(fault)}; ${ioFaultFix(fault)}`);
  }
}
