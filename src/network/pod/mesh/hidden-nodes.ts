/**
 * Service backends at the IP address of a node behind NAT: the API server, and pods with `hostNetwork`. Other sites cannot reach that address,
 * so they use the node's gateway address in the pod network. Pure.
 */
import { familyOf, formatAddress } from '../../../lib/net/addresses.ts';
import { gatewayOf, parseRange } from '../addresses/address.ts';
import type { NodePeer, ServiceFrontend } from '../types.ts';

export class HiddenNodes {
  /** Gateway addresses by node IP. */
  #gateways = new Map<string, string>();
  /** The Service rules compare frontends by identity. */
  #translated = new WeakMap<ServiceFrontend, ServiceFrontend>();

  /** `reachable` addresses stay as they are, also if a hidden node has the same one. True: the translation has changed. */
  set(hidden: readonly NodePeer[], reachable: readonly string[]): boolean {
    const gateways = new Map<string, string>();
    for (const { nodeIp, nodeIps = [nodeIp], podCidr } of hidden) {
      for (const address of nodeIps.filter((one) => !reachable.includes(one))) {
        const range = podCidr.split(',').find((one) => familyOf(one) === familyOf(address));
        if (range) gateways.set(address, formatAddress(gatewayOf(parseRange(range))));
      }
    }
    if ([...gateways].join() === [...this.#gateways].join()) return false;
    this.#gateways = gateways;
    this.#translated = new WeakMap();
    return true;
  }

  translate(frontends: readonly ServiceFrontend[]): readonly ServiceFrontend[] {
    if (this.#gateways.size === 0) return frontends;
    return frontends.map((frontend) => this.#translated.getOrInsertComputed(frontend, () => this.#translateOne(frontend)));
  }

  #translateOne(frontend: ServiceFrontend): ServiceFrontend {
    if (!frontend.backends.some(({ ip }) => this.#gateways.has(ip))) return frontend;
    return { ...frontend, backends: frontend.backends.map(({ ip, port }) => ({ ip: this.#gateways.get(ip) ?? ip, port })) };
  }
}
