/** Validates FlowSchemas and PriorityLevelConfigurations. Source: the API reference; messages are Kubernetes'. */

import { ownProperty } from '../../../lib/collections/own-property.ts';
import { pushAll } from '../../../lib/collections/push-all.ts';
import {
  defaultFlowSchemas,
  defaultPriorityLevels,
  type FlowSpec,
  type LevelSpec,
} from '../../../machinery/access/flow-control-defaults.ts';
import type { FlowSchema, PriorityLevelConfiguration } from '../../../machinery/kinds/kind-types.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../../machinery/values/names.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import {
  duplicate,
  duplicateDetector,
  externalOnly,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';

type FlowRule = NonNullable<FlowSpec['rules']>[number];
type Subject = FlowRule['subjects'][number];

const precedenceMax = 10_000;
const queuesMax = 10_000_000;
/** The size of the hash that selects the queues of a flow. */
const hashBits = 60;
const verbs = ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'proxy', 'update', 'watch'];
const subjectFields = { Group: 'group', ServiceAccount: 'serviceAccount', User: 'user' } as const;

export function validateFlowSpec(spec: FlowSpec, name: string): FieldError[] {
  const { matchingPrecedence: precedence = 0, distinguisherMethod: method, priorityLevelConfiguration: level } = spec;
  const at = 'spec.matchingPrecedence';
  const errors: FieldError[] = [];
  if (precedence <= 0) errors.push(invalidValue(at, precedence, 'must be a positive value'));
  if (precedence > precedenceMax) errors.push(invalidValue(at, precedence, `must not be greater than ${precedenceMax}`));
  if (precedence === 1 && name !== 'exempt') {
    errors.push(invalidValue(at, precedence, "only the schema named 'exempt' may have matchingPrecedence 1"));
  }
  if (method && !['ByNamespace', 'ByUser'].includes(method.type)) {
    errors.push(unsupported('spec.distinguisherMethod.type', method, ['ByNamespace', 'ByUser']));
  }
  const levelName = 'spec.priorityLevelConfiguration.name';
  if (level?.name) errors.push(...invalidWhen(levelName, level.name, isDns1123Subdomain));
  else errors.push(required(levelName, 'must reference a priority level'));
  pushAll(
    errors,
    (spec.rules ?? []).flatMap((rule, index) => validateRule(rule, `spec.rules[${index}]`)),
  );
  const fixed = defaultFlowSchemas.find((each) => each.mandatory && each.name === name);
  if (fixed && !sameJson(spec, fixed.spec)) {
    errors.push(invalidValue('spec', spec, `spec of '${name}' must equal the fixed value`));
  }
  return errors;
}

export function validateFlowStatus({ status }: FlowSchema | PriorityLevelConfiguration): FieldError[] {
  const isRepeated = duplicateDetector<string>();
  const errors = (status?.conditions ?? []).flatMap(({ type = '' }, index) => {
    const at = `status.conditions[${index}].type`;
    return [...(isRepeated(type) ? [duplicate(at, type)] : []), ...(type ? [] : [required(at)])];
  });
  return externalOnly(errors);
}

function validateRule({ subjects = [], resourceRules = [], nonResourceRules = [] }: FlowRule, path: string): FieldError[] {
  const errors = subjects.flatMap((subject, index) => validateSubject(subject, `${path}.subjects[${index}]`));
  if (subjects.length === 0) errors.push(required(`${path}.subjects`, 'subjects must contain at least one value'));
  if (resourceRules.length + nonResourceRules.length === 0) {
    errors.push(required(path, 'at least one of resourceRules and nonResourceRules has to be non-empty'));
  }
  for (const [index, rule] of resourceRules.entries()) {
    const at = `${path}.resourceRules[${index}]`;
    pushAll(
      errors,
      validateVerbs(rule.verbs, at),
      wildcardAlone(`${at}.apiGroups`, rule.apiGroups, ['resource rules must supply at least one api group', 'api groups']),
      wildcardAlone(`${at}.resources`, rule.resources, ['resource rules must supply at least one resource', 'resources']),
      validateNamespaces(rule, `${at}.namespaces`),
    );
  }
  for (const [index, rule] of nonResourceRules.entries()) {
    const at = `${path}.nonResourceRules[${index}]`;
    const { nonResourceURLs: urls } = rule;
    const texts: [string, string] = ['nonResourceURLs must contain at least one value', 'non-resource URLs'];
    pushAll(errors, validateVerbs(rule.verbs, at), wildcardAlone(`${at}.nonResourceURLs`, urls, texts));
    if (urls?.includes('*')) continue;
    for (const [index, url] of (urls ?? []).entries()) pushAll(errors, validatePath(url, `${at}.nonResourceURLs[${index}]`));
  }
  return errors;
}

function validateSubject(subject: Subject, path: string): FieldError[] {
  const field = ownProperty<'group' | 'serviceAccount' | 'user'>(subjectFields, subject.kind);
  if (!field) return [unsupported(`${path}.kind`, subject.kind, Object.keys(subjectFields))];
  const errors: FieldError[] = [];
  const named = subject[field];
  if (!named) errors.push(required(`${path}.${field}`, `${field} is required when subject kind is '${subject.kind}'`));
  else if (!named.name) errors.push(required(`${path}.${field}.name`));
  const account = field === 'serviceAccount' ? subject.serviceAccount : undefined;
  if (account?.name && account.name !== '*') {
    errors.push(...invalidWhen(`${path}.${field}.name`, account.name, isDns1123Subdomain));
  }
  if (account?.namespace) errors.push(...invalidWhen(`${path}.${field}.namespace`, account.namespace, isDns1123Label));
  else if (account) errors.push(required(`${path}.${field}.namespace`, 'must specify namespace for service account'));
  for (const [kind, other] of Object.entries(subjectFields)) {
    if (other === field || !subject[other]) continue;
    errors.push(notPermitted(`${path}.${other}`, `${other} is forbidden when subject kind is not '${kind}'`));
  }
  return errors;
}

function validateVerbs(given: string[] | undefined, path: string): FieldError[] {
  const errors = wildcardAlone(`${path}.verbs`, given, ['verbs must contain at least one value', 'verbs']);
  const known = given?.includes('*') || given?.every((verb) => verbs.includes(verb));
  return given && !known ? [...errors, unsupported(`${path}.verbs`, given, verbs)] : errors;
}

/** `missing` is the message for an empty list, `others` the one for further values beside `*`. */
function wildcardAlone(path: string, values: string[] | undefined, [missing, others]: [string, string]): FieldError[] {
  if (!values?.length) return [required(path, missing)];
  if (values.length === 1 || !values.includes('*')) return [];
  return [invalidValue(path, values, `if '*' is present, must not specify other ${others}`)];
}

function validateNamespaces(
  { namespaces = [], clusterScope }: { namespaces?: string[]; clusterScope?: boolean },
  path: string,
): FieldError[] {
  const missing = 'resource rules that are not cluster scoped must supply at least one namespace';
  if (namespaces.length === 0) return clusterScope ? [] : [required(path, missing)];
  if (namespaces.includes('*')) return wildcardAlone(path, namespaces, [missing, 'namespaces']);
  const form = "each member of this list must be '*' or a DNS-1123 label; ";
  return namespaces.flatMap((name, index) =>
    isDns1123Label(name).map((detail) => invalidValue(`${path}[${index}]`, name, `${form}${detail}`)),
  );
}

function validatePath(url: string, path: string): FieldError[] {
  const complain = (detail: string) => [invalidValue(path, url, detail)];
  if (url === '') return complain('must not be empty');
  if (!url.startsWith('/')) return complain('must start with slash');
  if (url.includes(' ')) return complain('must not contain white-space');
  if (url.includes('//')) return complain('must not contain double slash');
  const star = url.indexOf('*');
  return star >= 0 && (star !== url.length - 1 || !url.endsWith('/*')) ? complain('wildcard can only do suffix matching') : [];
}

export function validateLevelSpec(spec: LevelSpec, name: string): FieldError[] {
  const { type, limited, exempt } = spec;
  const errors: FieldError[] = [];
  if ((name === 'exempt') !== (type === 'Exempt')) {
    errors.push(invalidValue('spec.type', type ?? '', "must be 'Exempt' if and only if `name` is 'exempt'"));
  }
  if (type === 'Exempt') {
    if (exempt) pushAll(errors, validateShares(exempt, 'spec.exempt'));
    if (limited) errors.push(notPermitted('spec.limited', 'must be nil if the type is not Limited'));
  } else if (type === 'Limited') {
    if (exempt) errors.push(notPermitted('spec.exempt', 'must be nil if the type is Limited'));
    if (limited) pushAll(errors, validateResponse(limited.limitResponse ?? {}), validateShares(limited, 'spec.limited'));
    else errors.push(required('spec.limited', 'must not be empty when type is Limited'));
  } else errors.push(unsupported('spec.type', type ?? '', ['Exempt', 'Limited']));
  const fixed = defaultPriorityLevels.find((each) => each.mandatory && each.name === name);
  // Administrators may change how much others can borrow from the exempt level.
  const free = name === 'exempt' ? { exempt: undefined } : {};
  if (fixed && !sameJson({ ...spec, ...free }, { ...fixed.spec, ...free })) {
    const part = name === 'exempt' ? "spec of 'exempt' except the 'spec.exempt' field" : `spec of '${name}'`;
    errors.push(invalidValue('spec', spec, `${part} must equal the fixed value`));
  }
  return errors;
}

interface Shares {
  nominalConcurrencyShares?: number;
  lendablePercent?: number;
  borrowingLimitPercent?: number;
}

function validateShares({ nominalConcurrencyShares: shares, lendablePercent, borrowingLimitPercent }: Shares, path: string) {
  const errors: FieldError[] = [];
  if (shares != null && shares < 0) {
    errors.push(invalidValue(`${path}.nominalConcurrencyShares`, shares, 'must be a non-negative integer'));
  }
  if (lendablePercent != null && (lendablePercent < 0 || lendablePercent > 100)) {
    errors.push(invalidValue(`${path}.lendablePercent`, lendablePercent, 'must be between 0 and 100, inclusive'));
  }
  if (borrowingLimitPercent != null && borrowingLimitPercent < 0) {
    const detail = 'if specified, must be a non-negative integer';
    errors.push(invalidValue(`${path}.borrowingLimitPercent`, borrowingLimitPercent, detail));
  }
  return errors;
}

type LimitResponse = Partial<NonNullable<NonNullable<LevelSpec['limited']>['limitResponse']>>;

function validateResponse({ type, queuing }: LimitResponse): FieldError[] {
  const path = 'spec.limited.limitResponse';
  const at = `${path}.queuing`;
  if (type === 'Reject') {
    return queuing ? [notPermitted(at, 'must be nil if limited.limitResponse.type is not Limited')] : [];
  }
  if (type !== 'Queue') return [unsupported(`${path}.type`, type ?? '', ['Queue', 'Reject'])];
  if (!queuing) return [required(at, 'must not be empty if limited.limitResponse.type is Limited')];
  const { queues = 0, handSize = 0, queueLengthLimit = 0 } = queuing;
  const errors: FieldError[] = [];
  if (queueLengthLimit <= 0) errors.push(invalidValue(`${at}.queueLengthLimit`, queueLengthLimit, 'must be positive'));
  if (queues <= 0) errors.push(invalidValue(`${at}.queues`, queues, 'must be positive'));
  if (queues > queuesMax) errors.push(invalidValue(`${at}.queues`, queues, `must not be greater than ${queuesMax}`));
  const bits = Math.ceil(Math.log2(queues) * handSize);
  const wrongHand =
    (handSize <= 0 && 'must be positive') ||
    (handSize > queues && `should not be greater than queues (${queues})`) ||
    (bits > hashBits &&
      `required entropy bits of deckSize ${queues} and handSize ${handSize} should not be greater than ${hashBits}`);
  return wrongHand ? [...errors, invalidValue(`${at}.handSize`, handSize, wrongHand)] : errors;
}
