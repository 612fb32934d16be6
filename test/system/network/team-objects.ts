/** The valid objects of two namespaces on a dual-stack node, with every field that its network reads. */
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { virtualIpAnnotation, virtualIpOfAnnotation } from '../../../src/machinery/network/compose-services.ts';
import { serviceNameLabel } from '../../../src/machinery/network/slice-labels.ts';
import { dnsAliasesAnnotation } from '../../../src/machinery/pods/compose-options.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { localNameAnnotation } from '../../../src/routing/local-name.ts';

export const nodeName = 'm1';

export interface Stored {
  resource: r.Resource;
  object: { metadata: { name: string; namespace?: string; [field: string]: unknown }; [field: string]: unknown };
}

/** `id` has two digits, and ends each address and node port of the namespace. */
export function objectsOf(namespace: string, id: number) {
  const metadata = (name: string, more = {}) => ({ name, namespace, uid: `${namespace}-${name}`, ...more });
  const stored = (resource: unknown, name: string, body: object, more = {}) =>
    ({ resource, object: { metadata: metadata(name, more), ...body } }) as Stored;
  const podIps = (node: number) => [`10.98.${node}.${id}`, `fd98:0:0:${node}::${id}`];
  const clusterIps = (index: number) => ({
    clusterIP: `10.43.${index}.${id}`,
    clusterIPs: [`10.43.${index}.${id}`, `fd43::${index}:${id}`],
  });

  const pod = (name: string, node: number) => {
    const ports = [
      { name: 'http', containerPort: 80, protocol: 'TCP', hostPort: 8000 + id, hostIP: '10.99.0.1' },
      { name: 'dns', containerPort: 53, protocol: 'UDP', hostPort: 5300 + id, hostIP: 'fd99::1' },
      { name: 'any', containerPort: 81, protocol: 'TCP', hostPort: 8100 + id },
    ];
    const initContainers = [{ name: 'side', restartPolicy: 'Always', ports: [{ name: 'side', containerPort: 82 }] }];
    const spec = { nodeName: `m${node}`, containers: [{ name: 'main', ports }], initContainers };
    const status = { phase: 'Running', podIP: podIps(node)[0], podIPs: podIps(node).map((ip) => ({ ip })) };
    return stored(r.pods, name, { spec, status }, { labels: { app: 'web' } });
  };

  const slice = (service: string, family: 0 | 1) => {
    const endpoints = [1, 2].map((node) => ({
      addresses: [podIps(node)[family]],
      conditions: { ready: true, serving: true, terminating: false },
      hostname: `pod-${node}`,
      nodeName: `m${node}`,
      hints: { forZones: [{ name: 'west' }], forNodes: [{ name: nodeName }] },
      targetRef: { uid: `${namespace}-${node}` },
    }));
    const ports = [
      { name: 'http', port: 80, protocol: 'TCP' },
      { name: 'dns', port: 53, protocol: 'UDP' },
    ];
    const body = { addressType: family ? 'IPv6' : 'IPv4', ports, endpoints };
    return stored(r.endpointSlices, `${service}-${family}`, body, { labels: { [serviceNameLabel]: service } });
  };

  const balanced = {
    spec: {
      type: 'LoadBalancer',
      ...clusterIps(1),
      selector: { app: 'web' },
      externalIPs: [`192.0.2.${id}`, `2001:db8::${id}`],
      loadBalancerSourceRanges: ['198.51.100.0/24', '198.51.100.8/29', '2001:db8:1::/64'],
      externalTrafficPolicy: 'Local',
      internalTrafficPolicy: 'Local',
      sessionAffinity: 'ClientIP',
      sessionAffinityConfig: { clientIP: { timeoutSeconds: 60 } },
      ports: [
        { name: 'http', port: 80, protocol: 'TCP', nodePort: 30_000 + id },
        { name: 'dns', port: 53, protocol: 'UDP', nodePort: 30_100 + id },
      ],
    },
    status: { loadBalancer: { ingress: [{ ip: `203.0.113.${id}`, ipMode: 'VIP' }, { ip: `2001:db8:2::${id}` }] } },
  };
  const ofHeadless = { annotations: { [virtualIpAnnotation]: 'vip', [dnsAliasesAnnotation]: 'db,db.shop' } };
  const externalName = (target: string) => ({
    spec: { type: 'ExternalName', externalName: `${target}.${namespace}.svc.cluster.local` },
  });

  const web = { matchLabels: { app: 'web' }, matchExpressions: [{ key: 'app', operator: 'In', values: ['web'] }] };
  const peers = [
    { podSelector: web },
    { podSelector: web, namespaceSelector: { matchLabels: { team: namespace } } },
    { ipBlock: { cidr: '172.16.0.0/12', except: ['172.16.1.0/24'] } },
    { ipBlock: { cidr: 'fd00::/16', except: ['fd00:1::/32'] } },
  ];
  const ports = [
    { protocol: 'TCP', port: 1_000, endPort: 2_000 },
    { protocol: 'TCP', port: 1_500 },
    { protocol: 'TCP', port: 'http' },
    { protocol: 'UDP' },
  ];
  const rules = { ingress: [{ from: peers, ports }], egress: [{ to: peers, ports }] };
  const ownPod = pod('own', 1);

  return {
    ownPod: ownPod.object as unknown as Pod,
    ownIps: podIps(1),
    all: [
      { resource: r.namespaces as unknown as r.Resource, object: { metadata: { name: namespace, labels: { team: namespace } } } },
      ownPod,
      pod('remote', 2),
      stored(r.services, 'web', balanced, { annotations: { [localNameAnnotation]: namespace } }),
      stored(r.services, 'headless', { spec: { clusterIP: 'None', ports: [{ name: 'http', port: 80 }] } }, ofHeadless),
      stored(r.services, 'vip', { spec: clusterIps(2) }, { annotations: { [virtualIpOfAnnotation]: 'headless' } }),
      stored(r.services, 'alias', externalName('web')),
      stored(r.services, 'chain', externalName('alias')),
      slice('web', 0),
      slice('web', 1),
      slice('headless', 0),
      stored(r.networkPolicies, 'web', { spec: { podSelector: web, policyTypes: ['Ingress', 'Egress'], ...rules } }),
    ] satisfies Stored[],
  };
}
