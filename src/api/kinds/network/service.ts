/** Service: one address for a set of pods. The registry allocates cluster IPs and node ports. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Service } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Label } from '../../../machinery/values/names.ts';
import { cidrWarnings, ipWarnings } from '../../objects/addresses.ts';
import { checkEach } from '../../objects/check-each.ts';
import { ageColumn, column, formatMap, nameColumn, wideColumn } from '../../objects/columns.ts';
import { externalOnly } from '../../objects/field-errors.ts';
import { dropUnused } from './service-type-change.ts';
import {
  hintsAnnotation,
  isExternal,
  isHeadless,
  modeAnnotation,
  type ServiceSpec,
  validateBalancerStatus,
  validateServiceAnnotations,
  validateServiceSpec,
  validateServiceUpdate,
} from './service-validation.ts';

const affinitySecondsDefault = 10_800;

export const serviceKind: KindDefinition<Service> = {
  group: '',
  kind: 'Service',
  plural: 'services',
  shortNames: ['svc'],
  categories: ['all'],
  namespaced: true,
  nameCheck: isDns1123Label,
  versions: [{ name: 'v1', schema: 'core.v1.Service' }],
  hasStatus: true,
  initialStatus: { loadBalancer: {} },
  subresources: ['proxy'],
  createOnUpdate: true,
  generationFields: [],

  setDefaults(service) {
    service.spec ??= {};
    setSpecDefaults(service.spec);
    service.status ??= {};
    service.status.loadBalancer ??= {};
    for (const ingress of service.status.loadBalancer.ingress ?? []) if (ingress.ip) ingress.ipMode ??= 'VIP';
  },

  prepare(next, previous) {
    if (previous) dropUnused(next, previous);
  },

  validate: (service) => [
    ...externalOnly(validateServiceAnnotations(service)),
    ...validateServiceSpec(service.spec as ServiceSpec),
  ],

  validateUpdate: (next, previous) => validateServiceUpdate(next.spec as ServiceSpec, previous.spec as ServiceSpec),

  validateStatusUpdate: ({ spec, status }) => validateBalancerStatus(status?.loadBalancer?.ingress ?? [], spec?.type),

  warnings({ metadata, spec = {} }) {
    const warnings: string[] = [];
    if (hintsAnnotation in (metadata.annotations ?? {})) {
      warnings.push(`annotation ${hintsAnnotation} is deprecated, please use ${modeAnnotation} instead`);
    }
    const isName = spec.type === 'ExternalName';
    if (!isName && !isHeadless(spec)) pushAll(warnings, checkEach(spec.clusterIPs, 'spec.clusterIPs', ipWarnings));
    if (isHeadless(spec)) {
      if (spec.loadBalancerIP) warnings.push('spec.loadBalancerIP is ignored for headless services');
      if (spec.externalIPs?.length) warnings.push('spec.externalIPs is ignored for headless services');
      if (spec.sessionAffinity !== 'None') warnings.push('spec.SessionAffinity is ignored for headless services');
    } else if (spec.externalIPs?.length) {
      if (isName) warnings.push('spec.externalIPs is ignored when spec.type is "ExternalName"');
      else warnings.push('spec.externalIPs is deprecated and may no longer be implemented in some clusters');
    }
    pushAll(
      warnings,
      checkEach(spec.externalIPs, 'spec.externalIPs', ipWarnings),
      ipWarnings(spec.loadBalancerIP, 'spec.loadBalancerIP'),
      checkEach(spec.loadBalancerSourceRanges, 'spec.loadBalancerSourceRanges', cidrWarnings),
    );
    if (spec.externalName && !isName) warnings.push('spec.externalName is ignored when spec.type is not "ExternalName"');
    if (spec.trafficDistribution === 'PreferClose') {
      warnings.push('spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"');
    }
    return warnings;
  },

  columns: [
    nameColumn,
    column('Type', ({ spec }) => spec?.type ?? '', 'The type of the Service.'),
    column('Cluster-IP', ({ spec }) => spec?.clusterIPs?.[0] || spec?.clusterIP || '<none>', 'The cluster IP address.'),
    column('External-IP', externalIp, 'The external IP addresses.'),
    column('Port(s)', ports, 'The Service ports and node ports.'),
    ageColumn,
    wideColumn('Selector', ({ spec }) => formatMap(spec?.selector), 'The pod selector.'),
  ],

  selectableFields: {
    'spec.clusterIP': ({ spec }) => spec?.clusterIP ?? '',
    'spec.type': ({ spec }) => spec?.type ?? '',
  },
};

function setSpecDefaults(spec: ServiceSpec): void {
  spec.sessionAffinity ||= 'None';
  if (spec.sessionAffinity === 'None') delete spec.sessionAffinityConfig;
  else if (spec.sessionAffinity === 'ClientIP') {
    spec.sessionAffinityConfig ??= {};
    spec.sessionAffinityConfig.clientIP ??= {};
    spec.sessionAffinityConfig.clientIP.timeoutSeconds ??= affinitySecondsDefault;
  }
  spec.type ||= 'ClusterIP';
  for (const port of spec.ports ?? []) {
    port.protocol ||= 'TCP';
    port.targetPort ||= port.port;
  }
  if (isExternal(spec)) spec.externalTrafficPolicy ||= 'Cluster';

  if (spec.type !== 'ExternalName') spec.internalTrafficPolicy ??= 'Cluster';
  else delete spec.internalTrafficPolicy;
  if (spec.type === 'LoadBalancer') spec.allocateLoadBalancerNodePorts ??= true;
}

function externalIp({ spec, status }: Service): string {
  const fixed = spec?.externalIPs ?? [];
  switch (spec?.type) {
    case 'ClusterIP':
    case 'NodePort':
      return fixed.join(',') || '<none>';
    case 'LoadBalancer': {
      const given = formatAddresses(status?.loadBalancer?.ingress);
      return [...(given ? [given] : []), ...fixed].join(',') || '<pending>';
    }
    case 'ExternalName':
      return spec.externalName ?? '';
    default:
      return '<unknown>';
  }
}

/** Addresses or names of a load balancer, each once. */
export function formatAddresses(ingress: { ip?: string; hostname?: string }[] = []): string {
  return [...new Set(ingress.map(({ ip, hostname }) => ip || hostname || '').filter(Boolean))].sort().join(',');
}

function ports({ spec }: Service): string {
  const list = (spec?.ports ?? []).map(
    ({ port, nodePort, protocol }) => `${nodePort ? `${port}:${nodePort}` : port}/${protocol}`,
  );
  return list.join(',') || '<none>';
}
