/** Detects a change of the node's IP address while the daemon runs, as by DHCP. */

import type { HostNetwork } from '../host/host.ts';
import { deviceOf, successorOf } from '../host/interfaces.ts';
import { RepeatingTask } from '../lib/async/repeating-task.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { familyOf } from '../lib/net/addresses.ts';
import type { Clock } from '../lib/time/clock.ts';

/** Listing hundreds of interfaces takes a while. */
const idleIntervalMs = 5_000;
/** The poll interval while the address is missing. */
const pollIntervalMs = 1_000;
/** A new address must be seen this many times in a row: a host may briefly have several. */
const sightingsMin = 3;

export interface AddressWatchOptions {
  address: string;
  /** The only interface that a new address may be on. */
  device?: string | undefined;
  /** The address that was missing when the daemon started. If its interface was only late, the node returns to it. */
  former?: string | undefined;
  onMoved: (address: string) => void;
  clock: Clock;
  logger: Logger;
  network: Pick<HostNetwork, 'devices' | 'defaultDevice'>;
}

export class AddressWatch extends RepeatingTask {
  readonly #options: AddressWatchOptions;
  #address: string;
  #former: string | undefined;
  /** The interface that last had the address. */
  #device: string | undefined;
  #found: { address: string | undefined; sightings: number } | undefined;

  constructor(options: AddressWatchOptions) {
    super({
      health: undefined,
      clock: options.clock,
      intervalMs: () => (this.#found ? pollIntervalMs : idleIntervalMs),
      run: () => this.#poll(),
      onError: (error) => options.logger.warn({ error }, "failed to read the host's IP addresses; retrying"),
    });
    this.#options = options;
    this.#address = options.address;
    this.#former = options.former;
  }

  #poll(): void {
    const { network, onMoved, device: only } = this.#options;
    const devices = network.devices();
    const fallback = only ?? network.defaultDevice(familyOf(this.#address));
    const device = deviceOf(this.#address, devices);
    const former = this.#former;
    if (former && !only && ![undefined, device].includes(deviceOf(former, devices))) {
      this.#former = undefined;
      this.#address = former;
      onMoved(former);
      return;
    }
    if (device) {
      this.#device = device;
      this.#found = undefined;
      return;
    }
    // The address was gone before the first poll.
    this.#device ??= fallback;
    const address = this.#device && successorOf(this.#address, this.#device, devices, fallback);
    const sightings = this.#found && address === this.#found.address ? this.#found.sightings + 1 : 1;
    this.#found = { address, sightings };
    if (address === undefined || sightings < sightingsMin) return;
    this.#address = address;
    this.#found = undefined;
    onMoved(address);
  }
}
