/**
 * Inflates a cluster: COUNT nodes join as workers, and then stay down. Arguments: COUNT ADDRESS JOIN TOKEN, where ADDRESS is
 * their source address and JOIN is a member's host:port.
 */

import { joinCluster } from '../../src/cluster/membership/join/join.ts';
import { silentLogger } from '../../src/lib/logging/logger.ts';
import { systemRandom } from '../../src/lib/random.ts';
import type { MemberRecord } from '../../src/records/cluster-records.ts';
import { createTransport, generateIdentity } from '../../src/transport/index.ts';

const [count = '0', apiAddress = '', address = '', token = ''] = process.argv.slice(2);

for (let number = 1; number <= Number(count); number++) {
  const { id, privateKey } = await generateIdentity();
  const transport = await createTransport({ privateKey, listen: [`/ip4/${apiAddress}/tcp/0`], logger: silentLogger });
  const self: MemberRecord = {
    ...{ id, nodeName: `absent-${number}`, addresses: transport.addresses(), apiAddress, apiPort: 6443, incarnation: 1 },
    followsKeys: true,
  };
  const send = (to: string, request: Uint8Array) => transport.request(to, request, AbortSignal.timeout(10_000));
  await joinCluster({ random: systemRandom, address, token, self, sendRequest: send, isTooOldAt: async () => false });
  await transport.close();
}
