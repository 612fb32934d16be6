/** Validates a Service's spec. Source: API reference, "ServiceSpec v1 core"; messages are Kubernetes'. */

import { isIP } from 'node:net';
import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Service } from '../../../machinery/kinds/types.ts';
import { isDns1123Label, isDns1123Subdomain, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkCidr, checkIp } from '../../objects/addresses.ts';
import { checkEach } from '../../objects/check-each.ts';
import {
  checkName,
  checkOneOf,
  checkOptional,
  checkPortNumber,
  duplicate,
  duplicateDetector,
  externalOnly,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
} from '../../objects/field-errors.ts';
import { validateLabels } from '../../objects/metadata-validation.ts';
import { validatePort } from '../pods/probe-validation.ts';
import { validateReachableIp } from './endpoints.ts';

export type ServiceSpec = NonNullable<Service['spec']>;

const types = ['ClusterIP', 'ExternalName', 'LoadBalancer', 'NodePort'];
const protocols = ['SCTP', 'TCP', 'UDP'];
const distributions = ['PreferClose', 'PreferSameZone', 'PreferSameNode'];
const familyPolicies = ['PreferDualStack', 'RequireDualStack', 'SingleStack'];
const affinitySecondsMax = 86_400;
const headless = 'None';

export const isHeadless = (spec: ServiceSpec) => spec.clusterIP === headless || spec.clusterIPs?.[0] === headless;

/** Whether it is reachable from outside the cluster: only then does it matter which node gets the traffic. */
export function isExternal(spec: ServiceSpec): boolean {
  return (
    spec.type === 'LoadBalancer' || spec.type === 'NodePort' || (spec.type === 'ClusterIP' && (spec.externalIPs?.length ?? 0) > 0)
  );
}

/** With `externalTrafficPolicy: Local`, load balancers health-check each node for local endpoints. */
export const needsHealthPort = ({ type, externalTrafficPolicy }: ServiceSpec): boolean =>
  type === 'LoadBalancer' && externalTrafficPolicy === 'Local';

export function validateServiceSpec(spec: ServiceSpec): FieldError[] {
  return [
    ...validateType(spec),
    ...validatePorts(spec),
    ...validateLabels(spec.selector, 'spec.selector'),
    ...validateAffinity(spec),
    ...validateClusterIps(spec),
    ...checkEach(spec.externalIPs, 'spec.externalIPs', (ip, at) => [...checkIp(ip, at), ...validateReachableIp(ip, at)]),
    ...checkOneOf('spec.type', spec.type, types),
    ...validatePortNumbers(spec),
    ...validateLoadBalancer(spec),
    ...validateTrafficPolicies(spec),
  ];
}

function validateType(spec: ServiceSpec): FieldError[] {
  const errors: FieldError[] = [];
  if (!spec.ports?.length && !isHeadless(spec) && spec.type !== 'ExternalName') errors.push(required('spec.ports'));
  if (spec.type === 'LoadBalancer' || spec.type === 'NodePort') {
    if (isHeadless(spec)) {
      errors.push(invalidValue('spec.clusterIPs[0]', headless, `may not be set to 'None' for ${spec.type} services`));
    }
  } else if (spec.type === 'ExternalName') {
    if (spec.clusterIP || spec.clusterIPs?.length) {
      errors.push(notPermitted('spec.clusterIPs', 'may not be set for ExternalName services'));
    }
    for (const field of ['ipFamilies', 'ipFamilyPolicy'] as const) {
      if (spec[field]?.length) errors.push(notPermitted(`spec.${field}`, 'may not be set for ExternalName services'));
    }
    errors.push(...checkName('spec.externalName', spec.externalName?.replace(/\.$/, ''), isDns1123Subdomain));
  }
  return errors;
}

function validatePorts(spec: ServiceSpec): FieldError[] {
  const ports = spec.ports ?? [];
  const isRepeated = duplicateDetector<string>();
  return checkEach(ports, 'spec.ports', ({ name, port = 0, protocol, targetPort, appProtocol }, path) => [
    ...(name || ports.length > 1 ? checkName(`${path}.name`, name, isDns1123Label) : []),
    ...(name && isRepeated(name) ? [duplicate(`${path}.name`, name)] : []),
    ...checkPortNumber(`${path}.port`, port),
    ...checkOneOf(`${path}.protocol`, protocol, protocols),
    ...validatePort(targetPort, `${path}.targetPort`),
    ...(appProtocol == null ? [] : invalidWhen(`${path}.appProtocol`, appProtocol, isQualifiedName)),
  ]);
}

/** Port numbers are unique per protocol. */
function validatePortNumbers({ ports = [], type }: ServiceSpec): FieldError[] {
  const [ofType, ofNodes, ofService]: FieldError[][] = [[], [], []];
  const seen = new Set<string>();
  const isNew = (key: string) => !seen.has(key) && seen.add(key);
  for (const [index, { port, nodePort, protocol }] of ports.entries()) {
    const path = `spec.ports[${index}]`;
    if (nodePort) {
      if (type === 'ClusterIP') ofType?.push(notPermitted(`${path}.nodePort`, "may not be used when `type` is 'ClusterIP'"));
      if (!isNew(`node ${protocol} ${nodePort}`)) ofNodes?.push(duplicate(`${path}.nodePort`, nodePort));
    }
    if (!isNew(`${protocol} ${port}`)) ofService?.push(duplicate(path, { port, protocol }));
  }
  return [ofType, ofNodes, ofService].flatMap((errors) => errors ?? []);
}

function validateAffinity({ sessionAffinity, sessionAffinityConfig }: ServiceSpec): FieldError[] {
  const errors = checkOneOf('spec.sessionAffinity', sessionAffinity, ['ClientIP', 'None']);
  const path = 'spec.sessionAffinityConfig';
  if (sessionAffinity === 'ClientIP') {
    const seconds = sessionAffinityConfig?.clientIP?.timeoutSeconds;
    if (seconds == null) errors.push(required(path, 'when session affinity type is ClientIP'));
    else if (seconds <= 0 || seconds > affinitySecondsMax) {
      const detail = `must be greater than 0 and less than ${affinitySecondsMax}`;
      errors.push(invalidValue(`${path}.clientIP.timeoutSeconds`, seconds, detail));
    }
  } else if (sessionAffinity === 'None' && sessionAffinityConfig) {
    errors.push(notPermitted(path, 'must not be set when session affinity is None'));
  }
  return errors;
}

/** Checks only the syntax. The allocator checks range and availability. */
function validateClusterIps({ type, clusterIP, clusterIPs = [] }: ServiceSpec): FieldError[] {
  if (type === 'ExternalName') return [];
  const errors: FieldError[] = [];
  if (clusterIP && clusterIPs.length > 0 && clusterIPs[0] !== clusterIP) {
    errors.push(invalidValue('spec.clusterIPs', clusterIPs, 'first value must match `clusterIP`'));
  }
  const addresses = addressesOf({ clusterIP, clusterIPs });
  if (addresses.length > 1 && addresses.includes(headless)) {
    errors.push(invalidValue('spec.clusterIPs[0]', addresses, "'None' must be the first and only value"));
  }
  for (const [index, address] of addresses.entries()) {
    if (address !== headless) errors.push(...checkIp(address, `spec.clusterIPs[${index}]`));
  }
  return errors;
}

function validateLoadBalancer(spec: ServiceSpec): FieldError[] {
  const errors: FieldError[] = [];
  const isOne = spec.type === 'LoadBalancer';
  const onlyThere = (field: string) => notPermitted(field, "may only be used when `type` is 'LoadBalancer'");
  // Capitalized as in Kubernetes.
  const path = 'spec.LoadBalancerSourceRanges';
  if (spec.loadBalancerSourceRanges?.length && !isOne) errors.push(onlyThere(path));
  pushAll(
    errors,
    checkEach(spec.loadBalancerSourceRanges, path, (range, at) => checkCidr(range.trim(), at)),
  );
  if (spec.allocateLoadBalancerNodePorts != null && !isOne) errors.push(onlyThere('spec.allocateLoadBalancerNodePorts'));
  if (spec.loadBalancerClass == null) return errors;
  if (!isOne) return [...errors, onlyThere('spec.loadBalancerClass')];
  return [...errors, ...invalidWhen('spec.loadBalancerClass', spec.loadBalancerClass, isQualifiedName)];
}

function validateTrafficPolicies(spec: ServiceSpec): FieldError[] {
  const errors: FieldError[] = [];
  const policies = ['Cluster', 'Local'];
  const external = spec.externalTrafficPolicy;
  if (isExternal(spec)) errors.push(...checkOneOf('spec.externalTrafficPolicy', external, policies));
  else if (external) {
    errors.push(invalidValue('spec.externalTrafficPolicy', external, 'may only be set for externally-accessible services'));
  }
  const healthPort = spec.healthCheckNodePort;
  if (healthPort && !needsHealthPort(spec)) {
    const detail = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
    errors.push(invalidValue('spec.healthCheckNodePort', healthPort, detail));
  } else if (healthPort) errors.push(...checkPortNumber('spec.healthCheckNodePort', healthPort));
  if (spec.type !== 'ExternalName') {
    errors.push(...checkOptional('spec.internalTrafficPolicy', spec.internalTrafficPolicy, policies));
  }
  if (spec.trafficDistribution != null) {
    errors.push(...checkOneOf('spec.trafficDistribution', spec.trafficDistribution, distributions));
  }
  return [...errors, ...checkOptional('spec.ipFamilyPolicy', spec.ipFamilyPolicy, familyPolicies)];
}

export function validateServiceUpdate(next: ServiceSpec, previous: ServiceSpec): FieldError[] {
  const errors = secondReleased(next, previous);
  const isOne = next.type === 'LoadBalancer' && previous.type === 'LoadBalancer';
  if (isOne && next.loadBalancerClass !== previous.loadBalancerClass) {
    errors.push(invalidValue('spec.loadBalancerClass', next.loadBalancerClass ?? null, 'may not change once set'));
  }
  const watched = needsHealthPort(next) && needsHealthPort(previous);
  if (watched && previous.healthCheckNodePort && next.healthCheckNodePort !== previous.healthCheckNodePort) {
    errors.push(notPermitted('spec.healthCheckNodePort', 'field is immutable'));
  }
  return errors;
}

/** The primary IP and family are immutable. The secondary ones can be added, and removed by requesting single-stack. */
function secondReleased(next: ServiceSpec, previous: ServiceSpec): FieldError[] {
  if (next.type === 'ExternalName' || previous.type === 'ExternalName') return [];
  const [headless, wasHeadless] = [isHeadless(next), isHeadless(previous)];
  const errors: FieldError[] = [];
  const compare = (field: string, name: string, now: readonly string[], before: readonly string[]) => {
    if (before.length === 0) return;
    if (now.length === 0) errors.push(invalidValue(`${field}[0]`, now, `primary ${name} can not be unset`));
    else if (now[0] !== before[0]) errors.push(invalidValue(`${field}[0]`, now, 'may not change once set'));
    if (now.length === 2 && before.length === 2 && now[1] !== before[1]) {
      errors.push(invalidValue(`${field}[1]`, now, 'may not change once set'));
    }
    if (now.length === 1 && before.length === 2 && next.ipFamilyPolicy !== 'SingleStack') {
      const detail = `must be set to 'SingleStack' when releasing the secondary ${name}`;
      errors.push(invalidValue('spec.ipFamilyPolicy', next.ipFamilyPolicy, detail));
    }
  };
  if (!headless || !wasHeadless) compare('spec.clusterIPs', 'clusterIP', addressesOf(next), addressesOf(previous));
  if (!headless && !wasHeadless) compare('spec.ipFamilies', 'ipFamily', next.ipFamilies ?? [], previous.ipFamilies ?? []);
  return errors;
}

const addressesOf = ({ clusterIP, clusterIPs }: ServiceSpec): string[] =>
  clusterIPs?.length ? clusterIPs : clusterIP ? [clusterIP] : [];

type Ingress = NonNullable<NonNullable<NonNullable<Service['status']>['loadBalancer']>['ingress']>[number];

export function validateBalancerStatus(ingress: Ingress[], type: string | undefined): FieldError[] {
  const path = 'status.loadBalancer.ingress';
  if (type !== 'LoadBalancer' && ingress.length > 0) {
    return [notPermitted(path, "may only be used when `spec.type` is 'LoadBalancer'")];
  }
  return checkEach(ingress, path, ({ ip, ipMode, hostname }, at) => {
    const errors = validateBalancerAddress({ ip, hostname }, at);
    if (ipMode !== undefined && !ip) errors.push(notPermitted(`${at}.ipMode`, 'may not be specified when `ip` is not set'));
    else if (ipMode !== undefined) errors.push(...checkOneOf(`${at}.ipMode`, ipMode, ['Proxy', 'VIP']));
    return errors;
  });
}

/** An address in the status of a Service or an Ingress. */
export function validateBalancerAddress({ ip, hostname }: Pick<Ingress, 'ip' | 'hostname'>, path: string): FieldError[] {
  const errors = ip ? checkIp(ip, `${path}.ip`) : [];
  if (!hostname) return errors;
  const asAddress = isIP(hostname) ? [invalidValue(`${path}.hostname`, hostname, 'must be a DNS name, not an IP address')] : [];
  return [...errors, ...invalidWhen(`${path}.hostname`, hostname, isDns1123Subdomain), ...externalOnly(asAddress)];
}

export const hintsAnnotation = 'service.kubernetes.io/topology-aware-hints';
export const modeAnnotation = 'service.kubernetes.io/topology-mode';
const rangesAnnotation = 'service.beta.kubernetes.io/load-balancer-source-ranges';

export function validateServiceAnnotations({ metadata: { annotations = {} }, spec }: Service): FieldError[] {
  const { [hintsAnnotation]: hints, [modeAnnotation]: mode, [rangesAnnotation]: ranges } = annotations;
  const errors: FieldError[] = [];
  if (hints !== undefined && mode !== undefined && hints !== mode) {
    const detail = `must match annotations[${hintsAnnotation}] when both are specified`;
    errors.push(invalidValue(`metadata.annotations[${modeAnnotation}]`, mode, detail));
  }
  if (ranges === undefined || spec?.loadBalancerSourceRanges?.length) return errors;
  const path = `metadata.annotations[${rangesAnnotation}]`;
  if (spec?.type !== 'LoadBalancer') errors.push(notPermitted(path, "may only be used when `type` is 'LoadBalancer'"));
  return ranges.trim() === '' ? errors : [...errors, ...ranges.split(',').flatMap((range) => checkCidr(range.trim(), path))];
}
