/** DeviceTaintRule: taints a driver's devices, for example to drain them for maintenance. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { DeviceTaintRule } from '../../../machinery/kinds/device-types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { devicesGroup } from '../../../machinery/resources/resources.ts';
import { ageOf } from '../../../machinery/values/duration.ts';
import { isDns1123Label } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { timestamp } from '../../../machinery/values/timestamps.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import { validateDriverName } from '../../objects/driver-name.ts';
import { checkCount, checkName, required } from '../../objects/field-errors.ts';
import { validateTaint } from './device-validation.ts';
import { validatePoolName } from './names.ts';

const conditionsMax = 8;

export const deviceTaintRuleKind: KindDefinition<DeviceTaintRule> = {
  group: devicesGroup,
  kind: 'DeviceTaintRule',
  plural: 'devicetaintrules',
  namespaced: false,
  versions: [{ name: 'v1', schema: 'resource.v1.DeviceTaintRule' }],
  hasStatus: true,

  prepare(next, previous, { creating, nowMs }) {
    if (creating) next.status = {};
    const [taint, before] = [next.spec?.taint, previous?.spec?.taint];
    // `timeAdded` follows changes of the effect.
    const changed = before && before.effect !== taint?.effect && before.timeAdded === taint?.timeAdded;
    if (taint && (!taint.timeAdded || changed)) taint.timeAdded = timestamp(nowMs);
  },

  validate({ spec }, previous) {
    if (!spec?.taint) return [required('spec.taint')];
    const errors: FieldError[] = [];
    const { driver, pool, device } = spec.deviceSelector ?? {};
    if (driver != null) pushAll(errors, validateDriverName(driver, 'spec.deviceSelector.driver'));
    if (pool != null) pushAll(errors, validatePoolName(pool, 'spec.deviceSelector.pool'));
    if (device != null) errors.push(...checkName('spec.deviceSelector.device', device, isDns1123Label));
    return [...errors, ...validateTaint(spec.taint, 'spec.taint', previous?.spec.taint)];
  },

  validateStatusUpdate: ({ status }) => checkCount('status.conditions', status?.conditions?.length ?? 0, conditionsMax),

  columns: [
    nameColumn,
    column('Key', ({ spec }) => spec.taint.key, 'The key of the taint.'),
    column('Value', ({ spec }) => spec.taint.value ?? '', 'The value of the taint.'),
    column('Effect', ({ spec }) => spec.taint.effect, 'The effect of the taint.'),
    column('TimeAdded', ({ spec }, nowMs) => ageOf(spec.taint.timeAdded, nowMs), 'Time since the effect began.'),
    ageColumn,
  ],
};
