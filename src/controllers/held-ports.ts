/** Tracks the host ports that pods and Services hold, for controllers that would expose something else on them. */
import type { Clock } from '../lib/time/clock.ts';
import type { Informer } from '../machinery/client/informer.ts';
import type { Pod, Service } from '../machinery/kinds/types.ts';
import { heldPorts, type Port, portKey, servicePortKeys } from '../machinery/network/host-ports.ts';

/** A replaced pod's port stays reserved for its successor this long, as on the node. */
const keptMs = 30_000;
const portIndex = 'host-port';
const servicePortIndex = 'node-port-holder';

export class HeldPorts {
  readonly #pods: Informer<Pod>;
  readonly #clock: Clock;
  /** Pods that have just ended. */
  #left: { pod: Pod; ports: readonly string[]; untilMs: number }[] = [];

  /** `onChange`: the set of free ports has changed, or will after `afterMs`. */
  constructor(pods: Informer<Pod>, clock: Clock, onChange: (afterMs: number) => void) {
    this.#pods = pods;
    this.#clock = clock;
    pods.addIndex(portIndex, heldPorts);
    pods.onChange(({ type, object, previous }) => {
      const [before, now] = [previous ? heldPorts(previous) : [], type === 'deleted' ? [] : heldPorts(object)];
      if (before.join() === now.join()) return;
      if (before.length > 0) this.#left.push({ pod: previous!, ports: before, untilMs: clock.monotonicMs() + keptMs });
      onChange(now.length > 0 ? 0 : keptMs);
    });
  }

  /** The pods that hold this port on any node. */
  at(port: Port): Pod[] {
    const nowMs = this.#clock.monotonicMs();
    this.#left = this.#left.filter(({ untilMs }) => untilMs > nowMs);
    const key = portKey(port);
    return [...this.#pods.byIndex(portIndex, key), ...this.#left.flatMap(({ pod, ports }) => (ports.includes(key) ? pod : []))];
  }
}

/** Returns the Services that have a port on any node's address. `onChange`: that may have changed. */
export function servicesByPort(services: Informer<Service>, onChange: () => void): (port: Port) => readonly Service[] {
  services.addIndex(servicePortIndex, servicePortKeys);
  services.onChange(({ object, previous = object }) => {
    if ([object, previous].some((one) => servicePortKeys(one).length > 0)) onChange();
  });
  return (port) => services.byIndex(servicePortIndex, portKey(port));
}
