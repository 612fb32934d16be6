/** What a witness needs from other nodes before it can start: its membership, or a new identity after its log was lost. */

import { Joiner } from '../../../cluster/membership/join/reverse-join.ts';
import { readGivenToken } from '../../../cluster/membership/linux/token-file.ts';
import type { Joining } from '../../../cluster/membership/node.ts';
import { finishReplacement, requestReplacement } from '../../../cluster/membership/replace/replacement.ts';
import type { NodeConfig, NodePaths } from '../../../config/config.ts';
import { cloneRefusalHandler } from '../../../data-dir/clone-file.ts';
import { type Identity, saveIdentity } from '../../../data-dir/identity.ts';
import type { Host } from '../../../host/host.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { peerAddress } from '../../../lib/net/addresses.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { timeoutSignal } from '../../../lib/time/clock.ts';
import { memberRequestTimeoutMs } from '../../../peer/peer.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { MemberRecord } from '../../../records/cluster-records.ts';
import type { SendPeerRequest } from '../../../rpc/peer-requests.ts';
import { createTransport } from '../../../transport/index.ts';
import type { Transport } from '../../../transport/types.ts';

const requestTimeoutMs = 10_000;

export interface Entering {
  config: NodeConfig;
  paths: NodePaths;
  identity: Identity;
  /** The known members that hold the log. */
  members: Member[];
  /** Why the identity must be replaced. Undefined on a node that joins. */
  reason: string | undefined;
  join: Joining | undefined;
  host: Host;
  logger: Logger;
  openTransport?: (options: Parameters<typeof createTransport>[0]) => Promise<Transport>;
}

/** Returns the members that hold the log. Throws NodeError when they reject this node. */
export async function becomeMember(entering: Entering): Promise<Member[]> {
  const { config, paths, identity, members, reason, join, host, logger, openTransport = createTransport } = entering;
  const handleRefusal = cloneRefusalHandler(host.files, { ...config, id: identity.id }, logger);
  const cloned = new AbortController();
  const transport = await openTransport({
    privateKey: Buffer.from(identity.privateKey, 'base64'),
    listen: [peerAddress(config.nodeIp, config.peer.port)],
    announce: config.nodeExternalIp ? [peerAddress(config.nodeExternalIp, config.peer.port)] : [],
    onCloned: (otherIp) => cloned.abort(handleRefusal(otherIp)),
    logger: logger.child({ part: 'transport' }),
  });
  try {
    const sendRequest: SendPeerRequest = (address, request, peer) =>
      transport.request(address, request, timeoutSignal(host.clock, requestTimeoutMs), peer);
    const self: MemberRecord = {
      id: identity.id,
      nodeName: config.nodeName,
      addresses: transport.addresses(),
      apiAddress: config.nodeIp,
      apiPort: config.api.port,
      incarnation: identity.incarnation,
      log: 'witness',
    };
    if (reason !== undefined) {
      const strangers = async () => transport.takeStrangers();
      const current = await requestReplacement({ ...entering, self, reason, sendRequest, strangers, signal: cloned.signal });
      finishReplacement(host.files, config.dataDir, paths, identity, logger);
      return current;
    }
    if (!join) return members;
    const { address, tokenFile } = join;
    const token = join.token ?? (tokenFile === undefined ? undefined : await readGivenToken(tokenFile));
    if (token === undefined) {
      const fix = 'create one on a member: kontiki member add --witness';
      throw new NodeError('JoinRefused', `this host is not a cluster member yet, and needs a join token: ${fix}`);
    }
    const joiner = new Joiner(host.clock);
    const refusal = Buffer.from(JSON.stringify({ type: 'refused', message: `${config.nodeName} is not a cluster member yet` }));
    transport.onRequest(async (from, request) => joiner.respond(from, request) ?? refusal);
    const isTooOldAt = (at: string) => transport.isTooOldAt(at, timeoutSignal(host.clock, memberRequestTimeoutMs));
    const networks = host.network.subnets();
    const all = await joiner.join({ address, token, self, networks, sendRequest, isTooOldAt, random: host.random });
    const holders = all.filter(({ log }) => log !== 'none');
    host.files.write(paths.members, JSON.stringify(holders));
    saveIdentity(host.files, paths, Object.assign(identity, { member: true, witness: true }));
    return holders;
  } finally {
    await transport.close();
  }
}
