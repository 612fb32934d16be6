/**
 * Which devices the machine has, and which pod has them. Pure: pods hold devices in their records (PodDevices), which outlive the agent, so
 * no device ever gets into two containers that run at the same time.
 */
import { bytesOf } from '../../machinery/pods/pod-resources.ts';
import type { Container, Pod } from '../../machinery/types.ts';
import { isSidecar } from '../pod-facts/plan.ts';
import type { PodDevices } from '../pod-facts/pod-devices.ts';
import type { RecordOf } from '../pod-facts/record.ts';

export interface Device {
  id: string;
  healthy: boolean;
  /** The NUMA nodes near it; left out: unknown. */
  numaNodes?: readonly number[];
}

/** A pod's record, which says what devices it has. */
export type DeviceHolder = Pick<RecordOf<'devices/stock.ts'>, 'pod' | 'devices' | 'ownProcessors'>;

/** What a container lacks, and what it may get. */
export interface Choice {
  /** What it has and keeps. */
  kept: readonly string[];
  /** What other containers of its pod have, which never run at the same time. To be used first. */
  reusable: readonly string[];
  /** What no pod has. */
  free: readonly string[];
  /** How many it needs besides those that it keeps. */
  missing: number;
}

export class Stock {
  readonly #devices = new Map<string, ReadonlyMap<string, Device>>();
  readonly #holders = new Map<string, DeviceHolder>();

  /** Replaces what was told of the resource before. */
  tell(resource: string, devices: Iterable<Device>): void {
    this.#devices.set(resource, new Map([...devices].map((device) => [device.id, device])));
  }

  /** Undefined: the resource is not one of devices. */
  devicesOf(resource: string): ReadonlyMap<string, Device> | undefined {
    return this.#devices.get(resource);
  }

  get resources(): string[] {
    return [...this.#devices.keys()].sort();
  }

  /** The pod has what its record says from now on. */
  hold(podUid: string, holder: DeviceHolder): void {
    this.#holders.set(podUid, holder);
  }

  release(podUid: string): void {
    this.#holders.delete(podUid);
  }

  /** The pod is not accepted, so its record names no devices either. */
  refuse(podUid: string): void {
    delete this.#holders.get(podUid)?.devices;
    this.release(podUid);
  }

  holder(podUid: string | undefined): DeviceHolder | undefined {
    return podUid === undefined ? undefined : this.#holders.get(podUid);
  }

  heldBy(podUid: string): PodDevices {
    return this.#holders.get(podUid)?.devices ?? {};
  }

  /** The records of all pods on the machine. */
  get holders(): DeviceHolder[] {
    return [...this.#holders.values()];
  }

  /** The pods that have a device of the resource, by its id. */
  usersOf(resource: string): Map<string, string> {
    const users = new Map<string, string>();
    for (const [uid, { devices = {} }] of this.#holders)
      for (const given of Object.values(devices)) for (const id of given[resource]?.ids ?? []) users.set(id, uid);
    return users;
  }

  wantedBy({ resources }: Container): Map<string, number> {
    const amounts = Object.entries({ ...resources?.requests, ...resources?.limits });
    const wanted = amounts.filter(([name]) => this.#devices.has(name)).map(([name, amount]) => [name, bytesOf(amount)] as const);
    return new Map(wanted.filter(([, count]) => count > 0));
  }

  choice(pod: Pod, container: Container, resource: string): Choice {
    const uid = pod.metadata.uid!;
    const own = this.heldBy(uid);
    const devices = this.#devices.get(resource);
    const isUsable = (id: string) => devices?.get(id)?.healthy === true;
    const count = this.wantedBy(container).get(resource) ?? 0;
    const kept = (own[container.name]?.[resource]?.ids ?? []).filter(isUsable).slice(0, count);
    const [others, beside] = [new Set<string>(), new Set(kept)];
    for (const [name, given] of Object.entries(own)) {
      if (name === container.name) continue;
      const ids = given[resource]?.ids ?? [];
      for (const id of ids) (runTogether(pod, container.name, name) ? beside : others).add(id);
    }
    const users = this.usersOf(resource);
    return {
      kept,
      reusable: [...others].filter((id) => isUsable(id) && !beside.has(id)).sort(),
      free: [...(devices?.keys() ?? [])].filter((id) => isUsable(id) && !users.has(id)).sort(),
      missing: count - kept.length,
    };
  }

  /** The container has these devices from now on. Each must be among those that it may have now. */
  give(pod: Pod, container: Container, resource: string, ids: readonly string[]): void {
    const { kept, reusable, free } = this.choice(pod, container, resource);
    const allowed = new Set([...kept, ...reusable, ...free]);
    const wrong = ids.find((id) => !allowed.has(id));
    const holder = this.#holders.get(pod.metadata.uid!);
    if (wrong !== undefined || !holder) throw new Error(`${resource} ${wrong} is not available for ${pod.metadata.name}`);
    holder.devices ??= {};
    holder.devices[container.name] = { ...holder.devices[container.name], [resource]: { ids: [...ids] } };
  }
}

/** Whether two containers of a pod may run at the same time: init containers run alone, but for the sidecars before them. */
function runTogether({ spec }: Pod, one: string, other: string): boolean {
  const inits = spec?.initContainers ?? [];
  const places = [one, other].map((name) => inits.findIndex((container) => container.name === name));
  const [first, second] = places.sort((a, b) => a - b) as [number, number];
  const isPlain = (place: number) => place >= 0 && !isSidecar(inits[place]!);
  if (isPlain(second)) return first >= 0 && !isPlain(first);
  return !isPlain(first);
}

/** The devices that a container gets from its choice, the preferred ones first; undefined: there are too few. */
export function pick({ kept, reusable, free, missing }: Choice, preferred: readonly string[] = []): string[] | undefined {
  const liked = free.filter((id) => preferred.includes(id));
  const more = [...reusable, ...liked, ...free.filter((id) => !liked.includes(id))].slice(0, missing);
  return more.length === missing ? [...kept, ...more].sort() : undefined;
}
