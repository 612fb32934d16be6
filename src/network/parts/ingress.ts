/** Serves Ingresses and Gateways, and tracks who holds the ports of the host. */

import { dirname, join } from 'node:path';
import { delayUnlessAborted } from '../../lib/time/clock.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { gatewayRequest } from '../../routing/dedicated-addresses.ts';
import { AddressHandover } from '../ingress/handover.ts';
import { clusterRanges } from '../ingress/haproxy-external.ts';
import { IngressServer } from '../ingress/ingress-server.ts';
import { ServedAddresses } from '../ingress/served-addresses.ts';
import type { KernelWatch } from '../pod/kernel/kernel-watch.ts';
import { PortOwners } from '../ports/port-owners.ts';
import type { NetworkContext } from './context.ts';
import type { announcementsPart } from './discovery.ts';
import type { ServiceParts } from './services.ts';

/** Ingresses are served after this time even without a pod network, or the cluster's settings. */
const networkWaitMs = 5_000;

type Needs = NetworkContext & ServiceParts & ReturnType<typeof announcementsPart> & { kernel: KernelWatch };

export function ingressPart(context: Needs) {
  const { options, client, executor, clock, aligned, random, logger, signal, run, runInBackground } = context;
  const { node, warn, statusUpdater, objects, services, slices, hostPorts, proxy, localNames } = context;
  const { announcements, announcer, kernel, retry } = context;
  const { nodes } = statusUpdater;

  const addresses = new ServedAddresses({ node, nodes, proxy, announcements, client, executor, logger, retry });
  kernel.subscribe({ name: 'the Ingress and Gateway addresses', on: ['routes', 'firewall'], restore: () => addresses.repair() });

  const ports = new PortOwners({
    executor,
    client,
    hostPorts,
    services,
    clock: aligned,
    logger,
    node,
    // The ingress server requests ports, and its own must not count as another process's.
    serverPid: () => ingress.pid(),
    warn,
  });

  const ingress: IngressServer = new IngressServer({
    client,
    services,
    slices,
    objects,
    executor,
    clock: aligned,
    random,
    logger,
    resolvConf: options.resolvConf,
    dataDir: options.dataDir,
    socket: join(dirname(options.agentSocket), 'ingress.sock'),
    topology: () => proxy.topology(),
    labels: () => node().metadata.labels,
    clusterRanges: () => clusterRanges(nodes.list(), services.list(), options.podCidrs ?? []),
    policies: options.disabled?.includes('network-policy')
      ? undefined
      : { watches: context.policies.watches, nodes, podCidrs: options.podCidrs ?? [], signal },
    setDatagrams: (frontends) => proxy.setExtraFrontends(frontends),
    setNames: (names) => localNames.setRouted(names),
    disabled: options.disabled,
    traffic: options.ingress,
    moveToCgroup: (master) => context.cgroups.addIngress(master),
    ports,
    addresses,
    isDedicated: (gateway) => gatewayRequest(gateway, nodes.list()) !== undefined,
    warn,
  });
  statusUpdater.onLabels(() => ingress.labelsChanged());
  nodes.onChange(({ type, object, previous }) => {
    if (type === 'updated' && sameJson(object.status?.addresses, previous?.status?.addresses)) return;
    ingress.nodeAddressesChanged();
  });
  proxy.onTopology(() => ingress.topologyChanged());

  // A worker gets the settings over the network. Until then, haproxy must keep the trusted proxies of the previous agent.
  const hasSettings = Promise.withResolvers<void>();
  function trustProxies(ranges: readonly string[]): void {
    ingress.trustProxies(ranges);
    hasSettings.resolve();
  }

  runInBackground(async () => {
    // In a new cluster the Gateway CRDs exist once the pod network is up, and pods come first. A stop only ends the wait.
    const timeout = delayUnlessAborted(clock, networkWaitMs, signal);
    await Promise.race([Promise.all([statusUpdater.networkReported, hasSettings.promise]), timeout]);
    await ingress.start(signal);
  });
  run(ports);

  const { nodeName } = options;
  const handover = new AddressHandover({ nodeName, nodes, addresses, announcements, announcer, proxy, ingress, clock });
  return { ports, ingress, servedAddresses: addresses, handover, trustProxies };
}
