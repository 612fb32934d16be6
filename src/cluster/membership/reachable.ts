/** Checks whether supposedly lost nodes still respond: continuing without them would cause a split brain. */

import { endpointOf } from '../../config/endpoint.ts';
import type { HostNetwork } from '../../host/host.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';

/** One response is enough for a warning, so no more members are probed. */
const membersMax = 64;

/** The members whose peer port accepts connections, each with the address that did. */
export async function reachableMembers(
  network: Pick<HostNetwork, 'probe'>,
  members: readonly Pick<MemberRecord, 'nodeName' | 'addresses'>[],
): Promise<{ nodeName: string; address: string }[]> {
  const requests = members.slice(0, membersMax).flatMap(({ nodeName, addresses }) => {
    const address = addresses.map(endpointOf).find((endpoint) => endpoint !== undefined);
    return address ? [{ nodeName, ...address }] : [];
  });
  const responses = await Promise.all(requests.map(({ host, port }) => network.probe(host, port)));
  return requests
    .filter((_, position) => responses[position] === 'open')
    .map(({ nodeName, host, port }) => ({ nodeName, address: `${host}:${port}` }));
}
