/** Invalid Service fields. */
import { at, type BadInput, invalid, post } from './case.ts';

type Row = [what: string, spec: object, ...errors: string[]];

const ports = [{ port: 80 }];

const rows: Row[] = [
  ['no ports', {}, 'spec.ports: Required value'],
  [
    'a protocol and a node port that do not exist',
    { type: 'NodePort', ports: [{ port: 80, protocol: 'tcp', nodePort: 80 }] },
    'spec.ports[0].nodePort: Invalid value: 80: provided port is not in the valid range. The range of valid ports is 30000-32767',
    'spec.ports[0].protocol: Unsupported value: "tcp": supported values: "SCTP", "TCP", "UDP"',
  ],
  [
    'a port twice',
    {
      ports: [
        { name: 'a', port: 80 },
        { name: 'b', port: 80 },
      ],
    },
    'spec.ports[1]: Duplicate value: {"port":80,"protocol":"TCP"}',
  ],
  [
    'a port of the nodes inside the cluster',
    { ports: [{ port: 80, nodePort: 30100 }] },
    "spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'",
  ],
  [
    'clients remembered for too long',
    { ports, sessionAffinity: 'ClientIP', sessionAffinityConfig: { clientIP: { timeoutSeconds: 86_401 } } },
    'spec.sessionAffinityConfig.clientIP.timeoutSeconds: Invalid value: 86401: must be greater than 0 and less than 86400',
  ],
  [
    'addresses that contradict each other',
    { ports, clusterIP: '10.43.7.8', clusterIPs: ['10.43.7.9'] },
    'spec.clusterIPs: Invalid value: ["10.43.7.9"]: first value must match `clusterIP`',
  ],
  [
    'only the list of addresses',
    { ports, clusterIPs: ['10.43.7.8'] },
    'spec.clusterIPs: Invalid value: ["10.43.7.8"]: must be empty when `clusterIP` is not specified',
  ],
  [
    'two addresses of one family',
    { ports, clusterIP: '10.43.7.8', clusterIPs: ['10.43.7.8', '10.43.7.9'] },
    'spec.clusterIPs: Invalid value: ["10.43.7.8","10.43.7.9"]: may specify no more than one IP for each IP family',
  ],
  [
    'an address of another family than asked for',
    { ports, clusterIP: '10.43.7.8', clusterIPs: ['10.43.7.8'], ipFamilies: ['IPv6'] },
    'spec.clusterIPs[0]: Invalid value: "10.43.7.8": expected an IPv6 value as indicated by `ipFamilies[0]`',
  ],
  [
    'a family that the cluster does not have',
    { ports, ipFamilies: ['IPv6'] },
    'spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster',
  ],
  [
    'an unknown family',
    { ports, ipFamilies: ['IPv5'] },
    'spec.ipFamilies[0]: Unsupported value: "IPv5": supported values: "IPv4", "IPv6"',
  ],
  [
    'both families at all costs',
    { ports, ipFamilyPolicy: 'RequireDualStack' },
    'spec.ipFamilyPolicy: Invalid value: "RequireDualStack": this cluster is not configured for dual-stack services',
  ],
  [
    'two families of a single one',
    { ports, ipFamilies: ['IPv4', 'IPv6'] },
    `spec.ipFamilyPolicy: Invalid value: "SingleStack": must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified`,
  ],
  [
    'a loopback address from outside',
    { ports, externalIPs: ['127.0.0.1'] },
    'spec.externalIPs[0]: Invalid value: "127.0.0.1": may not be in the loopback range (127.0.0.0/8, ::1/128)',
  ],
  [
    'callers of a load balancer that is none',
    { ports, loadBalancerSourceRanges: ['10.0.0.0/8'] },
    "spec.LoadBalancerSourceRanges: Forbidden: may only be used when `type` is 'LoadBalancer'",
  ],
  [
    'callers that are no range',
    { ports, type: 'LoadBalancer', loadBalancerSourceRanges: ['10.0.0.0'] },
    'spec.LoadBalancerSourceRanges[0]: Invalid value: "10.0.0.0": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
  ],
  [
    'a health port without need',
    { ports, healthCheckNodePort: 30101 },
    "spec.healthCheckNodePort: Invalid value: 30101: may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'",
  ],
  [
    'an unknown distribution',
    { ports, trafficDistribution: 'PreferFar' },
    'spec.trafficDistribution: Unsupported value: "PreferFar": supported values: "PreferClose", "PreferSameZone", "PreferSameNode"',
  ],
  [
    'a name outside that has an address',
    { type: 'ExternalName', externalName: 'a.example.com', clusterIP: '10.43.7.8' },
    'spec.clusterIPs: Forbidden: may not be set for ExternalName services',
  ],
  [
    'a name outside that has a family',
    { type: 'ExternalName', externalName: 'a.example.com', ipFamilies: ['IPv4'] },
    'spec.ipFamilies: Forbidden: may not be set for ExternalName services',
  ],
];

export const services: BadInput[] = rows.map(([what, spec, ...errors]) => [
  what,
  post(at.services, { metadata: { name: 'new' }, spec }),
  invalid('Service "new"', ...errors),
]);
