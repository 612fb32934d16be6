/**
 * Checkpoints the last reported devices in `devices.json`. Plugins take a moment to re-register after an agent restart, and the
 * node must not appear to lack their devices meanwhile.
 */
import { join } from 'node:path';
import { readOptional, writeReplacing } from '../../host/linux/durable-file.ts';
import { CoalescingWriter } from '../../lib/async/coalescing-writer.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import * as shape from '../../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../../lib/files/stored-file.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Device } from './device-inventory.ts';

type Devices = Record<string, readonly Device[]>;

const format: FileFormat = {
  shape: shape.map(shape.list(shape.object())),
  fix: 'waiting for device plugins to report their devices',
};

const retryMs = 10_000;

export class KnownDevices {
  readonly #file: string;
  readonly #logger: Logger;
  readonly #writes: CoalescingWriter;
  #devices: Devices = {};

  constructor({ dataDir, clock, logger }: { dataDir: string; clock: Clock; logger: Logger }) {
    this.#file = join(dataDir, 'devices.json');
    this.#logger = logger;
    this.#writes = new CoalescingWriter({
      health: new LoopHealth('the device checkpoint', logger),
      write: () => writeReplacing(this.#file, JSON.stringify(this.#devices)),
      onError: (error) => logger.warn({ error }, 'failed to write the device checkpoint; retrying'),
      retry: (again) => void clock.setTimer(retryMs, again),
    });
  }

  async read(): Promise<Devices> {
    const text = await readOptional(this.#file);
    try {
      return parseStored<Devices>(this.#file, text, format) ?? {};
    } catch (error) {
      this.#logger.warn({ error }, 'failed to read the device checkpoint');
      return {};
    }
  }

  /** An empty list removes the resource. */
  set(resource: string, devices: readonly Device[]): void {
    const { [resource]: before, ...others } = this.#devices;
    if (JSON.stringify(before ?? []) === JSON.stringify(devices)) return;
    this.#devices = devices.length > 0 ? { ...others, [resource]: devices } : others;
    this.#writes.changed();
  }

  /** Resolves when everything is written, or the write has failed. */
  async close(): Promise<void> {
    await this.#writes.settled().catch(() => undefined);
  }
}
