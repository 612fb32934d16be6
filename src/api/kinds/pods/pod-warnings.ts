/**
 * Warnings about valid but probably unintended settings in pods and templates, which kubectl shows. Source: the warnings of
 * Kubernetes, with their texts.
 */

import type { Container, KubeObject, ObjectMeta, Pod, PodSpec, PodTemplateSpec } from '../../../machinery/kinds/types.ts';
import { appArmorPrefix } from '../../../machinery/pods/apparmor.ts';
import { isDns1123Label, isLabelValue } from '../../../machinery/values/names.ts';
import { isQuantity, quantityMilli } from '../../../machinery/values/quantity.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { ipWarnings } from '../../objects/addresses.ts';
import { checkEach } from '../../objects/check-each.ts';
import type { ClaimSpec } from '../../objects/claim-spec.ts';
import { duplicateDetector } from '../../objects/field-errors.ts';
import { sourceWarnings } from '../../objects/volume-sources.ts';
import { podSeccompAnnotation, profileOf, seccompPrefix } from './annotation-validation.ts';
import { containersOf } from './containers.ts';
import { pathWarnings } from './path-warnings.ts';
import { portWarnings } from './port-warnings.ts';

type Annotated = Pick<ObjectMeta, 'annotations'>;
type Affinity = NonNullable<PodSpec['affinity']>;
type NodeTerm = NonNullable<NonNullable<Affinity['nodeAffinity']>['preferredDuringSchedulingIgnoredDuringExecution']>[number];

const replacedLabels: Record<string, string> = {
  'beta.kubernetes.io/arch': 'deprecated since v1.14; use "kubernetes.io/arch" instead',
  'beta.kubernetes.io/os': 'deprecated since v1.14; use "kubernetes.io/os" instead',
  'failure-domain.beta.kubernetes.io/region': 'deprecated since v1.17; use "topology.kubernetes.io/region" instead',
  'failure-domain.beta.kubernetes.io/zone': 'deprecated since v1.17; use "topology.kubernetes.io/zone" instead',
  'beta.kubernetes.io/instance-type': 'deprecated since v1.17; use "node.kubernetes.io/instance-type" instead',
  'app.kubernetes.io/created-by': 'deprecated since v1.9',
  'scheduler.alpha.kubernetes.io/preferAvoidPods': 'deprecated since v1.22; use Taints and Tolerations instead',
  'node-role.kubernetes.io/master': 'use "node-role.kubernetes.io/control-plane" instead',
};

/** A warning at `path` if the key is that of a deprecated node label. */
export function labelWarnings(key: string, path: string): string[] {
  return Object.hasOwn(replacedLabels, key) ? [`${path}: ${replacedLabels[key]}`] : [];
}

export function termWarnings(term: NodeTerm['preference'] | undefined, path: string): string[] {
  return checkEach(term?.matchExpressions, `${path}.matchExpressions`, ({ key, values }, at) => [
    ...(Object.hasOwn(replacedLabels, key) ? [`${at}.key: ${key} is ${replacedLabels[key]}`] : []),
    ...checkEach(values, `${at}.values`, (value, field) =>
      isLabelValue(value).map((why) => `${field}: ${value} is invalid, ${why}`),
    ),
  ]);
}
const idleAnnotations: Record<string, string> = {
  'scheduler.alpha.kubernetes.io/critical-pod': 'non-functional in v1.16+; use the "priorityClassName" field instead',
  'security.alpha.kubernetes.io/sysctls': 'non-functional in v1.11+; use the "sysctls" field instead',
  'security.alpha.kubernetes.io/unsafe-sysctls': 'non-functional in v1.11+; use the "sysctls" field instead',
};
const useSeccompField = 'non-functional in v1.27+; use the "seccompProfile" field instead';
const useAppArmorField = 'deprecated since v1.30; use the "appArmorProfile" field instead';
const byteAmounts = ['memory', 'ephemeral-storage'];
const nullSelector = 'a null labelSelector results in matching no pod';

export function nameWarnings({ name }: ObjectMeta, use = 'in Pod names and hostnames'): string[] {
  const problems = isDns1123Label(name);
  if (problems.length === 0) return [];
  const why = 'which can result in surprising behavior; a DNS label is recommended';
  return [`metadata.name: this is used ${use}, ${why}: [${problems.join(' ')}]`];
}

/** Warnings for workloads: about the name when created, and about the template with each new generation. `path` is that of the template. */
export function workloadWarnings(
  next: KubeObject,
  previous: KubeObject | undefined,
  template?: PodTemplateSpec,
  path = 'spec.template',
) {
  if (previous && next.metadata.generation === previous.metadata.generation) return [];
  return [...(previous ? [] : nameWarnings(next.metadata)), ...(template ? podWarnings(template, path) : [])];
}

/** `path` is that of the template; '' for a pod. */
export function podWarnings({ metadata, spec }: Pick<Pod, 'spec'> & { metadata?: Annotated }, path: string): string[] {
  if (!spec) return [];
  const root = path && `${path}.`;
  const at = `${root}spec`;
  const annotations = metadata?.annotations ?? {};
  const annotation = (key: string, why: string) => (key in annotations ? [`${root}metadata.annotations[${key}]: ${why}`] : []);
  const containers = containersOf(spec, at);
  const isRepeatedIp = duplicateDetector<string>();
  const isCoveredByField = ({ name, securityContext }: Container) => {
    const ofPod = spec.securityContext?.appArmorProfile;
    return securityContext?.appArmorProfile || (ofPod && sameJson(ofPod, profileOf(annotations[appArmorPrefix + name] ?? '')));
  };
  return [
    ...Object.keys(spec.nodeSelector ?? {}).flatMap((key) => labelWarnings(key, `${at}.nodeSelector[${key}]`)),
    ...nodeAffinityWarnings(spec, at),
    ...spreadWarnings(spec, at),
    ...Object.entries(idleAnnotations).flatMap(([key, why]) => annotation(key, why)),
    ...checkEach(spec.volumes, `${at}.volumes`, (volume, field) => [
      ...sourceWarnings(volume, field),
      ...storageWarnings(volume.ephemeral?.volumeClaimTemplate?.spec, `${field}.ephemeral.volumeClaimTemplate.spec`),
      ...pathWarnings(volume),
    ]),
    ...checkEach(spec.hostAliases, `${at}.hostAliases`, ({ ip }, field) =>
      isRepeatedIp(ip) ? [`${field}.ip: duplicate ip ${JSON.stringify(ip)}`] : [],
    ),
    ...checkEach(spec.hostAliases, `${at}.hostAliases`, ({ ip }, field) => ipWarnings(ip, `${field}.ip`)),
    ...checkEach(spec.dnsConfig?.nameservers, `${at}.dnsConfig.nameservers`, ipWarnings),
    ...secretWarnings(spec, at),
    ...fractions(spec.overhead, `${at}.overhead`),
    ...(spec.securityContext?.seccompProfile ? [] : annotation(podSeccompAnnotation, useSeccompField)),
    ...containers.flatMap(([container, containerPath]) => [
      ...(container.securityContext?.seccompProfile ? [] : annotation(seccompPrefix + container.name, useSeccompField)),
      ...(isCoveredByField(container) ? [] : annotation(appArmorPrefix + container.name, useAppArmorField)),
      ...fractions(container.resources?.limits, `${containerPath}.resources.limits`),
      ...fractions(container.resources?.requests, `${containerPath}.resources.requests`),
      ...variableWarnings(container, containerPath),
    ]),
    ...portWarnings(containers),
    ...((spec.terminationGracePeriodSeconds ?? 0) < 0
      ? [`${at}.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and will be treated as 1`]
      : []),
    ...podAffinityWarnings(spec, at),
  ];
}

function secretWarnings({ imagePullSecrets = [] }: PodSpec, path: string): string[] {
  const at = (index: number) => `${path}.imagePullSecrets[${index}].name`;
  const isRepeated = duplicateDetector<string>();
  return [
    ...imagePullSecrets.flatMap(({ name = '' }, index) =>
      isRepeated(name) ? [`${at(index)}: duplicate name ${JSON.stringify(name)}`] : [],
    ),
    ...imagePullSecrets.flatMap(({ name }, index) => (name ? [] : [`${at(index)}: invalid empty name ""`])),
  ];
}

/** `path` is that of the claim's spec. */
export function storageWarnings(spec: Pick<ClaimSpec, 'resources'> | undefined, path: string): string[] {
  return (['requests', 'limits'] as const).flatMap((name) =>
    fractions(spec?.resources?.[name], `${path}.resources.${name}`, ['storage']),
  );
}

/** Fractions of a byte, usually written by mistake: `100m` instead of `100M`. */
function fractions(amounts: Record<string, string> | undefined, path: string, names = byteAmounts): string[] {
  return names.flatMap((name) => {
    const amount = amounts?.[name];
    if (amount === undefined || !isQuantity(amount) || quantityMilli(amount) % 1000 === 0) return [];
    return [`${path}[${name}]: fractional byte value ${JSON.stringify(amount)} is invalid, must be an integer`];
  });
}

/** A repeated variable is fine if it refers to its previous value. */
function variableWarnings({ env = [] }: Container, path: string): string[] {
  const isRepeated = duplicateDetector<string>();
  return env.flatMap(({ name, value = '', valueFrom }, index) => {
    const reference = `$(${name})`;
    if (!isRepeated(name) || (!valueFrom && value !== reference && value.includes(reference))) return [];
    const what = `hides previous definition of ${JSON.stringify(name)}, which may be dropped when using apply`;
    return [`${path}.env[${index}]: ${what}`];
  });
}

function nodeAffinityWarnings({ affinity }: PodSpec, path: string): string[] {
  const at = `${path}.affinity.nodeAffinity`;
  const { requiredDuringSchedulingIgnoredDuringExecution: needed, preferredDuringSchedulingIgnoredDuringExecution: preferred } =
    affinity?.nodeAffinity ?? {};

  return [
    ...checkEach(
      needed?.nodeSelectorTerms,
      `${at}.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms`,
      termWarnings,
    ),
    ...(preferred ?? []).flatMap(({ preference }, index) =>
      termWarnings(preference, `${at}.preferredDuringSchedulingIgnoredDuringExecution[${index}].preference`),
    ),
  ];
}

function spreadWarnings({ topologySpreadConstraints: constraints }: PodSpec, path: string): string[] {
  return checkEach(constraints, `${path}.topologySpreadConstraints`, ({ topologyKey: key, labelSelector }, at) => [
    ...(Object.hasOwn(replacedLabels, key) ? [`${at}.topologyKey: ${key} is ${replacedLabels[key]}`] : []),
    ...(labelSelector ? [] : [`${at}.labelSelector: ${nullSelector}`]),
  ]);
}

function podAffinityWarnings({ affinity }: PodSpec, path: string): string[] {
  return (['podAffinity', 'podAntiAffinity'] as const).flatMap((name) => {
    const { requiredDuringSchedulingIgnoredDuringExecution: needed, preferredDuringSchedulingIgnoredDuringExecution: preferred } =
      affinity?.[name] ?? {};
    const at = `${path}.affinity.${name}`;
    return [
      ...(needed ?? []).flatMap(({ labelSelector }, index) =>
        labelSelector ? [] : [`${at}.requiredDuringSchedulingIgnoredDuringExecution[${index}].labelSelector: ${nullSelector}`],
      ),
      ...(preferred ?? []).flatMap(({ podAffinityTerm }, index) =>
        podAffinityTerm?.labelSelector
          ? []
          : [`${at}.preferredDuringSchedulingIgnoredDuringExecution[${index}].podAffinityTerm.labelSelector: ${nullSelector}`],
      ),
    ];
  });
}
