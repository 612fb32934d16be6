/**
 * Preflight checks, run before anything is created or changed. Each problem is one line with the key, its value, and what the
 * host has instead.
 */
import { createServer, isIPv6 } from 'node:net';
import schema from '../../../../cluster-config/schema.json' with { type: 'json' };
import { type NodeConfig, pathsOf } from '../../../config/config.ts';
import { type Identity, removedMessage } from '../../../data-dir/identity.ts';
import { readSavedMembers } from '../../../data-dir/members.ts';
import { linuxFiles } from '../../../host/linux/index.ts';
import { gatewayRoutes, ownAddresses, ownNetworks } from '../../../host/linux/network.ts';
import { errorCode, errorMessage } from '../../../lib/errors.ts';
import { unreachable } from '../../../lib/net/unreachable-addresses.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { isDns1123Subdomain } from '../../../machinery/values/names.ts';
import { hostOverlaps } from '../cidrs.ts';

/**
 * Throws NodeError 'InvalidConfig' or 'Removed'. `identity` is undefined on a node that was never started. The CIDRs are checked
 * here only for a bootstrap node; a member checks them for a joining one.
 */
export async function checkStart(
  config: NodeConfig,
  identity: Identity | undefined,
  joins: boolean,
  { checksKernel = true } = {},
): Promise<void> {
  if (identity?.removed) throw new NodeError('Removed', removedMessage(identity.nodeName));
  const { nodeIp, peer, api, cluster } = config;
  const problems: string[] = [];
  // A member's name never changes.
  if (!identity?.member) problems.push(...nameProblems(config));
  if (unreachable.check(nodeIp, isIPv6(nodeIp) ? 'ipv6' : 'ipv4') && !isKnownAs(config, identity)) {
    problems.push(`nodeIp ${nodeIp} is not reachable from other nodes; ${present()}`);
  } else {
    problems.push(...(await listenProblems('nodeIp', nodeIp, 'peer.port', peer.port)));
  }
  if (!config.witness) problems.push(...(await listenProblems('api.address', api.address, 'api.port', api.port)));
  if (!config.witness && !identity?.witness) problems.push(...portProblems(config));
  if (!identity?.member && !joins)
    problems.push(...hostOverlaps(cluster, config, { subnets: ownNetworks, routes: gatewayRoutes }));
  // A member always starts: its vote and its data are needed, even while it cannot run pods.
  if (checksKernel && !identity?.member && !config.witness && !identity?.witness) {
    const { podProblems } = await import('./pod-checks.ts');
    problems.push(...(await podProblems(config)));
  }
  if (problems.length > 0) throw new NodeError('InvalidConfig', problems.join('; '), { problems });
}

/** The schema's pattern also admits names that the API rejects for a Node, such as a..b. */
function nameProblems({ nodeName, isNodeNameGiven }: NodeConfig): string[] {
  if (new RegExp(schema.properties.nodeName.pattern).test(nodeName) && isDns1123Subdomain(nodeName).length === 0) return [];
  const fix = 'set nodeName, using only lowercase letters, digits and -, with a letter or digit on both sides of each dot';
  return [`${isNodeNameGiven ? '' : 'the hostname '}${nodeName} is not a valid node name: ${fix}`];
}

/** Each port is tried alone, so that check misses a clash between the two. */
function portProblems({ nodeIp, peer, api }: NodeConfig): string[] {
  const clashes = api.port === peer.port && [nodeIp, '::', ...(isIPv6(nodeIp) ? [] : ['0.0.0.0'])].includes(api.address);
  return clashes ? [`api.port and peer.port are both ${api.port}: change one of them`] : [];
}

/** Whether this node is already a member under this address. It must then still start with its stored data. */
function isKnownAs({ dataDir, nodeIp }: NodeConfig, identity: Identity | undefined): boolean {
  if (!identity?.member) return false;
  const members = readSavedMembers(linuxFiles, pathsOf(dataDir).members) ?? [];
  return members.some(({ addresses }) => addresses.some((address) => address.includes(`/${nodeIp}/`)));
}

const present = () => {
  const addresses = ownAddresses();
  return addresses.length > 0
    ? `this host has ${addresses.join(', ')}`
    : 'this host has only a loopback address: configure its network first';
};

/** Tries to listen, because only the kernel knows whether that is possible. */
function listenProblems(hostKey: string, host: string, portKey: string, port: number): Promise<string[]> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error) => {
      const code = errorCode(error);
      if (code === 'EADDRNOTAVAIL') resolve([`${hostKey} ${host} is not a local IP address; ${present()}`]);
      else if (code === 'EADDRINUSE') resolve([`${portKey} ${port} is in use by another process; find it with: ss -ltnp`]);
      else resolve([`cannot listen on ${portKey} ${port} at ${host}: ${errorMessage(error)}`]);
    });
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve([])));
  });
}
