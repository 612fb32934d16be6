/** The virtual IP as the hosts' kernels have it. Invariant: no two hosts hold it at once. */

import type { Assigner } from '../../../../src/cluster/vip/linux/assigner.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { Link } from '../../../../src/network/pod/kernel/ip-tool.ts';
import type { SimHost, SimProcess } from '../kernel/index.ts';
import type { Network } from './network.ts';

const lifetimeMs = 1_000;
const probeMs = 250;

export class VirtualIp {
  readonly #network: Network;
  readonly #heldUntilMs = new Map<SimHost, number>();

  constructor(network: Network) {
    this.#network = network;
  }

  holders(): SimHost[] {
    return [...this.#heldUntilMs].flatMap(([host, untilMs]) => (host.isOn && untilMs > host.world.nowMs ? [host] : []));
  }

  assigner({ computer, world, host }: SimProcess): Assigner {
    const others = () => this.holders().filter((holder) => holder !== computer);
    return {
      prepare: () => undefined,
      linkTo: async () => ({ ifname: 'eth0' }) as Link,
      responderOf: async () => {
        const responder = others().find((holder) => this.#network.isOpen(computer, holder));
        await delay(host.clock, probeMs);
        return responder?.name;
      },
      ownersOf: async () => new Map(),
      assign: async () => {
        for (const { name } of others()) world.fail('one VIP holder', `${computer.name} takes the VIP while ${name} holds it`);
        if (!this.holders().includes(computer)) world.count('VIP acquired');
        this.#heldUntilMs.set(computer, world.nowMs + lifetimeMs);
      },
      release: async () => void this.#heldUntilMs.delete(computer),
      announce: async () => undefined,
      close: async () => undefined,
    };
  }
}
