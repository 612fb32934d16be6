/** What validating and mutating admission policies and their bindings have in common. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, LabelSelector } from '../../../machinery/kinds/types.ts';
import { formatLabelSelector } from '../../../machinery/objects/selectors.ts';
import type { Column } from '../../../machinery/resources/kind.ts';
import { isDns1035Label, isDns1123Subdomain, isPathSegment } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkEach } from '../../objects/check-each.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import {
  checkName,
  checkOneOf,
  duplicate,
  duplicateDetector,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
} from '../../objects/field-errors.ts';
import { validateLabelSelector } from '../../objects/metadata-validation.ts';
import { validateMatchConditions, validateOperations } from './admission-rules.ts';

type Spec = Omit<NonNullable<ValidatingAdmissionPolicy['spec']>, 'validations' | 'auditAnnotations'>;
type BindingSpec = Partial<Omit<NonNullable<ValidatingAdmissionPolicyBinding['spec']>, 'validationActions'>>;
type Match = NonNullable<Spec['matchConstraints']>;

/** What the definitions of the four kinds have in common. */
export const policyKind = {
  group: 'admissionregistration.k8s.io',
  categories: ['api-extensions'],
  namespaced: false,
  anyFinalizers: true,
  needsVersion: true,
};

const reservedWords =
  /^(true|false|null|in|as|break|const|continue|else|for|function|if|import|let|loop|package|namespace|return|var|void|while)$/;

export function setMatchDefaults(match: Match): void {
  match.matchPolicy ??= 'Equivalent';
  match.namespaceSelector ??= {};
  match.objectSelector ??= {};
  for (const rule of [...(match.resourceRules ?? []), ...(match.excludeResourceRules ?? [])]) rule.scope ??= '*';
}

export function paramKindCell(kind: Spec['paramKind']): string {
  return kind ? `${kind.apiVersion}/${kind.kind}` : '<unset>';
}

export const bindingColumns: Column<KubeObject & { spec?: BindingSpec }>[] = [
  nameColumn,
  column('PolicyName', ({ spec }) => spec?.policyName ?? '', 'The policy that it binds.'),
  column('ParamRef', ({ spec }) => paramRefCell(spec?.paramRef), 'The parameters.'),
  ageColumn,
];

function paramRefCell(reference: BindingSpec['paramRef']): string {
  if (!reference) return '<unset>';
  if (reference.name) return `${reference.namespace || '*'}/${reference.name}`;
  return formatLabelSelector(reference.selector);
}

export function validateShared(spec: Spec): FieldError[] {
  const { failurePolicy, paramKind, matchConstraints, matchConditions, variables = [] } = spec;
  const errors = checkOneOf('spec.failurePolicy', failurePolicy, ['Fail', 'Ignore']);
  if (paramKind) pushAll(errors, validateParamKind(paramKind));
  if (!matchConstraints) errors.push(required('spec.matchConstraints'));
  else {
    pushAll(errors, validateMatch(matchConstraints, 'spec.matchConstraints'));
    if (!matchConstraints.resourceRules?.length) errors.push(required('spec.matchConstraints.resourceRules'));
  }
  pushAll(errors, validateMatchConditions(matchConditions, 'spec.matchConditions'));
  const names = new Set<string>();
  for (const [index, { name, expression }] of variables.entries()) {
    const path = `spec.variables[${index}]`;
    if (!name) errors.push(required(`${path}.name`, 'name is not specified'));
    else if (!/^[_a-zA-Z][_a-zA-Z0-9]*$/.test(name) || reservedWords.test(name)) {
      errors.push(invalidValue(`${path}.name`, name, 'must be a valid CEL identifier'));
    } else if (names.has(name)) errors.push(duplicate(`${path}.name`, name));
    names.add(name);
    if (!expression?.trim()) errors.push(required(`${path}.expression`, 'expression is not specified'));
  }
  return errors;
}

function validateParamKind({ apiVersion, kind }: NonNullable<Spec['paramKind']>): FieldError[] {
  const path = 'spec.paramKind';
  const ofKind = (name: string) =>
    isDns1035Label(name.toLowerCase()).map((why) => `may have mixed case, but should otherwise match: ${why}`);
  const ofVersion = (text: string) => {
    const [version = '', group, ...more] = text.split('/').reverse();
    if (more.length > 0) return [`unexpected GroupVersion string: ${text}`];
    return [...(group ? isDns1123Subdomain(group) : []), ...(version ? isDns1035Label(version) : ['version must be specified'])];
  };
  return [...checkName(`${path}.apiVersion`, apiVersion, ofVersion), ...checkName(`${path}.kind`, kind, ofKind)];
}

function validateNamedRule(rule: NonNullable<Match['resourceRules']>[number], path: string): FieldError[] {
  const isRepeated = duplicateDetector<string>();
  const ofNames = checkEach(rule.resourceNames, `${path}.resourceNames`, (name, at) =>
    isRepeated(name) ? [duplicate(at, name)] : invalidWhen(at, name, isPathSegment),
  );
  return [...ofNames, ...validateOperations(rule, path)];
}

function validateMatch(match: Match, path: string): FieldError[] {
  return [
    ...checkOneOf(`${path}.matchPolicy`, match.matchPolicy, ['Equivalent', 'Exact']),
    ...validateLabelSelector(match.namespaceSelector as LabelSelector, `${path}.namespaceSelector`),
    ...validateLabelSelector(match.objectSelector as LabelSelector, `${path}.objectSelector`),
    ...checkEach(match.resourceRules, `${path}.resourceRules`, validateNamedRule),
    ...checkEach(match.excludeResourceRules, `${path}.excludeResourceRules`, validateNamedRule),
  ];
}

export function validateSharedBinding({ policyName, paramRef, matchResources }: BindingSpec): FieldError[] {
  const errors = checkName('spec.policyName', policyName, isDns1123Subdomain);
  if (paramRef) {
    const { name, selector, parameterNotFoundAction: action } = paramRef;
    errors.push(...invalidWhen('spec.paramRef.name', name ?? '', isPathSegment));
    pushAll(errors, validateLabelSelector(selector as LabelSelector | undefined, 'spec.paramRef.selector'));
    if (name && selector) errors.push(notPermitted('spec.paramRef.name', 'name and selector are mutually exclusive'));
    if (!name && !selector) errors.push(required('spec.paramRef', 'one of name or selector must be specified'));
    errors.push(...checkOneOf('spec.paramRef.parameterNotFoundAction', action, ['Allow', 'Deny']));
  }
  return matchResources ? [...errors, ...validateMatch(matchResources, 'spec.matchResources')] : errors;
}
