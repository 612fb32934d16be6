/** The devices that drivers offer, by pool. A pool may be spread over several ResourceSlices; only its newest generation counts. Pure. */

import type { Device, DeviceTaint, DeviceTaintRule, ResourceSlice } from '../kinds/device-types.ts';
import type { Node } from '../kinds/types.ts';
import { matchesRequired } from '../pods/node-affinity.ts';
import { quantityNano } from '../values/quantity.ts';

/** Amounts in billionths, by name. */
export type NanoAmounts = Map<string, bigint>;

export interface OfferedDevice {
  /** `driver/pool/name`. */
  id: string;
  driver: string;
  pool: DevicePool;
  device: Device;
  /** Where it can be used, as set on the device or else on its slice. */
  where: Where;
  /** The taints of its driver, and those of DeviceTaintRules. */
  taints: readonly DeviceTaint[];
  /** What it consumes of the pool's counters, by `set/counter`. */
  consumes: NanoAmounts;
}

type Where = Pick<ResourceSlice['spec'], 'nodeName' | 'nodeSelector' | 'allNodes'>;

export interface DevicePool {
  /** `driver/pool`. */
  id: string;
  /** All slices of the newest generation exist, and device names are unique. Incomplete pools must not be used. */
  isComplete: boolean;
  devices: OfferedDevice[];
  /** What its devices share, by `set/counter`. */
  counters: NanoAmounts;
}

export const deviceId = (driver: string, pool: string, device: string): string => `${driver}/${pool}/${device}`;

export function poolsOf(slices: readonly ResourceSlice[], rules: readonly DeviceTaintRule[] = []): DevicePool[] {
  const byPool = Map.groupBy(slices, ({ spec }) => `${spec.driver}/${spec.pool.name}`);
  return [...byPool].map(([id, all]) => {
    const generation = Math.max(...all.map(({ spec }) => spec.pool.generation));
    const newest = all.filter(({ spec }) => spec.pool.generation === generation);
    const pool: DevicePool = { id, isComplete: false, devices: [], counters: new Map() };
    for (const { spec } of newest) {
      for (const { name, counters } of spec.sharedCounters ?? []) addCounters(pool.counters, name, counters);
      for (const device of spec.devices ?? []) {
        const consumes: NanoAmounts = new Map();
        for (const { counterSet, counters } of device.consumesCounters ?? []) addCounters(consumes, counterSet, counters);
        pool.devices.push({
          id: `${id}/${device.name}`,
          driver: spec.driver,
          pool,
          device,
          where: spec.perDeviceNodeSelection ? device : spec,
          taints: [
            ...(device.taints ?? []),
            ...rules.filter((rule) => ruleMatches(rule, spec, device)).map((rule) => rule.spec.taint),
          ],
          consumes,
        });
      }
    }
    const names = new Set(pool.devices.map((device) => device.id));
    pool.isComplete = newest.length === newest[0]?.spec.pool.resourceSliceCount && names.size === pool.devices.length;
    return pool;
  });
}

function addCounters(to: NanoAmounts, set: string, counters: Record<string, { value: string }>): void {
  for (const [name, { value }] of Object.entries(counters)) to.set(`${set}/${name}`, quantityNano(value));
}

/** A rule without a selector matches no device; one with an empty selector matches all. */
function ruleMatches({ spec }: DeviceTaintRule, slice: ResourceSlice['spec'], device: Device): boolean {
  const { deviceSelector: selector } = spec;
  if (!selector) return false;
  return (
    (selector.driver ?? slice.driver) === slice.driver &&
    (selector.pool ?? slice.pool.name) === slice.pool.name &&
    (selector.device ?? device.name) === device.name
  );
}

export function isUsableOn({ where }: OfferedDevice, node: Pick<Node, 'metadata'>): boolean {
  if (where.nodeName) return where.nodeName === node.metadata.name;
  if (where.nodeSelector) return matchesRequired(where.nodeSelector.nodeSelectorTerms, node);
  return where.allNodes === true;
}

/** A device's attribute or capacity by name. Unqualified names belong to the driver's domain. */
export function factOf<T>(facts: Readonly<Record<string, T>> | undefined, name: string, driver: string): T | undefined {
  const own = `${driver}/`;
  return facts?.[name] ?? facts?.[name.startsWith(own) ? name.slice(own.length) : `${own}${name}`];
}
