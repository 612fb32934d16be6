/** Where a pod may run: tolerations, taints, affinity, spread. Source: Kubernetes documentation, "Scheduling and Eviction". */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { LabelSelector, PodSpec, Taint, Toleration } from '../../../machinery/kinds/types.ts';
import { isDns1123Label, isDns1123Subdomain, isLabelValue, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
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
import { validateLabelSelector, validateOperator } from '../../objects/metadata-validation.ts';

type Affinity = NonNullable<PodSpec['affinity']>;
type NodeTerm = NonNullable<
  NonNullable<NonNullable<Affinity['nodeAffinity']>['requiredDuringSchedulingIgnoredDuringExecution']>['nodeSelectorTerms']
>[number];
type NodeRequirement = NonNullable<NodeTerm['matchExpressions']>[number];
type PodTerm = NonNullable<NonNullable<Affinity['podAffinity']>['requiredDuringSchedulingIgnoredDuringExecution']>[number];
type Spread = NonNullable<PodSpec['topologySpreadConstraints']>[number];

const notPositive = 'must be greater than zero';
const unsatisfiable = ['DoNotSchedule', 'ScheduleAnyway'];
const inclusion = ['Honor', 'Ignore'];
const effects = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];

export function validateTolerations(tolerations: Toleration[] | undefined, path: string): FieldError[] {
  return checkEach(tolerations, path, ({ key, operator, value, effect, tolerationSeconds }, at) => {
    const errors: FieldError[] = key ? invalidWhen(`${at}.key`, key, isQualifiedName) : [];
    if (!key && operator !== 'Exists') {
      const detail = 'operator must be Exists when `key` is empty, which means "match all values and all keys"';
      errors.push(invalidValue(`${at}.operator`, operator ?? '', detail));
    }
    if (tolerationSeconds != null && effect !== 'NoExecute') {
      errors.push(invalidValue(`${at}.effect`, effect ?? '', "effect must be 'NoExecute' when `tolerationSeconds` is set"));
    }
    if (!operator || operator === 'Equal') {
      const problems = isLabelValue(value ?? '');
      if (problems.length > 0) errors.push(invalidValue(`${at}.operator`, value, problems.join(';')));
    } else if (operator === 'Exists') {
      if (value) errors.push(invalidValue(`${at}.operator`, value, "value must be empty when `operator` is 'Exists'"));
    } else {
      errors.push(unsupported(`${at}.operator`, operator, ['Equal', 'Exists']));
    }
    if (effect && !effects.includes(effect)) errors.push(unsupported(`${at}.effect`, effect, effects));
    return errors;
  });
}

/** A node's taints must be unique by key and effect. Kubernetes' messages report them under the metadata path. */
export function validateTaints(taints: Taint[] | undefined, path: string): FieldError[] {
  const isRepeated = duplicateDetector<string>();
  return checkEach(taints, path, (taint, at) => {
    const badValue = isLabelValue(taint.value ?? '');
    const errors = [
      ...invalidWhen(`${at}.key`, taint.key ?? '', isQualifiedName),
      ...(badValue.length > 0 ? [invalidValue(`${at}.value`, taint.value, badValue.join(';'))] : []),
      ...checkOneOf(`${at}.effect`, taint.effect, effects),
    ];
    if (isRepeated(`${taint.key}:${taint.effect}`)) {
      errors.push({ ...duplicate(at, taint), detail: 'taints must be unique by key and effect pair' });
    }
    return errors;
  });
}

export function validateAffinity(affinity: Affinity | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const node = affinity?.nodeAffinity;
  const nodeRequired = node?.requiredDuringSchedulingIgnoredDuringExecution;
  const at = `${path}.nodeAffinity`;
  if (nodeRequired) pushAll(errors, validateNodeSelector(nodeRequired, `${at}.requiredDuringSchedulingIgnoredDuringExecution`));
  for (const [index, preferred] of (node?.preferredDuringSchedulingIgnoredDuringExecution ?? []).entries()) {
    const field = `${at}.preferredDuringSchedulingIgnoredDuringExecution[${index}]`;
    pushAll(errors, validateWeight(preferred.weight, field), validateNodeTerm(preferred.preference, `${field}.preference`));
  }
  for (const name of ['podAffinity', 'podAntiAffinity'] as const) {
    const pods = affinity?.[name];
    const requiredAt = `${path}.${name}.requiredDuringSchedulingIgnoredDuringExecution`;
    pushAll(errors, checkEach(pods?.requiredDuringSchedulingIgnoredDuringExecution, requiredAt, validatePodTerm));
    for (const [index, { weight, podAffinityTerm }] of (pods?.preferredDuringSchedulingIgnoredDuringExecution ?? []).entries()) {
      const field = `${path}.${name}.preferredDuringSchedulingIgnoredDuringExecution[${index}]`;
      pushAll(errors, validateWeight(weight, field), validatePodTerm(podAffinityTerm, `${field}.podAffinityTerm`));
    }
  }
  return errors;
}

/** A required node selector, of a pod or of a resource that only some nodes have. */
export function validateNodeSelector({ nodeSelectorTerms }: { nodeSelectorTerms?: NodeTerm[] }, path: string): FieldError[] {
  const at = `${path}.nodeSelectorTerms`;
  if (!nodeSelectorTerms?.length) return [required(at, 'must have at least one node selector term')];
  return nodeSelectorTerms.flatMap((term, index) => validateNodeTerm(term, `${at}[${index}]`, { values: true }));
}

function validateWeight(weight = 0, path: string): FieldError[] {
  return weight >= 1 && weight <= 100 ? [] : [invalidValue(`${path}.weight`, weight, 'must be in the range 1-100')];
}

/** `values`: also rejects invalid label values. Preferred terms allow them, since they just match nothing. */
function validateNodeTerm(term: NodeTerm, path: string, { values = false } = {}): FieldError[] {
  const expressions = checkEach(term?.matchExpressions, `${path}.matchExpressions`, (requirement, at) => [
    ...validateNodeRequirement(requirement, at),
    ...invalidWhen(`${at}.key`, requirement.key ?? '', isQualifiedName),
    ...(values ? checkEach(requirement.values, `${at}.values`, (value, field) => invalidWhen(field, value, isLabelValue)) : []),
  ]);
  const fields = checkEach(term?.matchFields, `${path}.matchFields`, (requirement, at) => {
    if (requirement.key !== 'metadata.name') {
      return [invalidValue(`${at}.key`, requirement.key ?? '', 'not a valid field selector key')];
    }
    if (requirement.operator !== 'In' && requirement.operator !== 'NotIn') {
      return [invalidValue(`${at}.operator`, requirement.operator ?? '', 'not a valid selector operator')];
    }
    return requirement.values?.length === 1
      ? externalOnly(invalidWhen(`${at}.values[0]`, requirement.values[0] ?? '', isDns1123Subdomain))
      : [required(`${at}.values`, "must be only one value when `operator` is 'In' or 'NotIn' for node field selector")];
  });
  return [...expressions, ...fields];
}

function validateNodeRequirement(requirement: NodeRequirement, path: string): FieldError[] {
  if (requirement.operator !== 'Gt' && requirement.operator !== 'Lt') return validateOperator(requirement, path);
  if (requirement.values?.length === 1) return [];
  return [required(`${path}.values`, "must be specified single value when `operator` is 'Lt' or 'Gt'")];
}

function validatePodTerm(term: PodTerm, path: string): FieldError[] {
  const { topologyKey = '', labelSelector, namespaceSelector, namespaces = [] } = term ?? {};
  return [
    ...validateLabelSelector(labelSelector, `${path}.labelSelector`),
    ...validateLabelSelector(namespaceSelector, `${path}.namespaceSelector`),
    ...namespaces.flatMap((name) => invalidWhen(`${path}.namespace`, name, isDns1123Label)),
    ...(topologyKey ? [] : [required(`${path}.topologyKey`, 'can not be empty')]),
    ...invalidWhen(`${path}.topologyKey`, topologyKey, isQualifiedName),
    ...(term ? validateTermKeys(term, path) : []),
  ];
}

function validateTermKeys({ matchLabelKeys = [], mismatchLabelKeys = [], labelSelector }: PodTerm, path: string): FieldError[] {
  const errors = Object.entries({ matchLabelKeys, mismatchLabelKeys }).flatMap(([field, keys]) => {
    if (keys.length === 0) return [];
    if (!labelSelector) return [notPermitted(`${path}.${field}`, 'must not be specified when labelSelector is not set')];
    return keys.flatMap((key, index) => invalidWhen(`${path}.${field}[${index}]`, key, isQualifiedName));
  });
  pushAll(errors, chosenTwice(matchLabelKeys, labelSelector, path));
  const mismatching = new Set(mismatchLabelKeys);
  for (const [index, key] of matchLabelKeys.entries()) {
    if (!mismatching.has(key)) continue;
    errors.push(invalidValue(`${path}.matchLabelKeys[${index}]`, key, 'exists in both matchLabelKeys and mismatchLabelKeys'));
  }
  return errors;
}

export function validateTopologySpread(constraints: Spread[] | undefined, path: string): FieldError[] {
  const all = constraints ?? [];
  const identityOf = ({ topologyKey, whenUnsatisfiable }: Spread) => `{${topologyKey}, ${whenUnsatisfiable}}`;
  const last = new Map(all.map((constraint, index) => [identityOf(constraint), index]));
  return all.flatMap((constraint, index) => {
    const at = `${path}[${index}]`;
    const { maxSkew, topologyKey, whenUnsatisfiable, minDomains, labelSelector } = constraint;
    const errors: FieldError[] = [];
    if (!(maxSkew > 0)) errors.push(invalidValue(`${at}.maxSkew`, maxSkew ?? 0, notPositive));
    if (!topologyKey) errors.push(required(`${at}.topologyKey`, 'can not be empty'));
    if (!unsatisfiable.includes(whenUnsatisfiable)) {
      errors.push(unsupported(`${at}.whenUnsatisfiable`, whenUnsatisfiable ?? '', unsatisfiable));
    }
    const identity = identityOf(constraint);
    if (last.get(identity) !== index) {
      errors.push(duplicate(`${at}.{topologyKey, whenUnsatisfiable}`, identity));
    }
    if (minDomains != null) {
      if (minDomains <= 0) errors.push(invalidValue(`${at}.minDomains`, minDomains, notPositive));
      if (whenUnsatisfiable !== 'DoNotSchedule') {
        const detail = `can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ${whenUnsatisfiable}`;
        errors.push(invalidValue(`${at}.minDomains`, minDomains, detail));
      }
    }
    for (const name of ['nodeAffinityPolicy', 'nodeTaintsPolicy'] as const) {
      const policy = constraint[name];
      if (policy != null && !inclusion.includes(policy)) errors.push(unsupported(`${at}.${name}`, policy, inclusion));
    }
    return [...errors, ...validateKeys(constraint, at), ...validateLabelSelector(labelSelector, `${at}.labelSelector`)];
  });
}

/** Keys whose values are taken from the pod itself. */
function validateKeys({ matchLabelKeys = [], labelSelector }: Spread, path: string): FieldError[] {
  if (matchLabelKeys.length === 0) return [];
  const field = `${path}.matchLabelKeys`;
  const errors = labelSelector ? [] : [notPermitted(field, 'must not be specified when labelSelector is not set')];
  for (const [index, key] of matchLabelKeys.entries()) errors.push(...invalidWhen(`${field}[${index}]`, key, isQualifiedName));
  return [...errors, ...chosenTwice(matchLabelKeys, labelSelector, field)];
}

/** A pod's selector already has these keys merged in, so only a duplicate key was also set by the caller. */
function chosenTwice(matchLabelKeys: readonly string[], selector: LabelSelector | undefined, path: string): FieldError[] {
  const seen = new Set(Object.keys(selector?.matchLabels ?? {}));
  const indexes = Map.groupBy(matchLabelKeys.keys(), (index) => matchLabelKeys[index]);
  return (selector?.matchExpressions ?? []).flatMap(({ key }) => {
    const index = seen.has(key) ? indexes.get(key)?.[0] : undefined;
    seen.add(key);
    return index === undefined ? [] : [invalidValue(`${path}[${index}]`, key, 'exists in both matchLabelKeys and labelSelector')];
  });
}
