/** The spec of a ResourceClaim: requests, constraints between their devices, configuration for drivers. */

import { CelError, type CelProgram, celCosts, compileDeviceSelector, deviceSelectorCost } from '../../../cel/index.ts';
import { withStepLimit } from '../../../lib/step-limit.ts';
import type {
  DeviceClaim,
  DeviceClass,
  DeviceConstraint,
  DeviceRequest,
  DeviceSelector,
  DeviceToleration,
} from '../../../machinery/kinds/device-types.ts';
import { isDns1123Label, isDns1123Subdomain, isLabelValue, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { validateDriverName } from '../../objects/driver-name.ts';
import {
  bytesOf,
  checkName,
  checkOneOf,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  tooLong,
  unsupported,
} from '../../objects/field-errors.ts';
import { validateFullName, validateItems, validateQualifiedName } from './names.ts';

type Exactly = NonNullable<DeviceRequest['exactly']>;
type Configuration = Pick<NonNullable<NonNullable<DeviceClass['spec']>['config']>[number], 'opaque'>;

/** The most requests of a claim, names of requests in a constraint or a configuration, and allocated devices. */
export const requestsMax = 32;
const alternativesMax = 8;
const selectorsMax = 32;
const constraintsMax = 32;
export const configurationsMax = 32;
const tolerationsMax = 16;
const expressionBytesMax = 10 * 1024;
export const parametersBytesMax = 10 * 1024;
const modes = ['All', 'ExactCount'];
export const taintEffects = ['NoExecute', 'NoSchedule', 'None'];
const oneForm = 'exactly one of `exactly` or `firstAvailable` is required';
const unknownRequest = "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";

export function setRequestDefaults({ requests }: DeviceClaim): void {
  for (const request of requests ?? []) {
    for (const one of [request.exactly, ...(request.firstAvailable ?? [])]) {
      if (!one) continue;
      one.allocationMode ||= 'ExactCount';
      if (one.allocationMode === 'ExactCount') one.count ||= 1;
      for (const toleration of one.tolerations ?? []) toleration.operator ||= 'Equal';
    }
  }
}

/** The valid references to a claim's requests: `gpu`, `gpu/large`. */
export function requestNamesOf({ requests = [] }: DeviceClaim): ReadonlySet<string> {
  return new Set(
    requests.flatMap(({ name, firstAvailable = [] }) => [name, ...firstAvailable.map((one) => `${name}/${one.name}`)]),
  );
}

/** `path` is that of `devices`. */
/** Bounds the compilation of all selectors of a claim. Beyond it, the claim is refused. */
const selectorStepsMax = 20_000_000;

export function validateDeviceClaim(claim: DeviceClaim, path: string): FieldError[] {
  const why = `compiling the selectors takes more than ${selectorStepsMax} steps; use fewer or simpler ones`;
  return withStepLimit(
    selectorStepsMax,
    () => claimErrors(claim, path),
    () => [notPermitted(`${path}.requests`, why)],
  );
}

function claimErrors(claim: DeviceClaim, path: string): FieldError[] {
  const names = requestNamesOf(claim);
  return [
    ...validateItems(claim.requests, requestsMax, `${path}.requests`, validateRequest, ({ name }) => name),
    ...validateItems(claim.constraints, constraintsMax, `${path}.constraints`, (constraint, at) =>
      validateConstraint(constraint, names, at),
    ),
    ...validateItems(claim.config, configurationsMax, `${path}.config`, (config, at) => [
      ...validateRequestNames(config.requests, names, `${at}.requests`),
      ...validateConfiguration(config, at),
    ]),
  ];
}

function validateRequest({ name, exactly, firstAvailable }: DeviceRequest, path: string): FieldError[] {
  const errors = checkName(`${path}.name`, name, isDns1123Label);
  if (exactly && firstAvailable?.length) {
    return [...errors, invalidValue(path, null, `${oneForm}, but multiple fields are set`)];
  }
  if (exactly) return [...errors, ...validateDetails(exactly, `${path}.exactly`)];
  if (!firstAvailable?.length) return [...errors, required(path, oneForm)];
  const alternatives = validateItems(
    firstAvailable,
    alternativesMax,
    `${path}.firstAvailable`,
    (one, at) => [...checkName(`${at}.name`, one.name, isDns1123Label), ...validateDetails(one, at)],
    (one) => one.name,
  );
  return [...errors, ...alternatives];
}

function validateDetails({ deviceClassName, selectors, allocationMode, count, tolerations, capacity }: Exactly, path: string) {
  return [
    ...checkName(`${path}.deviceClassName`, deviceClassName, isDns1123Subdomain),
    ...validateSelectors(selectors, `${path}.selectors`),
    ...validateAmount(allocationMode, Number(count ?? 0), path),
    ...validateItems(tolerations, tolerationsMax, `${path}.tolerations`, validateToleration),
    ...Object.keys(capacity?.requests ?? {}).flatMap((name) => validateQualifiedName(name, `${path}.capacity.requests`)),
  ];
}

function validateAmount(mode: string | undefined, count: number, path: string): FieldError[] {
  if (mode === 'All') {
    return count === 0 ? [] : [invalidValue(`${path}.count`, count, "must not be specified when allocationMode is 'All'")];
  }
  if (mode !== 'ExactCount') return [unsupported(`${path}.allocationMode`, mode, modes)];
  return count > 0 ? [] : [invalidValue(`${path}.count`, count, 'must be greater than zero')];
}

export function validateSelectors(selectors: DeviceSelector[] | undefined, path: string): FieldError[] {
  return validateItems(selectors, selectorsMax, path, ({ cel }, at) =>
    cel ? validateExpression(cel.expression ?? '', `${at}.cel.expression`) : [required(`${at}.cel`)],
  );
}

function validateExpression(expression: string, path: string): FieldError[] {
  if (bytesOf(expression) > expressionBytesMax) return [tooLong(path, expressionBytesMax)];
  let program: CelProgram;
  try {
    program = compileDeviceSelector(expression);
  } catch (error) {
    if (!(error instanceof CelError)) throw error;
    const detail = error.issues.length > 0 ? `compilation failed: ${error.message}` : error.message;
    return [invalidValue(path, expression, detail)];
  }
  return deviceSelectorCost(program) > celCosts.perCall ? [notPermitted(path, 'too complex, exceeds cost limit')] : [];
}

export function validateToleration({ key, operator, value, effect }: DeviceToleration, path: string): FieldError[] {
  const errors = key ? invalidWhen(`${path}.key`, key, isQualifiedName) : [];
  if (operator === 'Exists') {
    if (value) errors.push(invalidValue(`${path}.value`, value, 'must be empty for operator `Exists`'));
  } else if (operator === 'Equal') {
    errors.push(...invalidWhen(`${path}.value`, value ?? '', isLabelValue));
  } else {
    errors.push(...checkOneOf(`${path}.operator`, operator, ['Equal', 'Exists']));
  }
  return effect ? [...errors, ...checkOneOf(`${path}.effect`, effect, taintEffects)] : errors;
}

function validateConstraint(
  { requests, matchAttribute, distinctAttribute }: DeviceConstraint,
  names: ReadonlySet<string>,
  path: string,
) {
  const errors = validateRequestNames(requests, names, `${path}.requests`);
  const one = 'exactly one of "matchAttribute" or "distinctAttribute" is required';
  if (matchAttribute != null && distinctAttribute != null) {
    return [...errors, invalidValue(path, null, `${one}, but multiple fields are set`)];
  }
  if (matchAttribute != null) return [...errors, ...validateFullName(matchAttribute, `${path}.matchAttribute`)];
  if (distinctAttribute != null) return [...errors, ...validateFullName(distinctAttribute, `${path}.distinctAttribute`)];
  return [...errors, required(path, one)];
}

export function validateRequestNames(requests: string[] | undefined, names: ReadonlySet<string>, path: string): FieldError[] {
  const check = (name: string, at: string) => validateRequestName(name, names, at);
  return validateItems(requests, requestsMax, path, check, (name) => name);
}

export function validateRequestName(name: string, names: ReadonlySet<string>, path: string): FieldError[] {
  const parts = name.split('/');
  const unknown = names.has(name) ? [] : [invalidValue(path, name, unknownRequest)];
  return parts.length > 2 ? unknown : [...parts.flatMap((part) => checkName(path, part, isDns1123Label)), ...unknown];
}

export function validateConfiguration({ opaque }: Configuration, path: string): FieldError[] {
  if (!opaque) return [required(`${path}.opaque`)];
  return [
    ...validateDriverName(opaque.driver, `${path}.opaque.driver`),
    ...validateObject(opaque.parameters, `${path}.opaque.parameters`, parametersBytesMax),
  ];
}

/** Any JSON object of limited length. */
export function validateObject(value: unknown, path: string, bytesMax: number): FieldError[] {
  if (value === undefined || value === null) return [required(path)];
  if (bytesOf(JSON.stringify(value)) > bytesMax) return [tooLong(path, bytesMax)];
  if (typeof value === 'object' && !Array.isArray(value)) return [];
  return [invalidValue(path, '<value omitted>', 'must be a valid JSON object')];
}
