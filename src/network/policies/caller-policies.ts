/**
 * Applies NetworkPolicies to the connections that the proxy opens for a namespace, the caller. The kernel cannot, since they come from
 * the node. The caller counts as a pod of that namespace without labels (docs/adr/0016-network-policies.md). Pure.
 */
import { type Family, familyOf } from '../../lib/net/addresses.ts';
import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import type { Namespace, Pod } from '../../machinery/kinds/types.ts';
import type { Allowance } from '../pod/types.ts';
import { isolationsOf, type PodWithIp } from './isolation.ts';
import { allows, type Packet } from './policy-evaluation.ts';

export type Direction = 'egress' | 'ingress';

export class CallerPolicies {
  readonly #policies: ReadonlyMap<string | undefined, NetworkPolicy[]>;
  readonly #namespaces: ReadonlyMap<string, Namespace>;
  readonly #podCidrs: readonly string[];
  readonly #egress = new Map<string, readonly Allowance[] | undefined>();
  /** Each change of any route's pods checks all pods again. */
  readonly #verdicts = new WeakMap<Pod, Map<string, Direction[]>>();

  constructor(policies: readonly NetworkPolicy[], namespaces: readonly Namespace[], podCidrs: readonly string[]) {
    this.#policies = Map.groupBy(policies, ({ metadata }) => metadata.namespace);
    this.#namespaces = new Map(namespaces.map((one) => [one.metadata.name, one]));
    this.#podCidrs = podCidrs;
  }

  get isEmpty(): boolean {
    return this.#policies.size === 0;
  }

  /** False if the caller reaches every pod of the namespace, which then need not be known. */
  mayRefuse(caller: string, namespace: string): boolean {
    return caller !== namespace && (this.#policies.has(namespace) || this.egressOf(caller, 'IPv4') !== undefined);
  }

  /** What the caller may reach besides pods. Undefined: everything. */
  egressOf(caller: string, family: Family): readonly Allowance[] | undefined {
    return this.#egress.getOrInsertComputed(
      `${caller} ${family}`,
      () => this.#isolationOf(this.#standIn(caller, family))?.egress,
    );
  }

  /** One of the policies that limit the caller's egress. */
  egressPolicyOf(caller: string): NetworkPolicy | undefined {
    const own = [this.#standIn(caller, 'IPv4')];
    const isolates = (policy: NetworkPolicy) => isolationsOf(own, { policies: [policy], namespaces: [], pods: [] })[0]?.egress;
    return this.#policies.get(caller)?.find(isolates);
  }

  /** The directions in which the connection is refused. A namespace can publish its own pods anyway, so it always reaches them. */
  refusing(caller: string, target: PodWithIp, packet: Packet): Direction[] {
    if (!this.mayRefuse(caller, target.pod.metadata.namespace ?? '')) return [];

    const verdicts = this.#verdicts.getOrInsertComputed(target.pod, () => new Map());
    return verdicts.getOrInsertComputed(`${caller} ${target.ip} ${packet.protocol} ${packet.port}`, () => {
      const source = this.#standIn(caller, familyOf(target.ip));
      const refusing: Direction[] = [];
      if (!allows(this.#isolationOf(source, target)?.egress, target.ip, packet)) refusing.push('egress');
      if (!allows(this.#isolationOf(target, source)?.ingress, source.ip, packet)) refusing.push('ingress');
      return refusing;
    });
  }

  #isolationOf(own: PodWithIp, ...peers: PodWithIp[]) {
    const namespaces = peers.flatMap(({ pod }) => this.#namespaces.get(pod.metadata.namespace ?? '') ?? []);
    return isolationsOf([own], { policies: this.#policies.get(own.pod.metadata.namespace) ?? [], namespaces, pods: peers })[0];
  }

  /** It has the first address of the pod network, which no pod or node has. So an ipBlock for all pods admits it. */
  #standIn(namespace: string, family: Family): PodWithIp {
    const [ip = family === 'IPv4' ? '0.0.0.0' : '::'] = this.#podCidrs.find((one) => familyOf(one) === family)?.split('/') ?? [];
    return { pod: { apiVersion: 'v1', kind: 'Pod', metadata: { name: '', namespace } }, ip };
  }
}
