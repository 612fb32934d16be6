/** A cluster whose namespace `shop` has routes that call others, and where the policies refuse them. */
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { managedByLabel, serviceNameLabel, sliceManager } from '../../../../src/machinery/network/slice-labels.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import type { ListAll } from '../../../../src/network/index.ts';
import { ingressController } from '../../../../src/routing/ingress/classes.ts';

export type Stored = [r.Resource, KubeObject];

const stored = (resource: r.Resource, key: string, { labels, annotations, ...rest }: Record<string, unknown>): Stored => {
  const [name, namespace] = key.split('/').reverse();
  return [resource, { metadata: { name, namespace, labels, annotations }, ...rest } as KubeObject];
};

export const nameLabel = 'kubernetes.io/metadata.name';
export const namespaceOf = (name: string, labels = {}) =>
  stored(r.namespaces, name, { labels: { [nameLabel]: name, ...labels } });
export const peerNamed = (name: string) => ({ namespaceSelector: { matchLabels: { [nameLabel]: name } } });

export const policyOf = (key: string, rules: { ingress?: object[]; egress?: object[]; podSelector?: object }, labels?: object) =>
  stored(r.networkPolicies, key, {
    labels,
    spec: { podSelector: {}, policyTypes: [rules.egress ? 'Egress' : 'Ingress'], ...rules },
  });

export const podOf = (key: string, ip: string, labels: object = { app: key.split('/')[1] }, hostPort?: number) =>
  stored(r.pods, key, {
    labels,
    spec: { nodeName: 'm1', containers: [{ name: 'c', image: 'c:1', ports: [{ name: 'web', containerPort: 8080, hostPort }] }] },
    status: { phase: 'Running', podIP: ip },
  });

export function sliceOf(key: string, ip: string, { port = 8080, labels = {}, suffix = '' } = {}): Stored {
  return stored(r.endpointSlices, key + suffix, {
    labels: { [serviceNameLabel]: key.split('/')[1], ...labels },
    addressType: 'IPv4',
    ports: [{ name: 'http', port, protocol: 'TCP' }],
    endpoints: [{ addresses: [ip] }],
  });
}

export const serviceOf = (key: string, spec: object = {}, annotations?: object) =>
  stored(r.services, key, { annotations, spec: { ports: [{ name: 'http', port: 80, protocol: 'TCP' }], ...spec } });

export const serviceCidrOf = (cidr: string) => stored(r.serviceCidrs, 'kubernetes', { spec: { cidrs: [cidr] } });

export const managed = { labels: { [managedByLabel]: sliceManager } };

/** A pod behind a Service, both named `key`. */
export const serverOf = (key: string, ip: string, spec: object = {}): Stored[] => [
  podOf(key, ip),
  serviceOf(key, { selector: { app: key.split('/')[1] }, ...spec }),
  sliceOf(key, ip, managed),
];

export const ingressOf = (name: string, { service = 'web', authUrl = '' }) =>
  stored(r.ingresses, `shop/${name}`, {
    annotations: authUrl ? { 'nginx.ingress.kubernetes.io/auth-url': authUrl } : {},
    spec: {
      ingressClassName: 'kontiki',
      rules: [
        {
          host: `${name}.test`,
          http: { paths: [{ path: '/', pathType: 'Prefix', backend: { service: { name: service, port: { number: 80 } } } }] },
        },
      ],
    },
  });

export const ips = { node: '10.99.0.1', outside: '10.99.0.2', web: '10.99.0.18', ledger: '10.99.0.19', service: '10.99.0.11' };
export const nodePort = 30_080;

const ledgerPorts = [{ name: 'http', port: 80, protocol: 'TCP', nodePort }];

export const cluster: readonly Stored[] = [
  stored(r.ingressClasses, 'kontiki', { spec: { controller: ingressController } }),
  stored(r.nodes, 'm1', {
    spec: { podCIDRs: ['10.99.0.16/28'] },
    status: { addresses: [{ type: 'InternalIP', address: ips.node }] },
  }),
  ...['shop', 'bank'].map((name) => namespaceOf(name)),
  ...serverOf('shop/web', ips.web),
  ...serverOf('bank/ledger', ips.ledger, {
    type: 'NodePort',
    clusterIP: ips.service,
    clusterIPs: [ips.service],
    ports: ledgerPorts,
  }),
  serviceOf('shop/stolen'),
  sliceOf('shop/stolen', ips.ledger),
  serviceOf('shop/nas', { type: 'ExternalName', externalName: 'outside.test', ports: [{ port: 80, targetPort: 8080 }] }),
];

export const closedBank = policyOf('bank/none', {});
export const closedShop = policyOf('shop/none', { egress: [] });

export const listOf =
  (all: readonly Stored[]): ListAll =>
  (wanted) =>
    all.flatMap(([resource, object]) => (resource === wanted ? [object as never] : []));
