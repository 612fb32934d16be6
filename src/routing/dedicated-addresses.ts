/**
 * Which IngressClasses and Gateways have an address of their own (ADR 99). The request alone takes their routes off the nodes'
 * addresses, whether or not it can be met. Pure.
 */

import { createHash } from 'node:crypto';
import { canonical } from '../lib/net/addresses.ts';
import type { KubeObject, Node, Service } from '../machinery/kinds/types.ts';
import { addressAnnotation, isAddressService, requestIn } from '../machinery/network/address-requests.ts';
import { asId, type Id } from './checked.ts';
import type { FindService } from './finders.ts';

/** An IngressClass or a Gateway. */
export type AddressOwner = Pick<KubeObject, 'metadata'>;

interface RequestingGateway extends AddressOwner {
  spec: { addresses?: { type?: string; value?: string }[]; infrastructure?: { annotations?: Record<string, string> } };
}

export function annotatedRequest({ metadata }: AddressOwner): string | undefined {
  const text = metadata.annotations?.[addressAnnotation];
  return text === '' ? 'auto' : text;
}

/** Undefined: the Gateway is served on the nodes' addresses. */
export function gatewayRequest(gateway: RequestingGateway, nodes: readonly Node[]): string | undefined {
  const annotated = annotatedRequest(gateway);
  if (annotated && annotated !== 'auto') return annotated;

  const { addresses = [], infrastructure } = gateway.spec;
  const ips = addresses.flatMap(({ type = 'IPAddress', value }) => (type === 'IPAddress' ? canonical(value || 'auto') : []));
  const isOfNode = (ip: string) =>
    nodes.some(({ status }) => status?.addresses?.some(({ address }) => canonical(address) === ip));
  if (ips.length > 0 && !ips.some(isOfNode)) return ips.join();
  return requestIn(infrastructure?.annotations) ?? annotated;
}

/** Identifies the owner's routes in the proxy. It is short, since it is part of socket paths. */
export const scopeOf = ({ metadata: { namespace = '', name } }: AddressOwner): Id =>
  asId(createHash('sha256').update(`${namespace}/${name}`).digest('hex').slice(0, 16));

export function addressServiceName(owner: AddressOwner): { namespace: string; name: string } {
  const { namespace, name } = owner.metadata;
  // A Service's name has no dots, and at most 63 characters.
  const suffix = /^[a-z0-9-]{1,47}$/.test(name) ? name : scopeOf(owner);
  return namespace
    ? { namespace, name: `kontiki-gateway-${suffix}` }
    : { namespace: 'kube-system', name: `kontiki-ingress-${suffix}` };
}

export function addressServiceOf(owner: AddressOwner, findService: FindService): Service | undefined {
  const { namespace, name } = addressServiceName(owner);
  const service = findService(namespace, name);
  return service && isAddressService(service) ? service : undefined;
}
