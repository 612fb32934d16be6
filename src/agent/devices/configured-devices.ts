/** Devices from `agent.devices`, which need no plugin. A device is healthy while all its files exist. */

import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { isQualifiedDevice } from '../../machinery/devices/cdi-names.ts';
import { type ConfiguredDevice, type DevicePath, devicePath } from '../../machinery/settings/devices.ts';
import type { DeviceResponse } from '../pod-facts/pod-devices.ts';
import type { PodRuntime } from '../runtime/types.ts';
import { deviceFiles, identityOf } from './device-files.ts';
import type { Device } from './device-inventory.ts';
import type { DeviceSource } from './device-source.ts';
import { PathWatch } from './path-watch.ts';

/** The node's CDI devices. */
export interface CdiSource extends Pick<PodRuntime, 'cdiEdits'> {
  /** CDI spec directories. */
  dirs: readonly string[];
}

export interface ConfiguredDevicesOptions {
  devices: readonly ConfiguredDevice[];
  cdi: CdiSource;
  clock: Clock;
  onDevices: (resource: string, devices: readonly Device[]) => void;
}

interface Known {
  paths: DevicePath[];
  cdiDevices: string[];
  /** The result of identityOf; undefined if the device is missing. */
  identity?: string;
  /** Why the device is missing. */
  problem?: string;
}

export class ConfiguredDevices implements DeviceSource {
  readonly timeoutMs = 2_000;
  readonly isAllocatedOnce = false;
  readonly #options: ConfiguredDevicesOptions;
  /** Keyed by the id of the device. */
  readonly #known = new Map<string, Known>();
  readonly #watch: PathWatch;
  #reported = new Map<string, string>();

  constructor(options: ConfiguredDevicesOptions) {
    this.#options = options;
    for (const { paths, count } of options.devices) {
      const cdiDevices = paths.filter(isQualifiedDevice);
      const known = { paths: paths.filter((path) => !isQualifiedDevice(path)).map(devicePath), cdiDevices };
      for (const id of idsOf(paths, count)) this.#known.set(id, known);
    }
    const paths = [...new Set(this.#known.values())].flatMap((known) => [
      ...known.paths.map(({ hostPath }) => hostPath),
      ...(known.cdiDevices.length > 0 ? options.cdi.dirs.map((dir) => join(dir, 'any')) : []),
    ]);
    this.#watch = new PathWatch(paths, options.clock, () => this.#scan());
  }

  has(resource: string): boolean {
    return this.#options.devices.some(({ name }) => name === resource);
  }

  /** Resolves once the devices are first reported. */
  async start(): Promise<void> {
    if (this.#options.devices.length > 0) await this.#watch.start();
  }

  stop(): Promise<void> {
    return this.#watch.stop();
  }

  /** The current identity of the devices, for later comparison; undefined if any is missing. */
  identityOf(ids: readonly string[]): string | undefined {
    const identities = ids.map((id) => this.#known.get(id)?.identity);
    return identities.includes(undefined) ? undefined : [...new Set(identities)].sort().join();
  }

  /** Why one of the devices is missing. */
  problemOf(ids: readonly string[]): string | undefined {
    const problems = ids.map((id) => (this.#known.has(id) ? this.#known.get(id)?.problem : `${id} is no longer configured`));
    return problems.find((problem) => problem !== undefined);
  }

  async prefer(): Promise<undefined> {}

  async allocate(ids: readonly string[]): Promise<DeviceResponse> {
    const chosen = [...new Set(ids.map((id) => this.#known.get(id)))].flatMap((known) => known ?? []);
    return {
      devices: chosen.flatMap(({ paths }) => paths),
      cdiDevices: chosen.flatMap(({ cdiDevices }) => cdiDevices.map((name) => ({ name }))),
    };
  }

  async prepare(): Promise<void> {}

  async #scan(): Promise<void> {
    const { devices, cdi, onDevices } = this.#options;
    for (const known of new Set(this.#known.values())) {
      try {
        const files = await Promise.all(known.paths.map(deviceFiles));
        const edits = await cdi.cdiEdits(known.cdiDevices);
        known.identity = identityOf([...files.flat(), ...edits.flatMap(({ deviceNodes = [] }) => deviceNodes)]);
        delete known.problem;
      } catch (error) {
        known.problem = errorMessage(error);
        delete known.identity;
      }
    }
    for (const resource of new Set(devices.map(({ name }) => name))) {
      const ids = devices.flatMap(({ name, paths, count }) => (name === resource ? idsOf(paths, count) : []));
      const now = JSON.stringify(ids.map((id) => this.#known.get(id)?.identity ?? null));
      if (now === this.#reported.get(resource)) continue;
      this.#reported.set(resource, now);
      const states = ids.map((id) => ({ id, healthy: this.#known.get(id)?.identity !== undefined }));
      onDevices(resource, states);
    }
  }
}

/** One id per concurrent user of the device: its first path, with a number for all but the first. */
function idsOf([path = '']: readonly string[], count: number): string[] {
  const { hostPath } = devicePath(path);
  return Array.from({ length: count }, (_, index) => (index === 0 ? hostPath : `${hostPath}#${index + 1}`));
}
