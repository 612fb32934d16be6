/** Assigns the addresses of the pool. A request never takes an address from its holder. Pure. */
import { canonical, type Family, familyOf, parseAddress } from '../../lib/net/addresses.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { balancerClaim, cachedClaimsOf, seniorityOf } from '../../machinery/network/address-claims.ts';
import type { AddressPool } from '../../machinery/network/address-pool.ts';
import { isAddressService, requestedAddresses, sharingKeyOf, sharingObstacle } from '../../machinery/network/address-requests.ts';

export interface Holder {
  service: Service;
  addresses: readonly string[];
  /** It keeps its addresses and gets no others: it is being deleted, or has another load balancer. */
  isFixed?: boolean;
}

export interface Allocation {
  addresses: readonly string[];
  /** Why the Service has none, or not those that it requests. */
  problem?: string;
}

export interface PoolState {
  pool: AddressPool;
  others: readonly Holder[];
  nodeIps: readonly string[];
  /** In `spec.externalIPs` of other Services. They are assigned last, since those Services then lose them. */
  externalIps?: readonly string[];
}

export function allocate(own: Holder, state: PoolState): Allocation {
  const requested = requestedAddresses(own.service);
  const problem = refusalOfRequest(requested, own, state);
  if (problem) return { addresses: [], problem };

  const granted = onePerFamily(requested, own);
  const excess = granted.length < requested.length ? { problem: excessProblem } : {};

  // An internal class that names its IPv4 address must not also get a global IPv6 address.
  if (requested.length > 0 && isAddressService(own.service)) return { addresses: granted, ...excess };

  const addresses = familiesOf(own.service).flatMap(
    (family) => granted.find((ip) => familyOf(ip) === family) ?? anyAddress(family, own, state) ?? [],
  );
  return addresses.length > 0 ? { addresses, ...excess } : { addresses, problem: 'no free IP address in loadBalancer.addresses' };
}

const excessProblem = 'a Service gets only one address per IP family; remove the others from its request';

/** Prefers an address that the Service has. */
function onePerFamily(requested: readonly string[], { addresses }: Holder): string[] {
  const byFamily = Map.groupBy(requested, familyOf).values();
  return [...byFamily].flatMap((ips) => ips.find((ip) => addresses.includes(ip)) ?? ips.slice(0, 1));
}

/** Others may hold the addresses that the Service would not get anyway. */
function refusalOfRequest(requested: readonly string[], own: Holder, state: PoolState): string | undefined {
  const granted = onePerFamily(requested, own);
  const alone = { ...state, others: [] };
  return requested.map((ip) => refusalOf(ip, own, granted.includes(ip) ? state : alone)).find(Boolean);
}

/** The addresses that a Service is about to get. A request that cannot be met reserves none. */
function reservedBy(one: Holder, state: PoolState): string[] {
  const requested = requestedAddresses(one.service);
  const lacking = onePerFamily(requested, one).filter((ip) => !one.addresses.includes(ip));
  if (lacking.length === 0 || one.isFixed) return [];

  const rest = { ...state, others: state.others.filter((other) => other !== one) };
  return refusalOfRequest(requested, one, rest) ? [] : lacking;
}

/** Its present address, else one that it may share, else one that nobody has or requests. */
function anyAddress(family: Family, own: Holder, state: PoolState): string | undefined {
  const { service } = own;
  const fits = (ip: string) => familyOf(ip) === family && !refusalOf(ip, own, state);
  const present = own.addresses.find(fits);
  if (present) return present;

  const withOwn = { ...state, others: [own, ...state.others] };
  const claims = state.others.flatMap((one) =>
    [...one.addresses, ...reservedBy(one, withOwn)].map((ip) => ({ ip, other: one.service })),
  );
  const byAddress = Map.groupBy(claims, ({ ip }) => ip);
  const isShareable = (ip: string) => byAddress.get(ip)!.every(({ other }) => !sharingObstacle(service, other)) && fits(ip);
  const shared = sharingKeyOf(service) ? byAddress.keys().find(isShareable) : undefined;
  const taken = new Set([...byAddress.keys(), ...(isAddressService(service) ? state.nodeIps : [])]);
  return shared ?? state.pool.free(family, taken.union(new Set(state.externalIps))) ?? state.pool.free(family, taken);
}

function refusalOf(ip: string, { service, addresses }: Holder, state: PoolState): string | undefined {
  const { pool, others, nodeIps } = state;
  if (parseAddress(ip) === undefined) return `${JSON.stringify(ip.slice(0, 60))} is not an IP address`;
  if (!pool.has(ip)) return `${ip} is not in loadBalancer.addresses`;
  if (isAddressService(service) && nodeIps.includes(ip)) return `${ip} is the address of a node`;
  // A loadBalancerIP of another family is ignored.
  const isAnnotated = ip !== canonical(service.spec?.loadBalancerIP ?? '');
  if (isAnnotated && !familiesOf(service).includes(familyOf(ip))) return `${ip} is not of the Service's IP families`;

  for (const other of others) {
    if (!other.addresses.includes(ip) || (addresses.includes(ip) && staysBefore(service, other.service))) continue;
    const obstacle = sharingObstacle(service, other.service);
    const { namespace, name } = other.service.metadata;
    const holder = namespace === service.metadata.namespace ? `Service ${name}` : 'a Service in another namespace';
    if (obstacle) return `${ip} is assigned to ${holder}, and ${obstacle}`;
  }
  return undefined;
}

const familiesOf = ({ spec }: Service) => (spec?.ipFamilies ?? ['IPv4']) as Family[];

/**
 * When two holders no longer fit together, the first to have the address stays. A sharing key invites the other one, so then a
 * common port stays with the first to have it.
 */
function staysBefore(a: Service, b: Service): boolean {
  const isInvited = sharingKeyOf(a) && sharingKeyOf(a) === sharingKeyOf(b);
  const claims = [balancerClaim, ...(isInvited ? cachedClaimsOf(a).ports.intersection(cachedClaimsOf(b).ports) : [])];
  return seniorityOf(a, claims) < seniorityOf(b, claims);
}
