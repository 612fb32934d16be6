/** ResourceSlice: devices of a pool as published by their driver, and the nodes that can use them. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { ResourceSlice, ResourceSliceSpec } from '../../../machinery/kinds/device-types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { devicesGroup } from '../../../machinery/resources/resources.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { timestamp } from '../../../machinery/values/timestamps.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import { validateDriverName } from '../../objects/driver-name.ts';
import { checkImmutable, invalidValue, required } from '../../objects/field-errors.ts';
import { validateCounters, validateDevice } from './device-validation.ts';
import { validateItems, validatePoolName } from './names.ts';
import { type NodeSelection, validateNodeSelection } from './node-selection.ts';

const devicesMax = 128;
/** The limit if any device has taints or consumes counters. */
const intricateDevicesMax = 64;
const counterSetsMax = 8;

export const resourceSliceKind: KindDefinition<ResourceSlice> = {
  group: devicesGroup,
  kind: 'ResourceSlice',
  plural: 'resourceslices',
  namespaced: false,
  versions: [{ name: 'v1', schema: 'resource.v1.ResourceSlice' }],

  prepare({ spec }, _previous, { nowMs }) {
    for (const { taints } of spec?.devices ?? []) {
      for (const taint of taints ?? []) taint.timeAdded ??= timestamp(nowMs);
    }

    const consumed = spec?.devices?.flatMap(({ consumesCounters }) => consumesCounters ?? []) ?? [];
    for (const { counters } of [...consumed, ...(spec?.sharedCounters ?? [])]) {
      for (const counter of Object.values(counters ?? {})) counter.value ??= '0';
    }
  },

  validate: ({ spec }, previous) => (spec ? validateSpec(spec, previous?.spec) : [required('spec')]),

  validateUpdate: (next, previous) => [
    ...checkImmutable('spec.pool.name', next.spec?.pool?.name ?? '', previous.spec.pool.name),
    ...checkImmutable('spec.driver', next.spec?.driver ?? '', previous.spec.driver),
    ...checkImmutable('spec.nodeName', next.spec?.nodeName, previous.spec.nodeName),
  ],

  warnings: ({ spec: { driver } }) =>
    driver === driver.toLowerCase()
      ? []
      : [`spec.driver: driver names should be lowercase; ${JSON.stringify(driver)} contains uppercase characters`],

  columns: [
    nameColumn,
    column('Node', ({ spec }) => spec.nodeName ?? '', 'The node that provides these devices.'),
    column('Driver', ({ spec }) => spec.driver, 'The driver that publishes them.'),
    column('Pool', ({ spec }) => spec.pool.name, 'The pool to which they belong.'),
    ageColumn,
  ],

  selectableFields: {
    'spec.nodeName': ({ spec }) => spec.nodeName ?? '',
    'spec.driver': ({ spec }) => spec.driver,
    'spec.pool.name': ({ spec }) => spec.pool.name,
  },
};

function validateSpec(spec: ResourceSliceSpec, previous: ResourceSliceSpec | undefined): FieldError[] {
  const { driver, pool, devices = [], sharedCounters, perDeviceNodeSelection } = spec;
  const errors = validateDriverName(driver, 'spec.driver');
  pushAll(errors, validatePoolName(pool?.name, 'spec.pool.name'));
  if (!((pool?.resourceSliceCount ?? 0) > 0)) {
    errors.push(invalidValue('spec.pool.resourceSliceCount', pool?.resourceSliceCount ?? 0, 'must be greater than zero'));
  }
  if ((pool?.generation ?? 0) < 0) {
    errors.push(invalidValue('spec.pool.generation', pool.generation, 'must be greater than or equal to zero'));
  }
  pushAll(errors, validateWhere(spec));
  if (sharedCounters && spec.devices) {
    errors.push(invalidValue('spec', '', 'only one of `sharedCounters` or `devices` is allowed'));
  }
  const intricate = devices.some(({ taints, consumesCounters }) => taints?.length || consumesCounters?.length);
  const countMax = intricate ? intricateDevicesMax : devicesMax;
  // An unchanged list is not revalidated: rules may have become stricter.
  const changed = !previous || !sameJson(spec.devices, previous.devices);
  if (changed)
    pushAll(
      errors,
      validateItems(devices, countMax, 'spec.devices', validateDevice, ({ name }) => name),
    );
  if (changed || perDeviceNodeSelection !== previous?.perDeviceNodeSelection) {
    for (const [index, device] of devices.entries()) {
      pushAll(errors, validateOwnNodes(device, perDeviceNodeSelection === true, `spec.devices[${index}]`));
    }
  }
  return [
    ...errors,
    ...validateItems(sharedCounters, counterSetsMax, 'spec.sharedCounters', validateCounters, ({ name }) => name),
  ];
}

function validateWhere(spec: ResourceSliceSpec): FieldError[] {
  const { perDeviceNodeSelection: each } = spec;
  const names = 'exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required';
  const detail = 'must be either unset or set to true';
  return [
    ...(each === false ? [invalidValue('spec.perDeviceNodeSelection', each, detail)] : []),
    ...validateNodeSelection(spec, 'spec', {
      others: each ? ['`perDeviceNodeSelection`'] : [],
      emptyName: 'must be either unset or set to a non-empty string',
      none: names,
      several: `${names}, but multiple fields are set`,
    }),
  ];
}

/** Devices select their nodes only with per-device node selection. */
function validateOwnNodes(device: NodeSelection, own: boolean, path: string): FieldError[] {
  const fields = '`nodeName`, `nodeSelector`, or `allNodes`';
  if (own) {
    const detail = `exactly one of ${fields} is required when \`perDeviceNodeSelection\` is set to true in the ResourceSlice spec`;
    return validateNodeSelection(device, path, { others: [], emptyName: 'must not be empty', none: detail, several: detail });
  }
  if (device.nodeName == null && device.nodeSelector == null && device.allNodes == null) return [];
  const detail =
    '`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec';
  return [invalidValue(path, null, detail)];
}
