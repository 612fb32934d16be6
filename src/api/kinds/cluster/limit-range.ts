/** LimitRange: limits and defaults for single objects of a namespace. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { LimitRange } from '../../../machinery/kinds/kind-types.ts';
import { canonicalizeQuantities } from '../../../machinery/pods/pod-defaults.ts';
import type { Amounts } from '../../../machinery/pods/pod-resources.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { createdAtColumn, nameColumn } from '../../objects/columns.ts';
import {
  checkQuantity,
  duplicate,
  duplicateDetector,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
} from '../../objects/field-errors.ts';
import { contradictions } from '../pods/limit-contradictions.ts';
import { validateContainerResourceName, validateResourceName } from '../pods/resource-validation.ts';

/** The official model cannot represent a field named `default`. */
type Item = Omit<NonNullable<LimitRange['spec']>['limits'][number], '_default'> & { default?: Amounts };

const standardTypes = ['Pod', 'Container', 'PersistentVolumeClaim'];
const amountFields = ['max', 'min', 'default', 'defaultRequest', 'maxLimitRequestRatio'] as const;

export const limitRangeKind: KindDefinition<LimitRange> = {
  group: '',
  kind: 'LimitRange',
  plural: 'limitranges',
  shortNames: ['limits'],
  namespaced: true,
  versions: [{ name: 'v1', schema: 'core.v1.LimitRange' }],
  createOnUpdate: true,
  generationFields: [],

  setDefaults({ spec }) {
    for (const item of spec?.limits ?? []) setItemDefaults(item);
  },

  validate({ spec }) {
    const errors: FieldError[] = [];
    const isRepeated = duplicateDetector<string>();
    for (const [index, item] of (spec?.limits ?? []).entries()) {
      const path = `spec.limits[${index}]`;
      pushAll(errors, validateType(item.type, `${path}.type`));
      if (isRepeated(item.type)) errors.push(duplicate(`${path}.type`, item.type));
      pushAll(errors, validateItem(item, path));
    }
    return errors;
  },

  columns: [nameColumn, createdAtColumn],
};

/** A container without values gets the maximum as its limit. A limit without a request becomes the request, too. */
function setItemDefaults(item: Item): void {
  for (const field of amountFields) canonicalizeQuantities(item[field]);
  if (item.type !== 'Container') return;
  const limits: Amounts = { ...item.max, ...item.default };
  const requests: Amounts = { ...item.min, ...limits, ...item.defaultRequest };
  if (Object.keys(limits).length > 0) item.default = limits;
  if (Object.keys(requests).length > 0) item.defaultRequest = requests;
}

function validateType(type: string | undefined, path: string): FieldError[] {
  const errors = invalidWhen(path, type ?? '', isQualifiedName);
  if (errors.length > 0 || type?.includes('/') || standardTypes.includes(type ?? '')) return errors;
  return [invalidValue(path, type, 'must be a standard limit type or fully qualified')];
}

function validateItem(item: Item, path: string): FieldError[] {
  const { min = {}, max = {}, default: standard = {}, defaultRequest = {}, maxLimitRequestRatio = {} } = item;
  const ofContainers = item.type === 'Pod' || item.type === 'Container';
  const checkResource = ofContainers ? validateContainerResourceName : validateResourceName;
  const errors: FieldError[] = [];
  const checkAmounts = (field: string, amounts: Amounts) => {
    for (const [name, amount] of Object.entries(amounts)) {
      const at = `${path}.${field}[${name}]`;
      pushAll(errors, checkResource(name, at), checkQuantity(at, amount));
    }
  };
  checkAmounts('max', max);
  checkAmounts('min', min);
  if (item.type === 'Pod') {
    const detail = "may not be specified when `type` is 'Pod'";
    if (Object.keys(standard).length > 0) errors.push(notPermitted(`${path}.default`, detail));
    if (Object.keys(defaultRequest).length > 0) errors.push(notPermitted(`${path}.defaultRequest`, detail));
  } else {
    checkAmounts('default', standard);
    checkAmounts('defaultRequest', defaultRequest);
  }
  if (item.type === 'PersistentVolumeClaim' && !min.storage && !max.storage) {
    const detail = 'either minimum or maximum storage value is required, but neither was provided';
    errors.push(required(`${path}.limits`, detail));
  }
  checkAmounts('maxLimitRequestRatio', maxLimitRequestRatio);
  const defaults = item.type === 'Pod' ? {} : { default: standard, defaultRequest };
  return [...errors, ...contradictions({ min, max, maxLimitRequestRatio, ...defaults }, path)];
}
