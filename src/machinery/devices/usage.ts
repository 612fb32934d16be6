/** Which devices are in use, and what is left of those that several claims can share. Pure. */

import type { AllocatedDevice, ResourceClaim } from '../kinds/device-types.ts';
import { quantityNano } from '../values/quantity.ts';
import type { DevicePool, NanoAmounts, OfferedDevice } from './pools.ts';
import { deviceId } from './pools.ts';

export interface DeviceUse {
  id: string;
  /** Undefined when no driver offers it any more. */
  offered: OfferedDevice | undefined;
  /** The consumed amounts by capacity name, for a shared allocation. Undefined: exclusive. */
  consumed: NanoAmounts | undefined;
}

interface Use {
  /** How many claims hold it exclusively: one, unless it was allocated twice. */
  alone: number;
  shares: number;
  consumed: NanoAmounts;
}

export class DeviceUsage {
  readonly #uses = new Map<string, Use>();
  /** Keyed by pool. */
  readonly #counters = new Map<string, NanoAmounts>();

  /** Devices allocated with admin access count as free. */
  static of(claims: Iterable<ResourceClaim>, pools: readonly DevicePool[]): DeviceUsage {
    const offered = new Map(pools.flatMap(({ devices }) => devices.map((device) => [device.id, device] as const)));
    const usage = new DeviceUsage();
    for (const { status } of claims) {
      for (const result of status?.allocation?.devices?.results ?? []) {
        if (!result.adminAccess) usage.change(deviceUseOf(result, offered), 1);
      }
    }
    return usage;
  }

  /** Whether the device can be allocated in addition to the current allocations. */
  fits({ id, offered, consumed }: DeviceUse): boolean {
    const use = this.#uses.get(id);
    if (use && (use.alone > 0 || !consumed)) return false;
    for (const [name, amount] of consumed ?? []) {
      const most = quantityNano(offered?.device.capacity?.[name]?.value ?? '0');
      if ((use?.consumed.get(name) ?? 0n) + amount > most) return false;
    }
    return use !== undefined || !offered || this.#hasCounters(offered);
  }

  #hasCounters({ pool, consumes }: OfferedDevice): boolean {
    const used = this.#counters.get(pool.id);
    for (const [name, amount] of consumes) {
      if ((used?.get(name) ?? 0n) + amount > (pool.counters.get(name) ?? 0n)) return false;
    }
    return true;
  }

  /** Allocates (1) or releases (-1) the device. */
  change({ id, offered, consumed }: DeviceUse, by: 1 | -1): void {
    const use = this.#uses.get(id) ?? { alone: 0, shares: 0, consumed: new Map() };
    const before = use.alone + use.shares;
    if (consumed) use.shares += by;
    else use.alone += by;
    for (const [name, amount] of consumed ?? []) add(use.consumed, name, BigInt(by) * amount);
    const after = use.alone + use.shares;
    if (after > 0) this.#uses.set(id, use);
    else this.#uses.delete(id);
    // A shared device consumes the pool's counters only once.
    if (!offered || (before > 0 && after > 0)) return;
    const counters = this.#counters.getOrInsertComputed(offered.pool.id, () => new Map());
    for (const [name, amount] of offered.consumes) add(counters, name, BigInt(by) * amount);
  }
}

function add(to: NanoAmounts, name: string, amount: bigint): void {
  to.set(name, (to.get(name) ?? 0n) + amount);
}

export function deviceUseOf(result: AllocatedDevice, offered: ReadonlyMap<string, OfferedDevice>): DeviceUse {
  const { driver, pool, device, shareID, consumedCapacity = {} } = result;
  const id = deviceId(driver, pool, device);
  const amounts = Object.entries(consumedCapacity).map(([name, amount]) => [name, quantityNano(amount)] as const);
  return { id, offered: offered.get(id), consumed: shareID ? new Map(amounts) : undefined };
}
