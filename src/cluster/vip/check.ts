/** Validates virtual IPs before the settings get them. */
import type { HostNetwork } from '../../host/host.ts';
import { canonical, familyOf, firstOf, lastOf, parseAddress } from '../../lib/net/addresses.ts';
import { AddressPool } from '../../machinery/network/address-pool.ts';
import type { AddressProblem } from '../../machinery/settings/address-problem.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import type { UnusableAddress } from '../../rpc/messages/status.ts';
import type { Assigner } from './linux/assigner.ts';

export interface CheckedNetwork {
  nodeName: string;
  members: readonly Pick<MemberRecord, 'nodeName' | 'apiAddress'>[];
  network: HostNetwork;
  assigner: Assigner;
}

/** Undefined if the address is usable. */
export async function vipProblem(address: string, checked: CheckedNetwork): Promise<AddressProblem | undefined> {
  const ip = canonical(address);
  const problem = knownProblem(ip, checked);
  if (problem) return problem;

  const link = await checked.assigner.linkTo(ip);
  if (!link) return elsewhere(ip, checked);
  const by = await checked.assigner.responderOf(ip, link);
  return by === undefined ? undefined : { type: 'taken', by };
}

/** The same for addresses of the load balancer's pool, with one probe for each subnet. Undefined if all are usable. */
export async function unusableAddress(
  addresses: readonly string[],
  checked: CheckedNetwork,
): Promise<UnusableAddress | undefined> {
  const ips = addresses.map(canonical);
  for (const ip of ips) {
    const problem = knownProblem(ip, checked);
    if (problem) return { ip, problem };
  }

  const subnets = checked.network.subnets().map(({ range }) => new AddressPool([range]));
  for (const ofSubnet of Map.groupBy(ips, (ip) => subnets.find((subnet) => subnet.has(ip))).values()) {
    const first = ofSubnet[0]!;
    const link = await checked.assigner.linkTo(first);
    if (!link) return { ip: first, problem: elsewhere(first, checked) };

    const [taken] = await checked.assigner.ownersOf(ofSubnet, link);
    if (taken) return { ip: taken[0], problem: { type: 'taken', by: taken[1] } };
  }
  return undefined;
}

/** What needs no probe. */
function knownProblem(ip: string, { nodeName, members, network }: CheckedNetwork): AddressProblem | undefined {
  const owner = members.find(({ apiAddress }) => canonical(apiAddress) === ip)?.nodeName;
  const node = owner ?? (network.addresses().map(canonical).includes(ip) ? nodeName : undefined);
  if (node !== undefined) return { type: 'own', node };

  const reservedIn = rangesOfFamily(ip, network).find((range) => isReserved(ip, range));
  return reservedIn ? { type: 'reserved', network: reservedIn } : undefined;
}

function elsewhere(ip: string, { nodeName, network }: CheckedNetwork): AddressProblem {
  return { type: 'elsewhere', node: nodeName, networks: rangesOfFamily(ip, network) };
}

const rangesOfFamily = (ip: string, network: HostNetwork) =>
  network.subnets().flatMap(({ range }) => (familyOf(range) === familyOf(ip) ? range : []));

/** Whether it is an IPv4 subnet's network or broadcast address. A /31 has neither (RFC 3021). */
function isReserved(ip: string, range: string): boolean {
  const [start = '', bits] = range.split('/');
  const [address, first] = [parseAddress(ip), parseAddress(start)];
  if (typeof first !== 'number' || Number(bits) > 30) return false;
  return address === firstOf(first, Number(bits)) || address === lastOf(first, Number(bits));
}
