/** ValidatingAdmissionPolicy and its binding: expressions that decide whether a write is allowed. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding } from '../../../machinery/kinds/kind-types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { compilePolicy } from '../../expressions/expressions.ts';
import { ageColumn, column, integerColumn, nameColumn } from '../../objects/columns.ts';
import { validateConditions } from '../../objects/conditions.ts';
import {
  checkName,
  checkOneOf,
  checkOptional,
  duplicate,
  duplicateDetector,
  invalidValue,
  required,
  tooMany,
} from '../../objects/field-errors.ts';
import {
  bindingColumns,
  paramKindCell,
  policyKind,
  setMatchDefaults,
  validateShared,
  validateSharedBinding,
} from './policy-parts.ts';

type Spec = NonNullable<ValidatingAdmissionPolicy['spec']>;
type BindingSpec = NonNullable<ValidatingAdmissionPolicyBinding['spec']>;

const actions = ['Audit', 'Deny', 'Warn'];
const reasons = ['Forbidden', 'Invalid', 'RequestEntityTooLarge', 'Unauthorized'];
const annotationsMax = 20;

export const validatingAdmissionPolicyKind: KindDefinition<ValidatingAdmissionPolicy> = {
  ...policyKind,
  kind: 'ValidatingAdmissionPolicy',
  plural: 'validatingadmissionpolicies',
  versions: [{ name: 'v1', schema: 'admissionregistration.v1.ValidatingAdmissionPolicy' }],
  hasStatus: true,
  initialStatus: {},
  statusKeeps: 'all',

  setDefaults({ spec }) {
    if (!spec) return;
    spec.failurePolicy ??= 'Fail';
    if (spec.matchConstraints) setMatchDefaults(spec.matchConstraints);
  },

  validate: ({ spec }) => [...validatePolicy(spec ?? {}), ...compilePolicy(spec ?? {}).errors],
  validateStatusUpdate: ({ status }) => validateConditions(status?.conditions, 'status.conditions'),

  columns: [
    nameColumn,
    integerColumn('Validations', ({ spec }) => spec?.validations?.length ?? 0, 'The number of validations.'),
    column('ParamKind', ({ spec }) => paramKindCell(spec?.paramKind), 'The kind of its parameters.'),
    ageColumn,
  ],
};

export const validatingAdmissionPolicyBindingKind: KindDefinition<ValidatingAdmissionPolicyBinding> = {
  ...policyKind,
  kind: 'ValidatingAdmissionPolicyBinding',
  plural: 'validatingadmissionpolicybindings',
  versions: [{ name: 'v1', schema: 'admissionregistration.v1.ValidatingAdmissionPolicyBinding' }],

  setDefaults({ spec }) {
    if (spec?.matchResources) setMatchDefaults(spec.matchResources);
  },

  validate: ({ spec }) => validateBinding(spec ?? {}),

  columns: bindingColumns,
};

function validatePolicy(spec: Spec): FieldError[] {
  const { validations = [], auditAnnotations = [] } = spec;
  const errors = validateShared(spec);
  if (validations.length + auditAnnotations.length === 0) {
    const detail = 'validations or auditAnnotations must contain at least one item';
    errors.push(required('spec.validations', detail), required('spec.auditAnnotations', detail));
  }
  pushAll(errors, validateAnnotations(auditAnnotations));
  for (const [index, { expression, messageExpression, message, reason }] of validations.entries()) {
    const path = `spec.validations[${index}]`;
    if (!expression?.trim()) errors.push(required(`${path}.expression`, 'expression is not specified'));
    if (message && message.trim() === '')
      errors.push(invalidValue(`${path}.message`, message, 'message must be non-empty if specified'));
    if (/[\r\n]/.test(message?.trim() ?? '')) {
      errors.push(invalidValue(`${path}.message`, message, 'message must not contain line breaks'));
    }
    errors.push(...checkOptional(`${path}.reason`, reason, reasons));
    if (messageExpression && messageExpression.trim() === '') {
      errors.push(invalidValue(`${path}.messageExpression`, messageExpression, 'must be non-empty if specified'));
    }
  }
  return errors;
}

function validateAnnotations(annotations: NonNullable<Spec['auditAnnotations']>): FieldError[] {
  const path = 'spec.auditAnnotations';
  if (annotations.length > annotationsMax) return [tooMany(path, annotationsMax)];
  const isRepeated = duplicateDetector<string>();
  return annotations.flatMap(({ key, valueExpression }, index) => {
    // The audit log has the key behind the policy's name.
    const errors = checkName(`${path}[${index}].key`, key, (name) => isQualifiedName(`policy/${name}`));
    if (isRepeated(key)) errors.push(duplicate(`${path}[${index}].key`, key));
    if (!valueExpression?.trim()) errors.push(required(`${path}[${index}].valueExpression`, 'valueExpression is not specified'));
    return errors;
  });
}

function validateBinding(spec: BindingSpec): FieldError[] {
  const { validationActions = [] } = spec;
  const errors = validateSharedBinding(spec);
  if (validationActions.length === 0) {
    errors.push(required('spec.validationActions', 'at least one validation action is required'));
  }
  const isRepeated = duplicateDetector<string>();
  for (const [index, action] of validationActions.entries()) {
    errors.push(...checkOneOf(`spec.validationActions[${index}]`, action, actions));
    if (isRepeated(action)) errors.push(duplicate(`spec.validationActions[${index}]`, action));
  }
  if (validationActions.includes('Deny') && validationActions.includes('Warn')) {
    const detail =
      'must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)';
    errors.push(invalidValue('spec.validationActions', validationActions, detail));
  }
  return errors;
}
