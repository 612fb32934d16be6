/** Checks whether machines that are said to be lost still answer: going on without them would split the cluster into two. */

import { endpointOf } from '../../config/endpoint.ts';
import type { HostNetwork } from '../../host/host.ts';

/** One answer is enough of a warning, so no more are asked. */
const membersMax = 64;

export interface KnownMember {
  id: string;
  nodeName: string;
  /** Multiaddrs of its peer port. */
  addresses: string[];
}

/** The members on whose peer port something listens, each with the address that answered. */
export async function answering(
  network: Pick<HostNetwork, 'probe'>,
  members: readonly KnownMember[],
): Promise<{ nodeName: string; address: string }[]> {
  const asked = members.slice(0, membersMax).flatMap(({ nodeName, addresses }) => {
    const address = addresses.map(endpointOf).find((endpoint) => endpoint !== undefined);
    return address ? [{ nodeName, ...address }] : [];
  });
  const answers = await Promise.all(asked.map(({ host, port }) => network.probe(host, port)));
  return asked
    .filter((_, position) => answers[position] === 'open')
    .map(({ nodeName, host, port }) => ({ nodeName, address: `${host}:${port}` }));
}
