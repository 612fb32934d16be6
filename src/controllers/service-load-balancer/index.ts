/** Assigns addresses to LoadBalancer Services, with the events that cloud providers emit. Also reports host port conflicts. */

import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import type { EndpointSlice, Node, Service } from '../../machinery/kinds/types.ts';
import { cachedClaimsOf, hasClaims } from '../../machinery/network/address-claims.ts';
import { AddressPool } from '../../machinery/network/address-pool.ts';
import {
  addressesOf,
  assignedCondition,
  isAddressService,
  requestedAddresses,
} from '../../machinery/network/address-requests.ts';
import { addressesOfNode } from '../../machinery/network/balanced-nodes.ts';
import { isOpen, isServed, type Port, portKey } from '../../machinery/network/host-ports.ts';
import { serviceKeyOf, serviceNameLabel } from '../../machinery/network/slice-labels.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { changesAddresses } from '../address-changes.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { HeldPorts } from '../held-ports.ts';
import { queueController } from '../queue-controller.ts';
import { type Allocation, allocate } from './allocation.ts';
import { ExternalIps } from './external-ips.ts';
import { addressWriters, hasAddresses, isBalancedHere, isServedByOthers, nodeAddresses, obstacle, portsTaken } from './plan.ts';

const manager = 'service-load-balancer';
const claimIndex = 'balanced-at';
const serviceIndex = 'of-service';
/** A Service that requests no address waits until none has arrived for this long: the rest of its manifest may request some. */
const quietMs = 1_000;
const quietWaitMsMax = 10_000;

const failedReason = 'AllocationFailed';

export function serviceLoadBalancerController(context: ControllerContext): Controller {
  const { client, services, nodes, pods, clock, options } = context;
  const slices = context.informer(r.endpointSlices);
  const pool = new AddressPool(options.balancerAddresses);
  /** Pool assignments by Service uid, which the cache may not show yet. */
  const given = new Map<string, readonly string[]>();
  /** Port conflicts already reported in events, by uid. */
  const reported = new Map<string, readonly string[]>();
  /** The first and the last of the latest series of new LoadBalancer Services. */
  const arrivals = { firstMs: 0, lastMs: Number.NEGATIVE_INFINITY };
  const recorder = context.recorder('service-controller');
  // A single worker, because services compete for ports.
  const controller = queueController(context, { name: manager, keysOf: r.services, concurrency: 1, reconcile });
  const enqueueAll = (afterMs = 0) => {
    for (const service of services.list())
      if (isBalancedHere(service) || nodePortsOf(service).length > 0) controller.queue.addAfter(keyOf(service), afterMs);
  };
  /** Exclusive resources of a Service: host ports or pool addresses. */
  const claimsOf = (service: Service) =>
    !isBalancedHere(service) ? [] : pool.isEmpty ? portsOf(service).map(portKey) : addressesOf(service);
  const rivalsOf = (service: Service) => claimsOf(service).flatMap((claim) => services.byIndex(claimIndex, claim));
  const onItsPorts = (service: Service) => portsOf(service).flatMap((port) => services.byIndex(claimIndex, portKey(port)));
  /** Keys of Services that are waiting for a pool address or a port. */
  const waiting = new Set<string>();
  const externalIps = new ExternalIps(context, recorder, (key) => controller.queue.add(key));
  services.addIndex(claimIndex, claimsOf);
  slices.addIndex(serviceIndex, (slice) => [serviceKeyOf(slice)]);
  services.onChange(({ type, object, previous }) => {
    if (type === 'deleted') reported.delete(object.metadata.uid ?? '');
    if (isBalancedHere(object) && type !== 'deleted' && !(previous && isBalancedHere(previous))) noteArrival();
    const balanced = [object, previous ?? object].filter(isBalancedHere);
    if (balanced.length > 0 || nodePortsOf(object).length > 0) controller.queue.add(keyOf(object));
    const rivals = pool.isEmpty ? [object, previous ?? object].filter(hasClaims).flatMap(onItsPorts) : balanced.flatMap(rivalsOf);
    for (const rival of rivals) controller.queue.add(keyOf(rival));
    if (previous && hasClaims(previous)) for (const key of waiting) controller.queue.add(key);
  });
  const held = new HeldPorts(pods, clock, enqueueAll);
  // The initial list enqueues all Services.
  nodes.onChange((change) => nodes.isSynced && changesAddresses(change) && enqueueAll());
  slices.onChange(({ object: { metadata } }) => {
    const service = services.get(metadata.namespace, metadata.labels?.[serviceNameLabel] ?? '');
    if (service && isBalancedHere(service) && isLocal(service)) controller.queue.add(keyOf(service));
  });

  function noteArrival(): void {
    const nowMs = clock.monotonicMs();
    if (nowMs - arrivals.lastMs > quietMs) arrivals.firstMs = nowMs;
    arrivals.lastMs = nowMs;
  }

  function waitMsOf(service: Service): number {
    if (pool.isEmpty || addressesOf(service).length > 0 || requestedAddresses(service).length > 0) return 0;
    return Math.min(arrivals.lastMs + quietMs, arrivals.firstMs + quietWaitMsMax) - clock.monotonicMs();
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = splitKey(key);
    const service = services.get(namespace, name);
    waiting.delete(key);
    if (!service) return;
    externalIps.report(service);
    const hosts = nodes.list().filter(({ spec }) => spec?.podCIDR);
    const unserved = taken(service, nodePortsOf(service), hosts).map(({ message }) => message);
    const isOurs = isBalancedHere(service) && !isServedByOthers(service, manager);
    if (!isOurs || context.isDisabled('load-balancer')) {
      given.delete(service.metadata.uid ?? '');
      // Nodes forward the addresses in the status, whoever has written them.
      const cleared = isOurs && addressWriters(service).includes(manager) ? { loadBalancer: { ingress: null } } : {};
      await writeStatus(service, { ...cleared, ...conditionChange(service, undefined) }, signal);
      return reportConflicts(service, unserved);
    }

    const waitMs = waitMsOf(service);
    if (waitMs > 0) return controller.queue.addAfter(key, waitMs);

    const usesPool = !pool.isEmpty || isAddressService(service);
    const { addresses, problem } = usesPool ? fromPool(service) : await fromNodes(service, unserved);
    reportConflicts(service, unserved);
    const blocker = addresses.length === 0 ? problem : undefined;
    if (blocker) {
      const message = `Error syncing load balancer: failed to ensure load balancer: ${blocker}`;
      const finding = { type: 'port-taken', why: blocker } as const;
      recorder.record(service, 'Warning', 'SyncLoadBalancerFailed', message, undefined, finding);
    }

    const before = service.status?.loadBalancer?.ingress ?? [];
    const ingress = addresses.map((ip) => ({ ip, ipMode: 'VIP' }));
    const isSame = sameJson(before, ingress);
    const unmet = usesPool ? problem : unmetWithoutPool(service);
    const condition = conditionChange(service, unmet);
    await writeStatus(service, { ...(!isSame && { loadBalancer: { ingress } }), ...condition }, signal);
    if (blocker || isSame) return;
    if (before.length === 0) recorder.record(service, 'Normal', 'EnsuredLoadBalancer', 'Ensured load balancer');
    else recorder.record(service, 'Normal', 'UpdatedLoadBalancer', 'Updated load balancer with new hosts');
  }

  function unmetWithoutPool(service: Service): string | undefined {
    const foreign = requestedAddresses(service).find((ip) => !nodes.list().some((node) => isOpen(node, ip)));
    return foreign && `${foreign.slice(0, 60)} is not in loadBalancer.addresses, which is empty`;
  }

  /** Empty if the status reports this problem already. */
  function conditionChange({ status }: Service, message: string | undefined): object {
    const all = status?.conditions ?? [];
    const present = all.find(({ type }) => type === assignedCondition);
    if (present ? present.message === message && present.reason === failedReason : !message) return {};

    const lastTransitionTime = present?.lastTransitionTime ?? timestamp(clock.wallMs());
    const own = { type: assignedCondition, status: 'False', reason: failedReason, message, lastTransitionTime };
    return { conditions: [...all.filter((one) => one !== present), ...(message ? [own] : [])] };
  }

  async function writeStatus(service: Service, status: object, signal: AbortSignal): Promise<void> {
    if (Object.keys(status).length === 0) return;
    const { name, namespace = '', uid, resourceVersion } = service.metadata;
    const patch = { metadata: { uid, resourceVersion }, status };
    await client.patch(r.services, name, 'merge', patch, { namespace, subresource: 'status', fieldManager: manager, signal });
  }

  const taken = (service: Service, ports: readonly Port[], nodes: readonly Node[]) =>
    portsTaken(service, ports, nodes, { held: (port) => held.at(port), slices: slicesOf(service) });

  function reportConflicts(service: Service, unserved: readonly string[]): void {
    const uid = service.metadata.uid ?? '';
    const before = reported.get(uid) ?? [];
    for (const message of unserved)
      if (!before.includes(message))
        recorder.record(service, 'Warning', 'PortUnavailable', `${message}. The Service is not served there`);
    reported.set(uid, unserved);
  }

  /** `unserved` collects messages about individual nodes. */
  async function fromNodes(service: Service, unserved: string[]): Promise<Allocation> {
    const nodePorts = new Set((await options.apiAddresses()).map(({ port }) => port));
    const ownRivalsOf = (one: Service) =>
      [...new Set(rivalsOf(one))].filter((rival) => !isServedByOthers(rival, manager) && !isAddressService(rival));
    // A request that cannot be met reserves no port.
    const canBeMet = (one: Service) => !offer(one, ownRivalsOf(one).filter(hasAddresses), nodePorts, []).problem;
    const rivals = ownRivalsOf(service).filter((rival) => rival !== service && (hasAddresses(rival) || canBeMet(rival)));

    const found = offer(service, rivals, nodePorts, unserved);
    if (found.problem) waiting.add(keyOf(service));
    return found;
  }

  function offer(service: Service, rivals: readonly Service[], nodePorts: ReadonlySet<number>, unserved: string[]): Allocation {
    const blocker = obstacle(service, rivals, nodePorts);
    if (blocker) return { addresses: [], problem: blocker };
    const of = (nodes: readonly Node[]) =>
      nodeAddresses(nodes, isLocal(service) ? nodesOf(service) : undefined, service.spec?.ipFamilies);
    const own = portsOf(service);
    const hosts = nodes.list().filter((node) => of([node]).length > 0);
    const served = own.find((port) => hosts.some((node) => isServed(node, port)));
    const free = hosts.filter((node) => !own.some((port) => isServed(node, port)));
    const others = taken(service, own, free);
    const open = of(free.filter((node) => !others.some((one) => one.nodes.includes(node))));
    const obstacles = open.map((ip) => externalIps.holders.obstacleToAssigning(service, ip));
    const found = open.filter((_, index) => !obstacles[index]);
    const messages = [...others.map(({ message }) => message), ...obstacles.filter((one) => one !== undefined).slice(0, 1)];
    if (found.length === 0 && messages.length > 0) return { addresses: [], problem: messages.join('. ') };
    if (found.length === 0 && served)
      return { addresses: [], problem: `host port ${served.port}/TCP is used by Ingresses or Gateways` };
    unserved.push(...messages);
    return { addresses: found };
  }

  function fromPool(service: Service): Allocation {
    const claimants = services.list().filter(hasClaims);
    const all = claimants.filter((one) => isBalancedHere(one) || hasAddresses(one));
    const uids = new Set(all.map(({ metadata }) => metadata.uid));
    for (const uid of given.keys()) if (!uids.has(uid)) given.delete(uid);

    const holderOf = (one: Service) => ({
      service: one,
      addresses: given.get(one.metadata.uid ?? '') ?? addressesOf(one),
      isFixed: !isBalancedHere(one) || isServedByOthers(one, manager),
    });
    const found = allocate(holderOf(service), {
      pool,
      others: all.filter(({ metadata }) => metadata.uid !== service.metadata.uid).map(holderOf),
      nodeIps: nodes.list().flatMap(addressesOfNode),
      externalIps: claimants.flatMap((one) => (one === service ? [] : [...cachedClaimsOf(one).externalIps])),
    });
    given.set(service.metadata.uid ?? '', found.addresses);
    if (found.problem || found.addresses.length < (service.spec?.ipFamilies?.length ?? 1)) waiting.add(keyOf(service));
    return found;
  }

  function nodesOf(service: Service): Set<string> {
    const ready = slicesOf(service)
      .flatMap(({ endpoints }) => endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready !== false);
    return new Set(ready.flatMap(({ nodeName }) => nodeName ?? []));
  }

  function slicesOf(service: Service): EndpointSlice[] {
    return slices.byIndex(serviceIndex, keyOf(service));
  }

  return controller;
}

const portsOf = ({ spec }: Service): Port[] => (spec?.ports ?? []).map(({ port, protocol = 'TCP' }) => ({ port, protocol }));

const nodePortsOf = ({ spec }: Service): Port[] =>
  (spec?.ports ?? []).flatMap(({ nodePort, protocol = 'TCP' }) => (nodePort ? [{ port: nodePort, protocol }] : []));

const isLocal = ({ spec }: Service) => spec?.externalTrafficPolicy === 'Local';
