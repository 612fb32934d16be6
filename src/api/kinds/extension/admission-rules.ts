/** Shared by webhooks and admission policies: the rules that select requests. */
import { pushAll } from '../../../lib/collections/push-all.ts';
import { isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import type { Rule } from '../../objects/admission-rules.ts';
import { checkEach } from '../../objects/check-each.ts';
import {
  checkName,
  checkOneOf,
  duplicate,
  duplicateDetector,
  invalidValue,
  required,
  tooMany,
  unsupported,
} from '../../objects/field-errors.ts';

const operations = ['*', 'CONNECT', 'CREATE', 'DELETE', 'UPDATE'];
const words = { operations: 'operations', apiGroups: 'API groups', apiVersions: 'API versions' };
const conditionsMax = 64;

export function validateOperations(rule: Rule, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const field of ['operations', 'apiGroups', 'apiVersions', 'resources'] as const) {
    const values = rule[field] ?? [];
    if (values.length === 0) errors.push(required(`${path}.${field}`));
    if (values.includes('*') && values.length > 1 && field !== 'resources') {
      errors.push(invalidValue(`${path}.${field}`, values, `if '*' is present, must not specify other ${words[field]}`));
    }
  }
  for (const [index, operation] of (rule.operations ?? []).entries()) {
    if (!operations.includes(operation)) errors.push(unsupported(`${path}.operations[${index}]`, operation, operations));
  }
  for (const field of ['apiVersions', 'resources'] as const) {
    pushAll(
      errors,
      (rule[field] ?? []).flatMap((value, index) => (value ? [] : [required(`${path}.${field}[${index}]`)])),
    );
  }
  pushAll(errors, validateResources(rule.resources ?? [], `${path}.resources`));
  if (rule.scope !== undefined) errors.push(...checkOneOf(`${path}.scope`, rule.scope, ['*', 'Cluster', 'Namespaced']));
  return errors;
}

/** Rejects resources that others in the rule already cover. */
function validateResources(resources: string[], path: string): FieldError[] {
  const whole = resources.filter((resource) => !resource.includes('/'));
  const alone = (wildcard: string, others: string) =>
    invalidValue(path, resources, `if '${wildcard}' is present, must not specify other ${others}`);
  const earlier = new Set<string>();
  return [
    ...resources.flatMap((resource, index) => {
      const [name, part] = resource.split('/');
      const wider = part === undefined ? [] : [`*/${part}`, `${name}/*`];
      const including = wider.find((one) => one !== '*/*' && earlier.has(one));
      earlier.add(resource);
      if (!including) return [];
      return [invalidValue(`${path}[${index}]`, resource, `if '${including}' is present, must not specify ${resource}`)];
    }),
    ...(resources.includes('*/*') && resources.length > 1 ? [alone('*/*', 'resources')] : []),
    // Kubernetes accepts a wildcard in last position.
    ...(whole.includes('*') && whole.at(-1) !== '*' ? [alone('*', 'resources without subresources')] : []),
  ];
}

export function validateMatchConditions(conditions: { name: string; expression: string }[] = [], path: string): FieldError[] {
  if (conditions.length > conditionsMax) return [tooMany(path, conditionsMax)];
  const isRepeated = duplicateDetector<string>();
  return checkEach(conditions, path, ({ name, expression }, at) => {
    const errors = checkName(`${at}.name`, name, isQualifiedName);
    if (!expression?.trim()) errors.push(required(`${at}.expression`));
    if (isRepeated(name)) errors.push(duplicate(`${at}.name`, name));
    return errors;
  });
}
