/** Validates a virtual IP before the settings accept it. */
import type { HostNetwork } from '../../host/host.ts';
import { canonical, familyOf } from '../../lib/addresses.ts';
import type { AddressProblem } from '../../machinery/settings/address-problem.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import type { Assigner } from './linux/assigner.ts';

export interface CheckedNetwork {
  nodeName: string;
  members: readonly Pick<MemberRecord, 'nodeName' | 'apiAddress'>[];
  network: HostNetwork;
  assigner: Assigner;
}

/** Undefined if the address is usable. */
export async function vipProblem(
  address: string,
  { nodeName, members, network, assigner }: CheckedNetwork,
): Promise<AddressProblem | undefined> {
  const ip = canonical(address);
  const owner = members.find(({ apiAddress }) => canonical(apiAddress) === ip)?.nodeName;
  const node = owner ?? (network.addresses().map(canonical).includes(ip) ? nodeName : undefined);
  if (node !== undefined) return { type: 'own', machine: node };
  const link = await assigner.linkTo(ip);
  if (!link) {
    const ranges = network.subnets().map(({ range }) => range);
    return { type: 'elsewhere', machine: nodeName, networks: ranges.filter((range) => familyOf(range) === familyOf(ip)) };
  }
  const by = await assigner.answererOf(ip, link);
  return by === undefined ? undefined : { type: 'taken', by };
}
