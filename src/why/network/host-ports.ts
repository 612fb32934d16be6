/** Finds host port conflicts of a Service or an Ingress. */
import { entriesFor, portProblem, portsOf } from '../../controllers/ingress/plan.ts';
import { isBalancedHere, obstacle, portsTaken } from '../../controllers/service-load-balancer/plan.ts';
import { findingOn } from '../../machinery/diagnosis/findings.ts';
import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { EndpointSlice, Service } from '../../machinery/kinds/types.ts';
import { AddressHolders } from '../../machinery/network/address-holders.ts';
import { addressesOf, addressProblemOf } from '../../machinery/network/address-requests.ts';
import { heldPorts, isServed, type Port, portKey } from '../../machinery/network/host-ports.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listed, withoutPeriod } from '../../machinery/values/words.ts';
import { ownClassOf } from '../../routing/ingress/classes.ts';
import type { Sources } from '../sources.ts';

/** What blocks external clients of a Service. */
export async function portsMissing(service: Service, slices: readonly EndpointSlice[], sources: Sources): Promise<string[]> {
  const { ports = [], type } = service.spec ?? {};
  if (type !== 'LoadBalancer' && type !== 'NodePort') return [];
  const nodes = (await sources.list(r.nodes))?.filter(({ spec }) => spec?.podCIDR);
  if (!nodes) {
    const portEvent = (await sources.events(service)).find(
      ({ reason }) => reason === 'PortUnavailable' || reason === 'SyncLoadBalancerFailed',
    );
    const finding = portEvent && findingOn(portEvent);
    return portEvent ? [withoutPeriod(finding?.type === 'port-taken' ? finding.why : (portEvent.message ?? ''))] : [];
  }
  const nodePorts = ports.flatMap(({ nodePort, protocol = 'TCP' }) => (nodePort ? [{ port: nodePort, protocol }] : []));
  const held = await podsWithPorts(sources);
  const taken = (wanted: readonly Port[]) => portsTaken(service, wanted, nodes, { held, slices }).map(({ message }) => message);
  // Pool addresses are not node addresses.
  const shared = (service.status?.loadBalancer?.ingress ?? []).every(({ ip }) =>
    nodes.some(({ status }) => status?.addresses?.some(({ address }) => address === ip)),
  );
  const waitsForPool = addressProblemOf(service) && addressesOf(service).length === 0;
  if (!isBalancedHere(service) || !shared || waitsForPool) return taken(nodePorts);
  const rival = obstacle(service, (await sources.list(r.services)) ?? [], new Set());
  const own = ports.map(({ port, protocol = 'TCP' }) => ({ port, protocol }));
  const served = own.flatMap((port) => {
    const names = nodes.flatMap((node) => (isServed(node, port) ? node.metadata.name : []));
    return names.length > 0 ? [`Ingresses or Gateways already use port ${port.port} on ${listed(names)}`] : [];
  });
  return [...(rival ? [rival] : []), ...served, ...taken([...own, ...nodePorts])];
}

/** The first external IP at which the Service is not served. Users who cannot see its holder get the controller's Event. */
export async function externalIpObstacles(service: Service, sources: Sources): Promise<string[]> {
  if (!service.spec?.externalIPs?.length || sources.isDisabled('service-proxy')) return [];

  const [services, nodes] = [await sources.list(r.services), await sources.list(r.nodes)];
  if (!services || !nodes) {
    const event = (await sources.events(service)).find(({ reason }) => reason === 'ExternalIPUnavailable');
    return event?.message ? [`its last report was: ${event.message}`] : [];
  }

  const others = services.filter(({ metadata }) => metadata.uid !== service.metadata.uid);
  const [obstacle] = new AddressHolders([service, ...others], nodes).externalIpObstacles(service);
  return obstacle ? [`it is not served at an external IP: ${obstacle}`] : [];
}

export async function ingressPortsMissing(
  ingress: Ingress,
  classes: readonly IngressClass[],
  sources: Sources,
): Promise<string[]> {
  const own = ownClassOf(ingress, classes);
  const services = (await sources.list(r.services)) ?? [];
  const entries = own && entriesFor(own, (await sources.list(r.nodes)) ?? [], await podsWithPorts(sources), () => services);
  return portsOf(ingress).flatMap((port) => {
    const taken = entries?.[port].taken;
    return taken ? [portProblem(taken).message] : [];
  });
}

async function podsWithPorts(sources: Sources) {
  const pods = ((await sources.list(r.pods)) ?? []).flatMap((pod) => {
    const ports = heldPorts(pod);
    return ports.length > 0 ? [{ pod, ports }] : [];
  });
  return (port: Port) => pods.flatMap(({ pod, ports }) => (ports.includes(portKey(port)) ? pod : []));
}
