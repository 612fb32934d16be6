/** Keeps the host's firewall open, and restores what other programs remove from the kernel. */

import { ClientFilterSync } from '../firewall/client-filter-sync.ts';
import { keepFirewallOpen } from '../firewall/node-firewall.ts';
import type { AddressAnnouncer } from '../pod/announcing/address-announcer.ts';
import { KernelWatch } from '../pod/kernel/kernel-watch.ts';
import type { AddressChecks } from '../services/address-checks.ts';
import type { NetworkContext } from './context.ts';

export function hostNetworkPart(context: NetworkContext & { announcer: AddressAnnouncer; addressChecks: AddressChecks }) {
  const { options, network, executor, clock, logger, statusUpdater, warn, announcer, addressChecks } = context;

  const kernel = new KernelWatch({ executor, clock, logger });
  kernel.subscribe({
    name: 'the pod network',
    on: ['routes', 'pods', 'sysctls', 'table IPv4', 'table IPv6'],
    sysctls: () => network.sysctls ?? [],
    restore: (changes) => network.restore?.(changes),
  });
  kernel.subscribe({
    name: 'the load balancer addresses',
    on: ['routes', 'sysctls'],
    sysctls: () => announcer.sysctls(),
    restore: () => announcer.repair(),
  });

  const { nodeIp, nodeExternalIp: externalIp, servicesBypassFirewall: isBypassed } = options;
  const clientFilter = new ClientFilterSync({
    network,
    executor,
    nodeIp,
    externalIp,
    isBypassed,
    clock,
    logger,
  });
  const hostChanged = () => {
    clientFilter.refresh();
    addressChecks.hostChanged();
  };
  kernel.subscribe({ name: 'the client filter', on: ['firewall', 'routes'], restore: hostChanged });

  const refreshFirewall = keepFirewallOpen(context, statusUpdater.nodes, hostChanged);
  kernel.subscribe({ name: 'the rules in the host firewall', on: ['firewall'], restore: refreshFirewall });

  let reportedProblem: string | undefined;
  network.onPaths?.((problem) => {
    statusUpdater.refresh();
    refreshFirewall();
    if (problem && problem !== reportedProblem) warn('WireGuardUnavailable', problem);
    reportedProblem = problem;
  });

  return { kernel, clientFilter };
}
