/** What decides the pod network's rules: Services, host ports and NetworkPolicies. */

import { bypassProxy } from '../../lib/http/bypass.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import { checkService, checkSlice } from '../../machinery/network-checks/services.ts';
import { endpointSlices, services as serviceResource } from '../../machinery/resources/resources.ts';
import { CheckedInformer } from '../checked-informer.ts';
import { dnsPods, dnsService, isDnsService } from '../dns/dns-service.ts';
import { PolicyEnforcer } from '../policies/policy-enforcer.ts';
import { HostPorts } from '../ports/host-ports.ts';
import { QuorumContact } from '../quorum-contact.ts';
import { deadEndpoints } from '../services/dead-endpoints.ts';
import { changesHolders } from '../services/held-frontends.ts';
import { gatewayTarget, kernelResponds, nodeIpTarget } from '../services/kernel-probe.ts';
import { ServiceProxy, serviceRanges, sliceIndex } from '../services/service-proxy.ts';
import { UnreachableNodes } from '../services/unreachable-nodes.ts';
import type { NetworkContext } from './context.ts';

const retryMs = 1_000;

export type ServiceParts = ReturnType<typeof servicesPart>;

/** Starts only the watches. `dataPathPart` starts what writes rules. */
export function servicesPart(context: NetworkContext) {
  const { options, client, network, clock, random, logger, signal, node, statusUpdater, runInBackground } = context;
  const { nodeName, disabled = [] } = options;
  const retry = (again: () => void) => void clock.setTimer(retryMs, () => signal.aborted || again());

  // These two have only the fields that `networkPart` leaves.
  const watched = { client, networkOnly: true, clock, random, logger };
  const services = new CheckedInformer({ ...watched, resource: serviceResource }, checkService);
  const slices = new CheckedInformer({ ...watched, resource: endpointSlices }, checkSlice);
  runInBackground(() => services.start(signal));
  runInBackground(() => slices.start(signal));

  const isDisabled = disabled.includes('service-proxy');
  const ranges = async (signal: AbortSignal) => {
    const cidrs = await serviceRanges(client, signal);
    // A registry or a backup server may run in the cluster.
    bypassProxy(cidrs);
    // Unknown addresses in these CIDRs are refused, which would block another service proxy.
    return isDisabled ? [] : cidrs;
  };
  const nodes = () => statusUpdater.nodes.list();
  const proxy = new ServiceProxy({ services, slices, network, nodeName, node, nodes, logger, ranges, retry, isDisabled });
  const contact = new QuorumContact(clock);
  contact.onChange(() => proxy.contactChanged(contact.state));
  statusUpdater.onLabels(() => proxy.labelsChanged());
  statusUpdater.onPorts(() => proxy.holdersChanged());
  statusUpdater.nodes.onChange((change) => changesHolders(change) && proxy.holdersChanged());

  slices.onChange(({ previous, object, type }) => {
    const before = type === 'deleted' ? object : previous;
    if (!before) return;
    const current = () => slices.byIndex(sliceIndex, serviceKeyOf(before));
    for (const podIp of deadEndpoints(before, current, (name) => statusUpdater.nodes.get(undefined, name))) {
      network
        .resetConnections(podIp)
        .catch((error) => logger.warn({ podIp, error }, 'failed to reset connections to a dead pod'));
    }
  });

  const policies = new PolicyEnforcer({
    client,
    network,
    events: context.events,
    clock,
    random,
    logger,
    signal,
    nodeName,
    retry,
    isDisabled: disabled.includes('network-policy'),
    async furtherPods() {
      if (options.clusterDns?.length || disabled.includes('dns')) return [];
      await services.synced(signal);
      return dnsPods(services.get(dnsService.namespace, dnsService.name), node());
    },
  });
  services.onChange(({ object }) => isDnsService(object) && policies.refresh());
  runInBackground(() => policies.follow());

  const hostPorts = new HostPorts(network, clock);
  return { services, slices, hostPorts, proxy, policies, contact, retry };
}

/** Keeps Services and Ingresses away from dead nodes while there is no quorum. */
export function unreachableNodesPart(context: NetworkContext & ServiceParts): void {
  const { options, clock, logger, signal, statusUpdater, contact, proxy } = context;
  const { nodeName, cni, daemonPorts } = options;
  // An agent without a daemon is no cluster member.
  if (!daemonPorts) return;

  const unreachable = new UnreachableNodes({
    nodeName,
    nodes: () => statusUpdater.nodes.list(),
    contact,
    responds: async (node, signal) => {
      const target = cni?.podNetwork ? nodeIpTarget(node, daemonPorts.api) : gatewayTarget(node);
      return !target || kernelResponds(target, signal);
    },
    onChange: (nodes) => proxy.setUnreachable(nodes),
    clock,
    logger,
  });
  const onError = (error: unknown) => signal.aborted || logger.warn({ error }, 'failed to probe the other nodes');
  const watch = () => void unreachable.watch(signal).catch(onError);

  // Without its pod network, this node would reach no other.
  void statusUpdater.networkReported.then(() => {
    contact.onDoubt(watch);
    watch();
  });
}
