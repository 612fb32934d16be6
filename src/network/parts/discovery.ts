/** How clients find Services. `dataPathPart` starts these components. */

import { AddressPool } from '../../machinery/network/address-pool.ts';
import { ClusterDns } from '../dns/cluster-dns.ts';
import { clusterDomain } from '../dns/pod-resolver.ts';
import { LocalNames } from '../mdns/local-names.ts';
import { AddressAnnouncer } from '../pod/announcing/address-announcer.ts';
import { AddressChecks } from '../services/address-checks.ts';
import { PoolAnnouncements } from '../services/pool-announcements.ts';
import type { NetworkContext } from './context.ts';
import type { ServiceParts } from './services.ts';

/** Announces LoadBalancer IPs and `.local` names on the LAN. */
export function announcementsPart(context: NetworkContext & ServiceParts) {
  const { options, events, executor, clock, random, logger, statusUpdater, services, slices, contact, retry } = context;
  const { network, client, node } = context;
  const { nodeName, nodeIp, nodeExternalIp: externalIp, podCidrs = [] } = options;
  const shared = { nodeName, services, nodes: statusUpdater.nodes, contact, clock, logger, retry };

  const isBalancing = !options.disabled?.includes('load-balancer');
  const pool = new AddressPool(isBalancing ? options.balancerAddresses : []);
  const filtersClients = !options.servicesBypassFirewall && network.setClientFilters !== undefined;
  const host = { nodeIp, externalIp, filtersClients };
  const addressChecks = new AddressChecks({ ...shared, pool, host, podCidrs, node, client, executor });
  const announcer = new AddressAnnouncer({ executor, pool, nodeIp, onConflicts: (all) => announcements.setConflicts(all) });
  const announcements: PoolAnnouncements = new PoolAnnouncements({ ...shared, pool, slices, announcer, checks: addressChecks });
  const localNames = new LocalNames({ ...shared, nodeIp, executor, events, random });

  const balanceAt = (addresses: readonly string[]) => announcements.setPool(isBalancing ? addresses : []);
  return { announcer, addressChecks, balanceAt, announcements, localNames };
}

export function dnsPart({ options, network, executor, aligned, logger, signal, services, warn }: NetworkContext & ServiceParts) {
  const dns = new ClusterDns({
    configured: options.clusterDns ?? [],
    isDisabled: options.disabled?.includes('dns'),
    process: {
      apiSocket: options.apiSocket,
      domain: clusterDomain,
      resolvConf: options.resolvConf ?? '/etc/resolv.conf',
      ...(options.dns ?? { hosts: {}, forward: {} }),
      hasVirtualIps: !options.disabled?.includes('service-proxy'),
      logLevel: options.logLevel,
    },
    dataDir: options.dataDir,
    services,
    network,
    executor,
    later: (ms, call) => void aligned.setTimer(ms, () => signal.aborted || call()),
    warn: (message) => warn('ClusterDNSFailed', message),
    logger,
  });

  return { dns };
}
