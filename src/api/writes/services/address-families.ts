/** Chooses the IP families of Services from those of the cluster, as Kubernetes does. */

import { isIP } from 'node:net';
import { type Family, familyOf } from '../../../lib/net/addresses.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import type { ServiceSpec } from '../../kinds/network/service-validation.ts';
import { duplicate, duplicateDetector, invalidValue, unsupported } from '../../objects/field-errors.ts';

const policyField = 'spec.ipFamilyPolicy';

/** Sets the families and their policy in place, except for ExternalName services. `cluster`: the cluster's families, the default first. */
export function settleFamilies(spec: ServiceSpec, previous: ServiceSpec | undefined, cluster: readonly Family[]): FieldError[] {
  if (previous && staysPreferred(spec, previous)) return [];
  // A headless service without a selector may have both families, since its endpoints come from elsewhere.
  const free = spec.clusterIP === 'None' && Object.keys(spec.selector ?? {}).length === 0;
  spec.ipFamilyPolicy ??= previous?.ipFamilyPolicy ?? (free ? 'RequireDualStack' : 'SingleStack');
  const errors = mismatches(spec, previous);
  if (errors.length > 0) return errors;
  if (previous) errors.push(...releaseSecond(spec, previous));
  const { ipFamilyPolicy: policy, clusterIPs = [] } = spec;
  const families = [...(spec.ipFamilies ?? [])];
  if (policy === 'SingleStack') {
    const detail = "must be 'RequireDualStack' or 'PreferDualStack' when multiple";
    if (clusterIPs.length === 2) errors.push(invalidValue(policyField, policy, `${detail} cluster IPs are specified`));
    if (families.length === 2) errors.push(invalidValue(policyField, policy, `${detail} IP families are specified`));
  }
  for (const [index, address] of clusterIPs.entries()) {
    if (index < families.length || !isIP(address)) continue;
    const family = familyOf(address);
    if (cluster.includes(family)) families.push(family);
    else errors.push(invalidValue(`spec.clusterIPs[${index}]`, clusterIPs, `${family} is not configured on this cluster`));
  }
  if (errors.length > 0) return errors;
  if (!free) {
    if (policy === 'RequireDualStack' && cluster.length < 2) {
      errors.push(invalidValue(policyField, policy, 'this cluster is not configured for dual-stack services'));
    }
    for (const [index, family] of families.entries()) {
      if (cluster.includes(family as Family)) continue;
      errors.push(invalidValue(`spec.ipFamilies[${index}]`, family, 'not configured on this cluster'));
    }
    if (errors.length > 0) return errors;
  }
  families[0] ??= cluster[0]!;
  if (families.length === 1 && policy !== 'SingleStack' && (free || cluster.length === 2)) {
    families.push(families[0] === 'IPv4' ? 'IPv6' : 'IPv4');
  }
  spec.ipFamilies = families;
  return [];
}

/** A PreferDualStack Service keeps its families when the cluster gains or loses one, until these fields are changed. */
function staysPreferred(spec: ServiceSpec, previous: ServiceSpec): boolean {
  const prefers = [spec, previous].every(({ ipFamilyPolicy }) => ipFamilyPolicy === 'PreferDualStack');
  const same = (field: 'clusterIPs' | 'ipFamilies') => (spec[field] ?? []).join() === (previous[field] ?? []).join();
  return prefers && previous.type !== 'ExternalName' && same('clusterIPs') && same('ipFamilies');
}

/** Switching a dual-stack Service to SingleStack keeps its first family. Any other policy keeps both. */
function releaseSecond(spec: ServiceSpec, previous: ServiceSpec): FieldError[] {
  const errors: FieldError[] = [];
  for (const [field, what] of [
    ['clusterIPs', 'cluster IP'],
    ['ipFamilies', 'IP family'],
  ] as const) {
    const [now, before] = [spec[field] ?? [], previous[field] ?? []];
    if (spec.ipFamilyPolicy === 'SingleStack') {
      if (now.length > 1 && now.join() === before.join()) spec[field] = now.slice(0, 1);
    } else if (now.length === 1 && before.length === 2 && now[0] === before[0]) {
      errors.push(invalidValue(policyField, spec.ipFamilyPolicy, `must be 'SingleStack' to release the secondary ${what}`));
    }
  }
  return errors;
}

/** Errors for fields that contradict each other. */
function mismatches(
  { clusterIP, clusterIPs = [], ipFamilies = [] }: ServiceSpec,
  previous: ServiceSpec | undefined,
): FieldError[] {
  const errors: FieldError[] = [];
  const field = 'spec.clusterIPs';
  if (!previous && clusterIPs.length > 0 && clusterIPs[0] !== clusterIP) {
    const detail = clusterIP ? 'first value must match `clusterIP`' : 'must be empty when `clusterIP` is not specified';
    errors.push(invalidValue(field, clusterIPs, detail));
  }
  const isRepeated = duplicateDetector<string>();
  for (const [index, family] of ipFamilies.entries()) {
    const at = `spec.ipFamilies[${index}]`;
    if (family !== 'IPv4' && family !== 'IPv6') errors.push(unsupported(at, family, ['IPv4', 'IPv6']));
    if (isRepeated(family)) errors.push(duplicate(at, family));
  }
  if (clusterIPs[0] === 'None') {
    if (clusterIPs.length > 1) errors.push(invalidValue(field, clusterIPs, "'None' must be the first and only value"));
    return errors;
  }
  if (clusterIPs.length > 2) errors.push(invalidValue(field, clusterIPs, 'may only hold up to 2 values'));
  const kinds = clusterIPs.map((address) => isIP(address));
  if (kinds.includes(0) || errors.length > 0) return errors;
  if (new Set(kinds).size < kinds.length) {
    errors.push(invalidValue(field, clusterIPs, 'may specify no more than one IP for each IP family'));
  }
  for (const [index, family] of ipFamilies.entries()) {
    if (kinds[index] === undefined || `IPv${kinds[index]}` === family) continue;
    const detail = `expected an ${family} value as indicated by \`ipFamilies[${index}]\``;
    errors.push(invalidValue(`${field}[${index}]`, clusterIPs[index], detail));
  }
  return errors;
}
