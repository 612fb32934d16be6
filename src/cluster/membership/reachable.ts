/** Checks whether machines that are said to be lost still answer: going on without them would split the cluster into two. */
import { knock } from '../../lib/knock.ts';

/** One answer is enough of a warning, so no more are asked. */
const membersMax = 64;

export interface KnownMember {
  id: string;
  nodeName: string;
  /** Multiaddrs of its peer port. */
  addresses: string[];
}

/** The members on whose peer port something listens, each with the address that answered. */
export async function answering(members: readonly KnownMember[]): Promise<{ nodeName: string; address: string }[]> {
  const asked = members.slice(0, membersMax).flatMap(({ nodeName, addresses }) => {
    const address = addresses.map(endpointOf).find((endpoint) => endpoint !== undefined);
    return address ? [{ nodeName, ...address }] : [];
  });
  const answers = await Promise.all(asked.map(({ host, port }) => knock(host, port)));
  return asked
    .filter((_, position) => answers[position] === 'open')
    .map(({ nodeName, host, port }) => ({ nodeName, address: `${host}:${port}` }));
}

function endpointOf(multiaddr: string): { host: string; port: number } | undefined {
  const match = /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/(\d{1,5})(?:\/|$)/.exec(multiaddr);
  return match?.[1] ? { host: match[1], port: Number(match[2]) } : undefined;
}
