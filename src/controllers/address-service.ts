/** Keeps the Service through which an IngressClass or a Gateway gets its address from the load balancer's pool (ADR 99). */
import type { KubeObject, Node, Service } from '../machinery/kinds/types.ts';
import { addressFaults } from '../machinery/network/address-faults.ts';
import {
  addressAnnotation,
  addressesOf,
  addressProblemOf,
  addressServiceLabels,
  sharingKeys,
} from '../machinery/network/address-requests.ts';
import { takesBalancedConnections } from '../machinery/network/balanced-nodes.ts';
import { type Port, portKey } from '../machinery/network/host-ports.ts';
import { nodesServing } from '../machinery/network/served-addresses.ts';
import * as r from '../machinery/resources/resources.ts';
import { sameJson } from '../machinery/values/same-json.ts';
import { ifFound, isReason } from '../machinery/values/status.ts';
import { type AddressOwner, addressServiceName, addressServiceOf } from '../routing/dedicated-addresses.ts';
import type { FindService } from '../routing/finders.ts';
import type { ControllerContext } from './context.ts';
import { deleteObject } from './queue-controller.ts';

export interface AddressClaim {
  owner: KubeObject;
  /** Undefined: the owner has no address of its own. */
  request: string | undefined;
  ports: readonly Port[];
  /** Those that share an address are passed on. */
  annotations: Record<string, string> | undefined;
}

/** The garbage collector deletes the Service of a deleted owner. */
export async function syncAddressService(
  { client, services }: ControllerContext,
  claim: AddressClaim,
  signal: AbortSignal,
): Promise<void> {
  const present = addressServiceOf(claim.owner, (namespace, name) => services.get(namespace, name));
  if (!claim.request) {
    if (present) await ifFound(deleteObject(client, r.services, present, { signal }));
    return;
  }

  const wanted = serviceFor(claim, claim.request, present);
  if (present) {
    if (!sameJson(wanted, present)) await client.update(r.services, wanted, { signal });
    return;
  }
  await client.create(r.services, wanted, { namespace: wanted.metadata.namespace, signal }).catch((error: unknown) => {
    // The cache is behind, or the name is in use, which `addressStatus` reports.
    if (!isReason(error, 'AlreadyExists')) throw error;
  });
}

function serviceFor({ owner, ports, annotations = {} }: AddressClaim, request: string, present: Service | undefined): Service {
  const { apiVersion = '', kind = '', metadata } = owner;
  const kept = Object.entries(present?.metadata.annotations ?? {}).filter(([key]) => !sharingKeys.includes(key));
  const passed = Object.entries(annotations).filter(([key]) => sharingKeys.includes(key));
  const distinct = [...new Map(ports.map((port) => [portKey(port), port])).values()];
  return {
    ...present,
    metadata: {
      ...present?.metadata,
      ...addressServiceName(owner),
      labels: { ...present?.metadata.labels, ...addressServiceLabels },
      annotations: { ...Object.fromEntries([...kept, ...passed]), [addressAnnotation]: request },
      ownerReferences: [{ apiVersion, kind, name: metadata.name, uid: metadata.uid ?? '', controller: true }],
    },
    spec: {
      ...present?.spec,
      type: 'LoadBalancer',
      ipFamilyPolicy: 'PreferDualStack',
      allocateLoadBalancerNodePorts: false,
      // It has no endpoints, so no other load balancer announces its address.
      externalTrafficPolicy: 'Local',
      ports: distinct.map(({ port, protocol }) => ({
        name: `${protocol.toLowerCase()}-${port}`,
        port,
        protocol,
        targetPort: port,
      })),
    },
  } as Service;
}

export interface AddressStatus {
  addresses: string[];
  /** Why clients do not reach it. The reasons are the Gateway API's. */
  problem?: { reason: 'AddressNotUsable' | 'AddressNotAssigned' | 'Pending'; message: string };
}

/** Addresses stay while no node serves them, so that their DNS records do. Pure. */
export function addressStatus(owner: AddressOwner, findService: FindService, nodes: readonly Node[]): AddressStatus {
  const { namespace, name } = addressServiceName(owner);
  const service = addressServiceOf(owner, findService);
  const addresses = service ? addressesOf(service) : [];

  const refusal = service && addressProblemOf(service);
  if (refusal) return { addresses, problem: { reason: 'AddressNotUsable', message: refusal } };
  if (addresses.length === 0) {
    const isForeign = !service && findService(namespace, name);
    const message = isForeign ? `another Service has the name ${namespace}/${name}` : `waiting for Service ${namespace}/${name}`;
    return { addresses, problem: { reason: 'AddressNotAssigned', message } };
  }

  const unserved = addresses.find((ip) => nodesServing(ip, nodes.filter(takesBalancedConnections)).length === 0);
  if (unserved) return { addresses, problem: { reason: 'Pending', message: `no ready node serves ${unserved}` } };

  const fault = service && addressFaults(service, nodes).find(({ extent }) => extent === 'all');
  return fault ? { addresses, problem: { reason: 'AddressNotUsable', message: fault.why } } : { addresses };
}
