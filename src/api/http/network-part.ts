/**
 * Reduces objects that every node watches to the fields it needs: pods for network policies, without commands, environment and
 * annotations, which may contain secrets; Nodes for routes, names and load balancer addresses, without their frequently changing
 * images and times; Services, EndpointSlices and Ingresses for routing, or for DNS alone; CRDs to their names. Pure.
 */

import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { Container, EndpointSlice, KubeObject, Node, Pod, Service } from '../../machinery/kinds/types.ts';
import { addressReportAnnotation, addressReportOf } from '../../machinery/network/address-reports.ts';
import { currentProbeAnnotation } from '../../machinery/network/network-probe.ts';
import { servedAddressesAnnotation } from '../../machinery/network/served-addresses.ts';
import { headlessLabel, managedByLabel, serviceNameLabel, sliceManager } from '../../machinery/network/slice-labels.ts';
import { meshAnnotation, wireguardKeyAnnotation } from '../../machinery/network/tunnel-ports.ts';
import { emptied, withLabelsOnly } from '../../machinery/network-checks/values.ts';

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];

const reduced = new Set([
  '/pods',
  '/nodes',
  '/services',
  'discovery.k8s.io/endpointslices',
  'networking.k8s.io/ingresses',
  'apiextensions.k8s.io/customresourcedefinitions',
]);

/** A custom resource may have the same name, and any content. */
export const hasNetworkPart = ({ group, plural }: { group: string; plural: string }) => reduced.has(`${group}/${plural}`);

/** `namesOnly`: keeps only what DNS needs of a Service or slice. */
export function networkPart(object: KubeObject, namesOnly = false): KubeObject {
  try {
    return partOf(object, namesOnly);
  } catch (error) {
    // One stored object with a field of the wrong type must not fail the lists and watches of all nodes.
    if (!(error instanceof TypeError)) throw error;
    return withLabelsOnly(object);
  }
}

function partOf(object: KubeObject, namesOnly: boolean): KubeObject {
  switch (object.kind) {
    case 'Node':
      return partOfNode(object);
    case 'Service':
      return withStatusIf(!namesOnly, object);
    case 'Ingress':
      return withStatusIf(hasLocalName(object), object);
    case 'EndpointSlice':
      return partOfSlice(object as EndpointSlice, namesOnly);
    case 'CustomResourceDefinition':
      return emptied(object);
    default:
      return partOfPod(object);
  }
}

function partOfPod(object: KubeObject): KubeObject {
  const { apiVersion, kind, metadata, spec, status } = object as Pod;
  const { name, namespace, uid, resourceVersion, labels } = metadata;
  const { nodeName, hostNetwork, containers = [], initContainers } = spec ?? {};
  return {
    apiVersion,
    kind,
    metadata: { name, namespace, uid, resourceVersion, labels },
    spec: { nodeName, hostNetwork, containers: containers.map(portsOf), initContainers: initContainers?.map(portsOf) },
    status: { phase: status?.phase, podIP: status?.podIP, podIPs: status?.podIPs?.map(({ ip }) => ({ ip })) },
  } as Pod;
}

const portsOf = ({ name, ports, restartPolicy }: Container) => ({ name, ports, restartPolicy }) as Container;

function partOfNode(object: KubeObject): KubeObject {
  const { apiVersion, kind, metadata, spec, status } = object as Node;
  const { name, uid, resourceVersion, labels, annotations } = metadata;
  const { podCIDR, podCIDRs, unschedulable } = spec ?? {};
  const keys = [wireguardKeyAnnotation, meshAnnotation, servedAddressesAnnotation].filter(
    (name) => annotations?.[name] !== undefined,
  );
  const kept = {
    ...Object.fromEntries(keys.map((name) => [name, annotations?.[name]])),
    ...currentProbeAnnotation(object as Node),
    ...(addressReportOf(object as Node) && { [addressReportAnnotation]: annotations?.[addressReportAnnotation] }),
  };
  const ready = status?.conditions?.filter(({ type }) => type === 'Ready').map(({ type, status }) => ({ type, status }));
  return {
    apiVersion,
    kind,
    metadata: {
      name,
      uid,
      resourceVersion,
      labels,
      ...(Object.keys(kept).length > 0 && { annotations: kept }),
    },
    spec: { podCIDR, podCIDRs, unschedulable },
    status: { addresses: status?.addresses, conditions: ready },
  } as Node;
}

/** The status of these kinds may list every node's address. */
function withStatusIf(isNeeded: boolean, object: KubeObject): KubeObject {
  const { apiVersion, kind, metadata, spec, status } = object as Service;
  const { managedFields: _, ...kept } = metadata;
  return { apiVersion, kind, metadata: kept, spec, ...(isNeeded && { status }) } as Service;
}

/** Nodes announce such a name with the addresses of its Ingress (src/network/mdns/wanted.ts). */
const hasLocalName = (object: KubeObject) =>
  (object as Ingress).spec?.rules?.some(({ host }) => host?.endsWith('.local')) ?? false;

function partOfSlice(slice: EndpointSlice, namesOnly: boolean): EndpointSlice {
  const { apiVersion, kind, metadata, addressType, ports } = slice;
  const { name, namespace, uid, resourceVersion } = metadata;
  const service = metadata.labels?.[serviceNameLabel];
  const labels: Record<string, string> = service === undefined ? {} : { [serviceNameLabel]: service };
  // The proxy checks other slices' endpoints against NetworkPolicies.
  if (!namesOnly && metadata.labels?.[managedByLabel] === sliceManager) labels[managedByLabel] = sliceManager;
  const endpoints = namesOnly ? namedEndpoints(slice) : (slice.endpoints ?? []).map(partOfEndpoint);
  return { apiVersion, kind, metadata: { name, namespace, uid, resourceVersion, labels }, addressType, ports, endpoints };
}

function partOfEndpoint({ addresses, conditions, nodeName, hints, targetRef }: Endpoint): Endpoint {
  // These are the defaults of missing conditions.
  const isUsual = conditions?.ready !== false && conditions?.serving !== false && !conditions?.terminating;
  const pod = targetRef && { uid: targetRef.uid };
  return { addresses, conditions: isUsual ? undefined : conditions, nodeName, hints, targetRef: pod } as Endpoint;
}

/** All ready endpoints of a headless Service have DNS names; for other Services, only those given one. */
function namedEndpoints({ metadata: { labels = {} }, endpoints }: EndpointSlice): Endpoint[] {
  // Slices from other controllers need not be labelled as headless.
  const mayBeHeadless = headlessLabel in labels || labels[managedByLabel] !== sliceManager;
  return (endpoints ?? [])
    .filter(({ conditions, hostname }) => conditions?.ready !== false && (mayBeHeadless || hostname))
    .map(({ addresses, hostname }) => ({ addresses, hostname }) as Endpoint);
}
