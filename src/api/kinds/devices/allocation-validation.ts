/** Validates the status of a ResourceClaim: allocation, consumers and device status. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { AllocatedDevice, Allocation, ResourceClaim } from '../../../machinery/kinds/device-types.ts';
import { isDns1123Label, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { isCidr } from '../../custom-resources/formats.ts';
import { validateConditions } from '../../objects/conditions.ts';
import { validateDriverName } from '../../objects/driver-name.ts';
import {
  bytesOf,
  checkCount,
  checkImmutable,
  checkName,
  checkOneOf,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  tooLong,
} from '../../objects/field-errors.ts';
import { validateNodeSelector } from '../pods/placement-validation.ts';
import { validateItems, validatePoolName, validateQualifiedName, validateUid } from './names.ts';
import {
  configurationsMax,
  parametersBytesMax,
  requestNamesOf,
  requestsMax,
  validateConfiguration,
  validateObject,
  validateRequestName,
  validateRequestNames,
  validateToleration,
} from './request-validation.ts';

type DeviceStatus = NonNullable<NonNullable<ResourceClaim['status']>['devices']>[number];

const reservationsMax = 256;
const tolerationsMax = 16;
const bindingConditionsMax = 4;
const conditionsMax = 8;
const addressesMax = 16;
const interfaceNameBytesMax = 256;
const hardwareAddressBytesMax = 128;

export function validateClaimStatus(next: ResourceClaim, previous: ResourceClaim): FieldError[] {
  const { allocation, reservedFor = [], devices } = next.status ?? {};
  const before = previous.status ?? {};
  const allocated = new Set(allocation?.devices?.results?.map(identityOf));
  const checkDevice = (device: DeviceStatus, path: string) => validateDeviceStatus(device, allocated, path);
  const errors = [
    ...validateItems(reservedFor, reservationsMax, 'status.reservedFor', validateConsumer, ({ uid }) => uid),
    ...validateItems(devices, Number.POSITIVE_INFINITY, 'status.devices', checkDevice, identityOf),
  ];
  if (reservedFor.length > 0 && !allocation) {
    errors.push(notPermitted('status.reservedFor', 'may not be specified when `allocated` is not set'));
  } else if (next.metadata.deletionTimestamp) {
    const known = new Set(before.reservedFor?.map(({ uid }) => uid));
    if (reservedFor.some(({ uid }) => !known.has(uid))) {
      const detail = 'new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set';
      errors.push(notPermitted('status.reservedFor', detail));
    }
  }
  if (!allocation) return errors;
  // Stored values are not revalidated: rules may have become stricter.
  if (before.allocation) return [...errors, ...checkImmutable('status.allocation', allocation, before.allocation)];
  return [...errors, ...validateAllocation(allocation, requestNamesOf(next.spec.devices ?? {}))];
}

const validateConsumer = (consumer: { resource: string; name: string; uid: string }, path: string): FieldError[] =>
  (['resource', 'name', 'uid'] as const).flatMap((name) => (consumer[name] ? [] : [required(`${path}.${name}`)]));

const identityOf = ({ driver, pool, device, shareID }: Pick<AllocatedDevice, 'driver' | 'pool' | 'device' | 'shareID'>): string =>
  [driver, pool, device, ...(shareID ? [shareID] : [])].join('/');

function validateAllocation({ devices, nodeSelector }: Allocation, names: ReadonlySet<string>): FieldError[] {
  const path = 'status.allocation';
  return [
    ...validateItems(devices?.results, requestsMax, `${path}.devices.results`, (result, at) => validateResult(result, names, at)),
    // The configurations of both the class and the claim.
    ...validateItems(devices?.config, 2 * configurationsMax, `${path}.devices.config`, (config, at) => [
      ...checkOneOf(`${at}.source`, config.source, ['FromClaim', 'FromClass']),
      ...validateRequestNames(config.requests, names, `${at}.requests`),
      ...validateConfiguration(config, at),
    ]),
    ...(nodeSelector ? validateNodeSelector(nodeSelector, `${path}.nodeSelector`) : []),
  ];
}

function validateResult(result: AllocatedDevice, names: ReadonlySet<string>, path: string): FieldError[] {
  return [
    ...validateRequestName(result.request ?? '', names, `${path}.request`),
    ...validateDevice(result, path),
    ...validateBindingConditions(result, path),
    ...validateItems(result.tolerations, tolerationsMax, `${path}.tolerations`, validateToleration),
    ...Object.keys(result.consumedCapacity ?? {}).flatMap((name) => validateQualifiedName(name, `${path}.consumedCapacity`)),
  ];
}

const validateDevice = ({ driver, pool, device, shareID }: AllocatedDevice | DeviceStatus, path: string): FieldError[] => [
  ...validateDriverName(driver, `${path}.driver`),
  ...validatePoolName(pool, `${path}.pool`),
  ...checkName(`${path}.device`, device, isDns1123Label),
  ...(shareID == null ? [] : validateUid(shareID, `${path}.shareID`)),
];

/** Binding conditions and binding failure conditions: both or neither, and all distinct. */
export function validateBindingConditions(
  { bindingConditions, bindingFailureConditions }: Pick<AllocatedDevice, 'bindingConditions' | 'bindingFailureConditions'>,
  path: string,
): FieldError[] {
  const [good, bad] = [bindingConditions ?? [], bindingFailureConditions ?? []];
  const checkCondition = (condition: string, at: string) => invalidWhen(at, condition, isQualifiedName);
  const check = (field: string, conditions: string[]) =>
    validateItems(conditions, bindingConditionsMax, `${path}.${field}`, checkCondition, (condition) => condition);
  const errors = [...check('bindingConditions', good), ...check('bindingFailureConditions', bad)];
  for (const [index, condition] of bad.entries()) {
    if (!good.includes(condition)) continue;
    const detail = 'bindingFailureConditions must not overlap with bindingConditions';
    errors.push(invalidValue(`${path}.bindingFailureConditions[${index}]`, condition, detail));
  }
  if (good.length === 0 && bad.length > 0) {
    const detail = 'bindingConditions are required to use bindingFailureConditions';
    errors.push(invalidValue(`${path}.bindingConditions`, good, detail));
  }
  if (good.length > 0 && bad.length === 0) {
    const detail = 'bindingFailureConditions are required to use bindingConditions';
    errors.push(invalidValue(`${path}.bindingFailureConditions`, bad, detail));
  }
  return errors;
}

function validateDeviceStatus(status: DeviceStatus, allocated: ReadonlySet<string>, path: string): FieldError[] {
  const { conditions, data, networkData = {} } = status;
  const { interfaceName = '', hardwareAddress = '', ips } = networkData;
  const errors = validateDevice(status, path);
  if (!allocated.has(identityOf(status))) {
    errors.push(invalidValue(path, identityOf(status), 'must be an allocated device in the claim'));
  }
  pushAll(
    errors,
    checkCount(`${path}.conditions`, conditions?.length ?? 0, conditionsMax),
    validateConditions(conditions, `${path}.conditions`),
  );
  if (data != null) pushAll(errors, validateObject(data, `${path}.data`, parametersBytesMax));
  const network = `${path}.networkData`;
  if (bytesOf(interfaceName) > interfaceNameBytesMax) errors.push(tooLong(`${network}.interfaceName`, interfaceNameBytesMax));
  if (bytesOf(hardwareAddress) > hardwareAddressBytesMax) {
    errors.push(tooLong(`${network}.hardwareAddress`, hardwareAddressBytesMax));
  }
  const checkAddress = (ip: string, at: string) => (isCidr(ip) ? [] : [invalidValue(at, ip, addressProblem)]);
  return [...errors, ...validateItems(ips, addressesMax, `${network}.ips`, checkAddress, (ip) => ip)];
}

const addressProblem = 'must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)';
