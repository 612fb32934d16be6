/** What `kontiki install` checks before it changes anything. */

import { checkFamilies, checkStart } from '../../cluster/membership/cli.ts';
import { type NodeConfig, type NodeKeys, pathsOf } from '../../config/config.ts';
import { endpointOf } from '../../config/endpoint.ts';
import { loadDaemonConfig } from '../../config/linux/load.ts';
import { addressesOf, chooseNodeIp } from '../../config/linux/node-ip.ts';
import { type Remembered, remembered } from '../../config/remembered.ts';
import { readIdentity, removedMessage, runningDaemon } from '../../data-dir/cli.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { ownAddresses } from '../../host/linux/network.ts';
import { canonical } from '../../lib/net/addresses.ts';
import { parseToken } from '../../records/cli.ts';
import { responseOf } from '../nodes/reachability.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { stderr } from '../terminal/streams.ts';
import type { Joined } from './service-files.ts';

/**
 * Resolves with the keys to configure. `serviceOptions`: the service's environment file. `reachedAt` comes from `member add`: the IP address at
 * which the cluster can connect to this host, or `none`. Throws with cause and fix.
 */
export async function preflight(
  join: Joined | undefined,
  keys: NodeKeys,
  serviceOptions: string,
  reachedAt?: string,
): Promise<NodeKeys> {
  const config = loadDaemonConfig(undefined, keys);
  for (const warning of config.warnings) stderr.write(`warning: ${warning}\n`);
  const paths = pathsOf(config.dataDir);
  const identity = readIdentity(linuxFiles, paths);
  if (identity?.removed) throw usageError(removedMessage(identity.nodeName));
  const endpoint = join && endpointOf(join.address);
  if (join && !endpoint) throw usageError('--join expects an address such as 10.0.0.1:7420');
  const member = remembered(linuxFiles, config.dataDir);
  if (member) {
    await checkMember(config, member, keys, join, serviceOptions);
    return keys;
  }
  if (join?.token) parseToken(join.token);
  await chooseNodeIp(config, join?.address);
  // The service of an earlier attempt holds the ports.
  if (runningDaemon(paths) === undefined)
    await checkStart({ ...config, witness: config.witness || join?.witness === true }, identity, join !== undefined);
  if (!join) checkFamilies(config);
  // Without `member add`, it is unknown whether the cluster connects to this host instead.
  if (!endpoint || reachedAt === undefined || (await responseOf(endpoint.host, endpoint.port)) === 'open') return keys;
  if (ownAddresses().includes(endpoint.host)) {
    const cause = `the cluster's address ${endpoint.host} is also an address of this host, as with VirtualBox's NAT`;
    throw commandFailed(`${cause}: on that node, name the interface that leads here: kontiki install --interface NAME`);
  }
  if (reachedAt === 'none') {
    const cause = `this host cannot connect to ${join?.address}, and the cluster cannot connect to its port ${config.peer.port}`;
    throw commandFailed(
      `${cause}: open that TCP port in one direction, in the firewalls of the hosts and between them; for ufw or firewalld, run member add on a node with --open-ports`,
    );
  }
  const isBehindNat = config.nodeExternalIp === undefined && !ownAddresses().includes(reachedAt);
  if (isBehindNat) return { ...keys, nodeExternalIp: reachedAt };
  // The daemon listens only on its node IP.
  const isElsewhere =
    config.nodeExternalIp === undefined && config.nodeIp !== reachedAt && !config.isNodeIpGiven && !config.nodeInterface;
  return isElsewhere ? { ...keys, nodeIp: reachedAt } : keys;
}

async function checkMember(
  config: NodeConfig,
  member: Remembered,
  keys: NodeKeys,
  join: Joined | undefined,
  serviceOptions: string,
): Promise<void> {
  if (join) {
    const known = [...member.own, ...member.others];
    const isKnown = (await addressesOf(join.address)).some((address) => known.includes(address));
    // Without a token, --join gives a member its own cluster's new address. With the same address as before, the command is just a
    // repeat.
    const isOwnCluster = member.others.length > 0 && (!join.token || serviceOptions.includes(`--join ${join.address}"`));
    if (!isKnown && !isOwnCluster) {
      const fix =
        'to erase its membership and its containers, run: kontiki uninstall (with the Debian package: systemctl stop kontiki; kontiki reset)';
      throw usageError(`this host is node ${member.nodeName} of another cluster, which has no node at ${join.address}; ${fix}`);
    }
  }
  if (config.nodeName !== member.nodeName)
    throw usageError(
      `this host has joined as ${member.nodeName}, and a node cannot be renamed: pass --node-name ${member.nodeName}`,
    );
  if (keys.nodeIp && !ownAddresses().includes(canonical(keys.nodeIp)))
    throw usageError(`--node-ip ${keys.nodeIp} is not a local IP address; this host has ${ownAddresses().join(', ')}`);
  if (keys.nodeInterface) await chooseNodeIp(config);
}
