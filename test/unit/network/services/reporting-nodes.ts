/** Nodes with address reports, and the Services whose addresses they announce. */

import type { Node, Service } from '../../../../src/machinery/kinds/types.ts';
import { type AddressFinding, addressReportAnnotation } from '../../../../src/machinery/network/address-reports.ts';
import { addressServiceLabels } from '../../../../src/machinery/network/address-requests.ts';
import { servedAddressesAnnotation } from '../../../../src/machinery/network/served-addresses.ts';

export const ip = '10.0.0.240';

/** `old`: it has no report. `rolled back`: its report is of another version. */
export type State = AddressFinding | 'old' | 'rolled back' | 'no carrier' | 'off subnet';

export const closed = { closed: ['80/tcp', '443/tcp'], isClosed: true };

export function reportingNode(name: string, state: State): Node {
  const subnets = state === 'off subnet' ? [] : [{ cidr: '10.0.0.0/24', device: 'eth1', hasCarrier: state !== 'no carrier' }];
  const finding = state === 'rolled back' ? closed : typeof state === 'object' ? state : {};
  const annotations = {
    [servedAddressesAnnotation]: JSON.stringify([{ ip, listenIp: '10.43.0.7', ports: [80, 443], blocked: 0 }]),
    ...(state !== 'old' && {
      [addressReportAnnotation]: JSON.stringify({ version: 'new', subnets, addresses: { [ip]: finding } }),
    }),
  };
  const nodeInfo = { kubeletVersion: state === 'old' || state === 'rolled back' ? 'old' : 'new' } as never;
  const status = { conditions: [{ type: 'Ready', status: 'True' }], nodeInfo };
  return { apiVersion: 'v1', kind: 'Node', metadata: { name, annotations }, spec: { podCIDR: '10.42.0.0/24' }, status } as Node;
}

export const balanced = {
  metadata: { name: 'web', namespace: 'shop' },
  spec: { type: 'LoadBalancer', ports: [{ port: 80 }, { port: 443 }] },
  status: { loadBalancer: { ingress: [{ ip }] } },
} as Service;

export function addressService(kind: 'IngressClass' | 'Gateway'): Service {
  const place =
    kind === 'Gateway'
      ? { name: 'kontiki-gateway-public', namespace: 'shop' }
      : { name: 'kontiki-ingress-public', namespace: 'kube-system' };
  const ownerReferences = [{ apiVersion: 'v1', kind, name: 'public', uid: kind, controller: true }];
  const spec = { ...balanced.spec, externalTrafficPolicy: 'Local' };
  return { ...balanced, metadata: { ...place, labels: addressServiceLabels, ownerReferences }, spec } as Service;
}
