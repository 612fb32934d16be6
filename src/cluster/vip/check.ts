/** Whether the machines can share an address: asked before anything follows it, so a wrong one changes nothing. */

import { ownAddresses, ownNetworks } from '../../host/linux/network.ts';
import { canonical, familyOf } from '../../lib/addresses.ts';
import type { AddressTrouble } from '../../machinery/settings/address-trouble.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import type { Wire } from './wire.ts';

export interface CheckedNetwork {
  nodeName: string;
  members: () => readonly Pick<MemberRecord, 'nodeName' | 'apiAddress'>[];
  wire: Pick<Wire, 'linkTo' | 'answererOf'>;
}

/** Undefined: nothing speaks against it. */
export async function troubleOf(
  address: string,
  { nodeName, members, wire }: CheckedNetwork,
): Promise<AddressTrouble | undefined> {
  const ip = canonical(address);
  const owner = members().find(({ apiAddress }) => canonical(apiAddress) === ip)?.nodeName;
  const machine = owner ?? (ownAddresses().map(canonical).includes(ip) ? nodeName : undefined);
  if (machine !== undefined) return { type: 'own', machine };
  const link = await wire.linkTo(ip);
  if (!link) {
    const ranges = ownNetworks().map(({ range }) => range);
    return { type: 'elsewhere', machine: nodeName, networks: ranges.filter((range) => familyOf(range) === familyOf(ip)) };
  }
  const by = await wire.answererOf(ip, link);
  return by === undefined ? undefined : { type: 'taken', by };
}
