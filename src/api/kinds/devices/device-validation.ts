/** A device of a ResourceSlice: attributes, capacities, taints, and counters that it shares with others. */
import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Device, DeviceAttribute, DeviceCapacity, DeviceTaint } from '../../../machinery/kinds/device-types.ts';
import { isDns1123Label, isLabelValue, isQualifiedName } from '../../../machinery/values/names.ts';
import { isQuantity, quantityProblem } from '../../../machinery/values/quantity.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import {
  checkCount,
  checkName,
  checkOneOf,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  tooLong,
} from '../../objects/field-errors.ts';
import { validateBindingConditions } from './allocation-validation.ts';
import { validateItems, validateQualifiedName } from './names.ts';
import { validatePolicy } from './policy-validation.ts';
import { taintEffects } from './request-validation.ts';

type Counters = Record<string, { value: string }>;

/** Attributes and capacities together. */
const factsMax = 32;
const textMax = 64;
const taintsMax = 16;
const countersMax = 32;
const consumedSetsMax = 2;
const part = '(0|[1-9]\\d*|\\d*[a-zA-Z-][0-9a-zA-Z-]*)';
const build = '[0-9a-zA-Z-]+';
const number = '(0|[1-9]\\d*)';
const semver = new RegExp(`^${number}\\.${number}\\.${number}(-${part}(\\.${part})*)?(\\+${build}(\\.${build})*)?$`);

export function validateDevice(device: Device, path: string): FieldError[] {
  const { attributes = {}, capacity = {}, taints, consumesCounters, allowMultipleAllocations = false } = device;
  const errors = checkName(`${path}.name`, device.name, isDns1123Label);
  const facts = Object.keys(attributes).length + Object.keys(capacity).length;
  if (facts > factsMax) {
    errors.push(invalidValue(path, facts, `the total number of attributes and capacities must not exceed ${factsMax}`));
  }
  for (const [name, attribute] of Object.entries(attributes)) {
    pushAll(errors, validateQualifiedName(name, `${path}.attributes`));
    pushAll(errors, validateAttribute(attribute, `${path}.attributes[${name}]`));
  }
  for (const [name, one] of Object.entries(capacity)) {
    pushAll(errors, validateQualifiedName(name, `${path}.capacity`));
    pushAll(errors, validateCapacity(one, allowMultipleAllocations, `${path}.capacity[${name}]`));
  }
  return [
    ...errors,
    ...validateItems(taints, taintsMax, `${path}.taints`, (taint, at) => validateTaint(taint, at)),
    ...validateItems(consumesCounters, consumedSetsMax, `${path}.consumesCounters`, validateConsumed, (one) => one.counterSet),
    ...validateBindingConditions(device, path),
  ];
}

function validateAttribute(attribute: DeviceAttribute, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const { string = '', version } = attribute;
  if (string.length > textMax) errors.push(tooLong(`${path}.string`, textMax));
  if (version !== undefined) {
    const detail = 'must be a string compatible with semver.org spec 2.0.0';
    if (!semver.test(version)) errors.push(invalidValue(`${path}.version`, version, detail));
    if (version.length > textMax) errors.push(tooLong(`${path}.version`, textMax));
  }
  const set = (['int', 'bool', 'string', 'version'] as const).filter((name) => attribute[name] != null);
  if (set.length !== 1) {
    errors.push(invalidValue(path, set.length === 0 ? '' : attribute, 'exactly one value must be specified'));
  }
  return errors;
}

function validateCapacity({ value = '0', requestPolicy }: DeviceCapacity, shared: boolean, path: string): FieldError[] {
  if (!isQuantity(value)) return [invalidValue(`${path}.value`, value, quantityProblem(String(value)) ?? '')];
  if (!requestPolicy) return [];
  if (!shared) return [notPermitted(`${path}.requestPolicy`, 'allowMultipleAllocations must be true')];
  return validatePolicy(value, requestPolicy, `${path}.requestPolicy`);
}

/** `previous`: an effect that was stored is accepted, though it may have become unknown. */
export function validateTaint({ key, value, effect }: DeviceTaint, path: string, previous?: DeviceTaint): FieldError[] {
  return [
    ...invalidWhen(`${path}.key`, key ?? '', isQualifiedName),
    ...invalidWhen(`${path}.value`, value ?? '', isLabelValue),
    ...(effect && previous?.effect === effect ? [] : checkOneOf(`${path}.effect`, effect, taintEffects)),
  ];
}

/** A counter set that the pool's devices consume. */
export const validateCounters = ({ name, counters }: { name: string; counters: Counters }, path: string): FieldError[] => [
  ...checkName(`${path}.name`, name, isDns1123Label),
  ...validateAmounts(counters, `${path}.counters`),
];

const validateConsumed = ({ counterSet, counters }: { counterSet: string; counters: Counters }, path: string): FieldError[] => [
  ...checkName(`${path}.counterSet`, counterSet, isDns1123Label),
  ...validateAmounts(counters, `${path}.counters`),
];

function validateAmounts(counters: Counters | undefined, path: string): FieldError[] {
  const entries = Object.entries(counters ?? {});
  if (entries.length === 0) return [required(path)];
  if (entries.length > countersMax) return checkCount(path, entries.length, countersMax);
  return entries.flatMap(([name, { value }]) => [
    ...invalidWhen(path, name, isDns1123Label),
    ...(isQuantity(value) ? [] : [invalidValue(`${path}[${name}].value`, value, quantityProblem(String(value)) ?? '')]),
  ]);
}
