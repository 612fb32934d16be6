/** Computes the device capacity that a request consumes: its amount, rounded up to one that the device allows. Pure. */

import { factOf, type NanoAmounts, type OfferedDevice } from '../../machinery/devices/pools.ts';
import type { DeviceCapacity } from '../../machinery/kinds/device-types.ts';
import { quantityNano } from '../../machinery/values/quantity.ts';

type RequestedCapacity = Readonly<Record<string, string>>;

/** The consumption per capacity. Undefined if the device cannot provide that much, or lacks a requested capacity. */
export function consumedOf({ device, driver }: OfferedDevice, requested: RequestedCapacity = {}): NanoAmounts | undefined {
  const capacities = Object.entries(device.capacity ?? {});
  if (!has(device.capacity, driver, requested)) return undefined;
  const consumed: NanoAmounts = new Map();
  for (const [name, capacity] of capacities) {
    const wanted = factOf(requested, name, driver);
    const amount = amountOf(capacity, wanted === undefined ? undefined : quantityNano(wanted));
    if (amount === undefined) return undefined;
    consumed.set(name, amount);
  }
  return consumed;
}

/** Whether the device has at least this much of each capacity. */
export function has(
  capacity: Record<string, DeviceCapacity> | undefined,
  driver: string,
  requested: RequestedCapacity = {},
): boolean {
  return Object.entries(requested).every(([name, amount]) => {
    const most = factOf(capacity, name, driver);
    return most !== undefined && quantityNano(amount) <= quantityNano(most.value);
  });
}

function amountOf({ value, requestPolicy }: DeviceCapacity, requested: bigint | undefined): bigint | undefined {
  const { default: byDefault, validValues, validRange } = requestPolicy ?? {};
  const wanted = requested ?? quantityNano(byDefault ?? value);
  if (validValues?.length) return validValues.map(quantityNano).find((valid) => valid >= wanted);
  if (!validRange) return wanted;
  const min = quantityNano(validRange.min);
  const step = quantityNano(validRange.step ?? '0');
  const rest = step > 0n && wanted > min ? (wanted - min) % step : 0n;
  const amount = wanted <= min ? min : rest === 0n ? wanted : wanted + step - rest;
  return validRange.max !== undefined && amount > quantityNano(validRange.max) ? undefined : amount;
}
