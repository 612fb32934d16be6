/** Leaves out the frontends of a Service whose address or port another holds (ADR 103). No I/O. */
import type { Change } from '../../machinery/client/informer.ts';
import type { Node, Service } from '../../machinery/kinds/types.ts';
import { AddressHolders } from '../../machinery/network/address-holders.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import type { ServiceFrontend } from '../pod/types.ts';

export interface HeldFrontendsOptions {
  services: () => readonly Service[];
  /** As every node sees them: without the ports that their hosts use. */
  nodes: () => readonly Node[];
  /** This node's complete Node. */
  node: () => Node;
}

type Frontends = readonly ServiceFrontend[];

const isExternal = (frontend: ServiceFrontend) => frontend.public && frontend.ip !== undefined;

export class HeldFrontends {
  readonly #options: HeldFrontendsOptions;
  #holders: AddressHolders | undefined;
  /** A change of endpoints must not cost a check of all Services. */
  #held = new WeakMap<Frontends, Frontends>();

  constructor(options: HeldFrontendsOptions) {
    this.#options = options;
  }

  /** Call it when a Service, the addresses of a node, or this node's ports have changed. */
  reset(): void {
    this.#holders = undefined;
    this.#held = new WeakMap();
  }

  of(service: () => Service | undefined, frontends: Frontends): Frontends {
    if (!frontends.some(isExternal)) return frontends;

    return this.#held.getOrInsertComputed(frontends, () => {
      this.#holders ??= this.#snapshot();
      const holders = this.#holders;
      const own = service();
      const isHeld = ({ ip = '', port, protocol }: ServiceFrontend) =>
        own && !holders.obstacle(own, ip, { port, protocol: protocol.toUpperCase() });
      return frontends.filter((frontend) => !isExternal(frontend) || isHeld(frontend));
    });
  }

  /** Traffic for another node's address only has to get there, so this node's ports can stand in for that one's. */
  #snapshot(): AddressHolders {
    const { services, nodes, node } = this.#options;
    const own = node();
    return new AddressHolders(services(), [own, ...nodes().map((other) => ({ ...other, metadata: own.metadata }))]);
  }
}

/** Whether the change needs a `reset`. */
export function changesHolders({ type, object, previous = object }: Change<Node>): boolean {
  const factsOf = ({ spec, status }: Node) => [spec?.podCIDR, spec?.podCIDRs, status?.addresses];
  return type !== 'updated' || !sameJson(factsOf(object), factsOf(previous));
}
