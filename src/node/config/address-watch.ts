/** Notices that the machine has got another address while its daemon runs, as by DHCP. */
import { readFileSync } from 'node:fs';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { RepeatingTask } from '../../lib/repeating-task.ts';
import { type Devices, defaultDeviceIn, deviceOf, ownDevices, successorOf } from './addresses.ts';

/** The operating system takes a while to list hundreds of devices. */
const calmMs = 5_000;
/** The pause between looks while the address is missing. */
const lookMs = 1_000;
/** A new address counts when it is found so often in a row: a machine may have several for a moment. */
const looksMin = 3;

export interface AddressWatchOptions {
  address: string;
  onMoved: (address: string) => void;
  clock: Clock;
  logger: Logger;
  /** Left out: those of this machine. */
  look?: () => { devices: Devices; defaultDevice: string | undefined };
}

const lookAround = () => ({
  devices: ownDevices(),
  defaultDevice: defaultDeviceIn(readFileSync('/proc/net/route', 'utf8')),
});

export class AddressWatch {
  readonly #options: AddressWatchOptions;
  readonly #task: RepeatingTask;
  #address: string;
  /** The one that had the address last. */
  #device: string | undefined;
  #found: { address: string | undefined; looks: number } | undefined;

  constructor(options: AddressWatchOptions) {
    const { address, clock, logger } = options;
    this.#options = options;
    this.#address = address;
    const onError = (error: unknown) => logger.warn({ error }, "failed to read the host's IP addresses; retrying");
    this.#task = new RepeatingTask({
      clock,
      intervalMs: () => (this.#found ? lookMs : calmMs),
      run: () => this.#look(),
      onError,
    });
  }

  start(): void {
    this.#task.start();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  #look(): void {
    const { look = lookAround, onMoved } = this.#options;
    const { devices, defaultDevice } = look();
    const device = deviceOf(this.#address, devices);
    if (device) {
      this.#device = device;
      this.#found = undefined;
      return;
    }
    // The address was gone before the first look.
    this.#device ??= defaultDevice;
    const address = this.#device && successorOf(this.#address, this.#device, devices, defaultDevice);
    const looks = address === this.#found?.address ? this.#found!.looks + 1 : 1;
    this.#found = { address, looks };
    if (address === undefined || looks < looksMin) return;
    this.#address = address;
    this.#found = undefined;
    onMoved(address);
  }
}
