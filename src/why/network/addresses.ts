/** Explains why clients do not reach an address of the load balancer pool. */

import { canonical } from '../../lib/net/addresses.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { type AddressFault, addressFaults } from '../../machinery/network/address-faults.ts';
import { obstaclesAt } from '../../machinery/network/address-reports.ts';
import { addressesOf, addressFix, requestedAddresses, sharingObstacle } from '../../machinery/network/address-requests.ts';
import { addressesOfNode } from '../../machinery/network/balanced-nodes.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listed } from '../../machinery/values/words.ts';
import { type AddressOwner, annotatedRequest } from '../../routing/dedicated-addresses.ts';
import { type Cause, cause } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { slicesOf } from './backends.ts';

/** Closed ports are a cause only if they are among `needed`, such as `80/tcp`: an administrator may close the others on purpose. */
export async function addressFindings(
  service: Service,
  sources: Sources,
  needed: readonly string[] = [],
): Promise<{ causes: Cause[]; notes: string[] }> {
  const { namespace = '', name } = service.metadata;
  const nodes = addressesOf(service).length > 0 ? await sources.list(r.nodes) : undefined;
  const faults = nodes ? addressFaults(service, nodes, await slicesOf(namespace, name, sources)) : [];

  const isCause = ({ extent, closed }: AddressFault) => extent === 'all' || closed.some((port) => needed.includes(port));
  return {
    causes: faults.filter(isCause).map(({ why, fix }) => cause('address-unreachable', why, fix)),
    notes: faults.flatMap((fault) => (isCause(fault) ? [] : fault.why)),
  };
}

/** Nodes announce only the pool's assigned addresses. A router may lead an address outside their subnets to them. */
export async function unannouncedCauses(ips: readonly string[], sources: Sources): Promise<Cause[]> {
  const pooled = ips.map(canonical).filter((ip) => sources.isInPool(ip));
  if (pooled.length === 0 || sources.isDisabled('load-balancer')) return [];

  const [services, nodes] = [await sources.list(r.services), await sources.list(r.nodes)];
  if (!services || !nodes) return [];

  const responded = new Set([...services.flatMap(addressesOf), ...nodes.flatMap(addressesOfNode)]);
  const isOnSubnet = (ip: string) => nodes.map((node) => obstaclesAt(node, ip)).some((found) => found && !found.isOffSubnet);
  return pooled
    .filter((ip) => !responded.has(ip) && isOnSubnet(ip))
    .map((ip) => {
      const why = `no node answers for ${ip}: it is in the load balancer pool, but spec.externalIPs does not request an address`;
      return cause('address-unreachable', why, `move ${ip} from externalIPs to loadBalancerIP, with the type LoadBalancer`);
    });
}

/** The routed addresses whose node is down. `only` restricts them. */
export function routedCauses(sources: Sources, only?: readonly string[]): Cause[] {
  const routed = Object.entries(sources.routedAddresses()).filter(([ip]) => only?.map(canonical).includes(ip) ?? true);
  const ready = routed.length > 0 ? sources.readyNodes() : [];
  return routed
    .filter(([, node]) => !ready.includes(node))
    .map(([ip, node]) => {
      const fix = `bring ${node} back, or have your provider route ${ip} to another node, and run: kontiki setup addresses --ingress ${ip}`;
      return cause('address-unreachable', `${ip} leads only to ${node}, which is not Ready`, fix);
    });
}

/** For the routes of a class, or of one that the caller may not read. A class with a dedicated address is not served at routed ones. */
export const routedCausesOf = (own: AddressOwner | undefined, sources: Sources): Cause[] =>
  own && annotatedRequest(own) ? [] : routedCauses(sources);

/** Only the router knows to which node it leads an address outside the nodes' subnets. */
export async function offSubnetDoubts(ips: readonly string[], sources: Sources): Promise<string[]> {
  const pooled = ips.filter((ip) => sources.isInPool(ip));
  const nodes = (pooled.length > 0 && (await sources.list(r.nodes))) || [];
  const down = nodes.flatMap((node) => (isReady(node) ? [] : node.metadata.name));
  return pooled
    .filter((ip) => down.length > 0 && nodes.every((node) => obstaclesAt(node, ip)?.isOffSubnet))
    .map(
      (ip) =>
        `${ip} is in no node's subnet, and does not respond if a router leads it to ${listed(down, 'or')}, which is not Ready`,
    );
}

/** For a Service that lacks the address that it requests. */
export async function requestFix(service: Service, sources: Sources): Promise<string> {
  const { namespace, name } = service.metadata;
  const requested = requestedAddresses(service);
  const services = (await sources.list(r.services)) ?? (await sources.list(r.services, { namespace })) ?? [];
  const holders = services.filter(
    (one) =>
      (one.metadata.namespace !== namespace || one.metadata.name !== name) &&
      addressesOf(one).some((ip) => requested.includes(ip)),
  );

  const withoutLocal = (one: Service) => ({ ...one, spec: { ...one.spec, externalTrafficPolicy: 'Cluster' } }) as Service;
  const isOnlyPolicy =
    holders.some((holder) => sharingObstacle(service, holder)) &&
    !holders.some((holder) => sharingObstacle(withoutLocal(service), withoutLocal(holder)));
  return isOnlyPolicy
    ? 'set externalTrafficPolicy to Cluster on all Services of that address, or request a free one'
    : addressFix;
}
