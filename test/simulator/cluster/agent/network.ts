/** The pod network of a simulated agent: the real IP allocator and no packets. IPv4 only. */
import { join } from 'node:path';
import { parseRange } from '../../../../src/network/pod/addresses/address.ts';
import { PodIpAllocator } from '../../../../src/network/pod/addresses/pod-ip-allocator.ts';
import type { NodeNetwork } from '../../../../src/network/pod/types.ts';
import type { SimProcess } from '../kernel/index.ts';
import { nodeOf } from './node.ts';
import { nothing } from './partial.ts';
import { takes } from './runtime.ts';

export function fakeNetwork(agent: SimProcess, dataDir: string): NodeNetwork {
  const node = nodeOf(agent.computer);
  const allocator = new PodIpAllocator(join(dataDir, 'network', 'addresses.json'), agent.logger);
  node.allocations = () => allocator.pods();
  const detach = async (podUid: string) => {
    node.podIps.delete(podUid);
    await takes(agent, 10);
    await allocator.release(podUid);
  };
  return {
    families: ['IPv4'],
    start: (podCidr, nodeIp) =>
      node.isNetworkHung ? new Promise(() => undefined) : allocator.open(parseRange(podCidr.split(',')[0]!), nodeIp),
    async attach(podUid) {
      const ip = await allocator.claim(podUid);
      node.podIps.set(podUid, ip);
      await takes(agent, 20);
      return { ip, ips: [ip] };
    },
    detach,
    async adopt(pods) {
      for (const podUid of new Set([...allocator.pods(), ...node.podIps.keys()])) if (!pods.has(podUid)) await detach(podUid);
    },
    async setHostPorts(forwards) {
      node.hostPorts = forwards;
    },
    async setServices(frontends) {
      node.services = frontends;
    },
    resetConnections: async (podIp) => agent.logger.info({ code: 'ConnectionsReset', podIp }, 'reset connections'),
    setPeers: nothing,
    setPolicies: nothing,
    setDnsAddresses: nothing,
    setDnsListeners: nothing,
    repair: nothing,
    lend: nothing,
    stop: nothing,
  };
}
