/** Validates a pod's spec, in pods and templates. Source: API reference, "PodSpec v1 core"; paths and messages are Kubernetes'. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { LabelSelector, Pod, PodSpec, PodTemplateSpec } from '../../../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../../machinery/objects/selectors.ts';
import { isDns1123Label, isDns1123Subdomain, isQualifiedName, isSearchPath } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkIp } from '../../objects/addresses.ts';
import { selectsAll } from '../../objects/admission-rules.ts';
import { checkEach } from '../../objects/check-each.ts';
import {
  checkOneOf,
  duplicate,
  duplicateDetector,
  externalOnly,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { validateLabelSelector, validateLabels, validateMetadata } from '../../objects/metadata-validation.ts';
import { validatePodAnnotations, validateProfilesMatch } from './annotation-validation.ts';
import { validatePodClaims } from './claim-validation.ts';
import { validateContainers, validateImageName } from './container-validation.ts';
import { containersOf } from './containers.ts';
import { validateEnvFiles } from './env-validation.ts';
import { validateOs } from './os-validation.ts';
import { validateAffinity, validateTolerations, validateTopologySpread } from './placement-validation.ts';
import { validateResizePolicies } from './resize-validation.ts';
import { validateOverhead, validatePodResources } from './resource-validation.ts';
import { validateHostSysctls, validatePodSecurity } from './security-validation.ts';
import { validatePodVolumes, validateVolumes } from './volume-validation.ts';

const dnsPolicies = ['ClusterFirstWithHostNet', 'ClusterFirst', 'Default', 'None'];
const restartPolicies = ['Always', 'OnFailure', 'Never'];
const deadlineSecondsMax = 2 ** 31 - 1;
/** The kernel's limit. */
const hostnameLengthMax = 64;
const nameserversMax = 3;
const searchPathsMax = 32;
const searchListLengthMax = 2048;

/** `path` is that of the spec: `spec`, or `spec.template.spec`. */
export function validatePodSpec(spec: PodSpec, path: string): FieldError[] {
  const volumes = validateVolumes(spec.volumes, `${path}.volumes`);
  return [
    ...volumes.errors,
    ...validatePodClaims(spec, path),
    ...validateContainers(spec, volumes.known, path),
    ...validateEnvFiles(spec, path),
    ...validatePodResources(spec, `${path}.resources`),
    ...validateResizePolicies(spec, path),
    ...checkOneOf(`${path}.restartPolicy`, spec.restartPolicy, restartPolicies),
    ...checkOneOf(`${path}.dnsPolicy`, spec.dnsPolicy, dnsPolicies),
    ...validateDnsConfig(spec, path),
    ...validateLabels(spec.nodeSelector, `${path}.nodeSelector`),
    ...validateSecurity(spec, path),
    ...validateNames(spec, path),
    ...validateAffinity(spec.affinity, `${path}.affinity`),
    ...validateTopologySpread(spec.topologySpreadConstraints, `${path}.topologySpreadConstraints`),
    ...validateTolerations(spec.tolerations, `${path}.tolerations`),
    ...validateHostAliases(spec, path),
    ...validateGates(spec, path),
    ...validateLimits(spec, path),
    ...externalOnly([...validateHostSysctls(spec, path), ...validateOs(spec, path)]),
  ];
}

/** A pod must be complete, where a template may leave things open. */
export function validatePod({ metadata, spec: given }: Pod): FieldError[] {
  const spec = given as PodSpec;
  return [
    ...externalOnly(validatePodAnnotations(metadata.annotations, spec, 'metadata.annotations')),
    ...validatePodVolumes(metadata.name, spec.volumes),
    ...validatePodSpec(spec, 'spec'),
    ...containersOf(spec, 'spec').flatMap(([container, at]) => validateImageName(container, at)),
  ];
}

function validateDnsConfig(spec: PodSpec, path: string): FieldError[] {
  const at = `${path}.dnsConfig`;
  const config = spec.dnsConfig;
  const errors: FieldError[] = [];
  if (spec.dnsPolicy === 'None') {
    const none = 'must provide at least one DNS nameserver when `dnsPolicy` is None';
    if (!config) return [required(at, 'must provide `dnsConfig` when `dnsPolicy` is None')];
    if (!config.nameservers?.length) errors.push(required(`${at}.nameservers`, none));
  }
  const nameservers = config?.nameservers ?? [];
  if (nameservers.length > nameserversMax) {
    errors.push(invalidValue(`${at}.nameservers`, nameservers, `must not have more than ${nameserversMax} nameservers`));
  }
  pushAll(errors, checkEach(nameservers, `${at}.nameservers`, checkIp));
  const searches = config?.searches ?? [];
  if (searches.length > searchPathsMax) {
    errors.push(invalidValue(`${at}.searches`, searches, `must not have more than ${searchPathsMax} search paths`));
  }
  if (searches.join(' ').length > searchListLengthMax) {
    const detail = `must not have more than ${searchListLengthMax} characters (including spaces) in the search list`;
    pushAll(errors, externalOnly([invalidValue(`${at}.searches`, searches, detail)]));
  }
  for (const [index, search] of searches.entries()) {
    if (search === '.') continue;
    errors.push(...invalidWhen(`${at}.searches[${index}]`, search.replace(/\.$/, ''), isSearchPath));
  }
  for (const [index, option] of (config?.options ?? []).entries()) {
    if (!option.name) errors.push(required(`${at}.options[${index}]`, 'must not be empty'));
  }
  return errors;
}

function validateSecurity(spec: PodSpec, path: string): FieldError[] {
  const errors = validatePodSecurity(spec.securityContext, `${path}.securityContext`);
  if (spec.shareProcessNamespace && spec.hostPID) {
    const detail = 'ShareProcessNamespace and HostPID cannot both be enabled';
    errors.push(invalidValue(`${path}.securityContext.shareProcessNamespace`, true, detail));
  }
  if (spec.hostUsers === false) {
    // These are Kubernetes' paths.
    const shared = { hostNetwork: spec.hostNetwork, HostPID: spec.hostPID, HostIPC: spec.hostIPC };
    for (const [field, isShared] of Object.entries(shared)) {
      if (isShared) errors.push(notPermitted(`${path}.${field}`, 'when `hostUsers` is false'));
    }
    for (const [{ volumeDevices }, at] of containersOf(spec, path)) {
      if (volumeDevices?.length)
        pushAll(errors, externalOnly([notPermitted(`${at}.volumeDevices`, 'when `hostUsers` is false')]));
    }
  }
  return errors;
}

function validateNames(spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const check = (field: keyof PodSpec & string, grammar: (value: string) => string[]) => {
    const value = spec[field];
    if (typeof value !== 'string') return;
    const found = invalidWhen(`${path}.${field}`, value, grammar);
    if (value !== '') pushAll(errors, found);
    else if (field === 'hostnameOverride' || field === 'runtimeClassName') pushAll(errors, externalOnly(found));
  };
  check('serviceAccountName', isDns1123Subdomain);
  check('nodeName', isDns1123Subdomain);
  check('hostname', isDns1123Label);
  check('subdomain', isDns1123Label);
  check('hostnameOverride', isHostname);
  for (const other of ['hostNetwork', 'setHostnameAsFQDN'] as const) {
    if (spec.hostnameOverride && spec[other])
      errors.push(notPermitted(`${path}.hostnameOverride`, `may not be specified when ${other} is true`));
  }
  check('priorityClassName', isDns1123Subdomain);
  check('runtimeClassName', isDns1123Subdomain);
  return errors;
}

function isHostname(value: string): string[] {
  const tooLong = value.length > hostnameLengthMax ? [`must be no more than ${hostnameLengthMax} characters`] : [];
  return [...isDns1123Subdomain(value), ...tooLong];
}

function validateHostAliases(spec: PodSpec, path: string): FieldError[] {
  return checkEach(spec.hostAliases, `${path}.hostAliases`, ({ ip, hostnames }, at) => [
    ...checkIp(ip, `${at}.ip`),
    ...checkEach(hostnames, `${at}.hostnames`, (name, field) => invalidWhen(field, name, isDns1123Subdomain)),
  ]);
}

function validateGates(spec: PodSpec, path: string): FieldError[] {
  const isRepeated = duplicateDetector<string>();
  const errors = [
    ...checkEach(spec.readinessGates, `${path}.readinessGates`, ({ conditionType = '' }, at) =>
      invalidWhen(`${at}.conditionType`, conditionType, isQualifiedName),
    ),
    ...checkEach(spec.schedulingGates, `${path}.schedulingGates`, ({ name }, at) => [
      ...invalidWhen(at, name ?? '', isQualifiedName),
      ...(isRepeated(name) ? [duplicate(at, name)] : []),
    ]),
  ];
  // A template may have both.
  if (path === 'spec' && spec.nodeName && spec.schedulingGates?.length) {
    errors.push(notPermitted(`${path}.nodeName`, 'cannot be set until all schedulingGates have been cleared'));
  }
  return errors;
}

function validateLimits(spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const deadline = spec.activeDeadlineSeconds;
  if (deadline != null && (deadline < 1 || deadline > deadlineSecondsMax)) {
    const detail = `must be between 1 and ${deadlineSecondsMax}, inclusive`;
    errors.push(invalidValue(`${path}.activeDeadlineSeconds`, deadline, detail));
  }
  if (spec.preemptionPolicy) {
    const policies = ['PreemptLowerPriority', 'Never'];
    errors.push(...checkOneOf(`${path}.preemptionPolicy`, spec.preemptionPolicy, policies));
  }
  if (spec.preemptionPolicy === '') pushAll(errors, externalOnly([required(`${path}.preemptionPolicy`)]));
  if (spec.os) errors.push(...checkOneOf(`${path}.os.name`, spec.os.name, ['linux', 'windows']));
  pushAll(errors, validateOverhead(spec.overhead, `${path}.overhead`));
  return errors;
}

/** Rules for all templates. `path` is that of the template. */
export function validateTemplateParts({ metadata, spec }: PodTemplateSpec, path: string): FieldError[] {
  const { labels, annotations } = metadata ?? {};
  const checked = { name: 'template', ...(labels ? { labels } : {}), ...(annotations ? { annotations } : {}) };
  // The path omits `metadata`, as in Kubernetes.
  const errors = validateMetadata(checked, { namespaced: false, nameCheck: () => [], path });
  if (!spec) return [...errors, required(`${path}.spec.containers`)];
  pushAll(errors, validatePodSpec(spec, `${path}.spec`));
  pushAll(errors, externalOnly(validatePodAnnotations(annotations, spec, `${path}.annotations`)));
  pushAll(errors, externalOnly(validateProfilesMatch(annotations, spec, `${path}.spec`)));
  if (spec.ephemeralContainers?.length) {
    errors.push(notPermitted(`${path}.spec.ephemeralContainers`, 'ephemeral containers not allowed in pod template'));
  }
  return errors;
}

/**
 * Validates the template of a workload whose pods run indefinitely. `path` is that of the template. The selector must match its labels.
 * `workload` is the kind's name in messages.
 */
export function validatePodTemplate(
  template: PodTemplateSpec = {},
  selector: LabelSelector | undefined,
  workload: string,
  path: string,
): FieldError[] {
  const errors: FieldError[] = [];
  const labels = template.metadata?.labels;
  const broken = validateLabelSelector(selector, '').length > 0;
  // The template cannot be checked then. The message differs by workload.
  if (broken && workload === 'ReplicaSet') return [invalidValue('spec.selector', selector, 'invalid label selector')];
  if (broken && workload === 'StatefulSet') return [invalidValue('spec.selector', selector, '')];
  if (!selector || (!selectsAll(selector) && !broken && !labelSelectorMatches(selector, labels))) {
    errors.push(invalidValue(`${path}.metadata.labels`, labels ?? null, '`selector` does not match template `labels`'));
  }
  pushAll(errors, validateTemplateParts(template, path));
  const spec = template.spec;
  if (!spec) return errors;
  if (restartPolicies.includes(spec.restartPolicy ?? '') && spec.restartPolicy !== 'Always') {
    errors.push(unsupported(`${path}.spec.restartPolicy`, spec.restartPolicy, ['Always']));
  }
  if (spec.activeDeadlineSeconds != null) {
    errors.push(notPermitted(`${path}.spec.activeDeadlineSeconds`, `activeDeadlineSeconds in ${workload} is not Supported`));
  }
  return errors;
}
