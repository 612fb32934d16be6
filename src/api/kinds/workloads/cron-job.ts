/** CronJob: creates Jobs on a schedule. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import { isTimeZone } from '../../../lib/time/time-zone.ts';
import type { CronJob } from '../../../machinery/kinds/kind-types.ts';
import { formatLabelSelector } from '../../../machinery/objects/selectors.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { ageOf } from '../../../machinery/values/duration.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { parseCron } from '../../../machinery/workloads/cron-schedule.ts';
import {
  ageColumn,
  booleanColumn,
  column,
  containerImages,
  containerNames,
  integerColumn,
  nameColumn,
  wideColumn,
} from '../../objects/columns.ts';
import { checkNotNegative, checkOneOf, invalidValue, required, unsupported } from '../../objects/field-errors.ts';
import { oldVersion } from '../old-versions.ts';
import { jobWarnings, setJobSpecDefaults, validateJobSpec } from './job-template.ts';

type Spec = NonNullable<CronJob['spec']>;

/** The names of its Jobs are eleven characters longer. */
const nameLengthMax = 52;
const policies = ['Allow', 'Forbid', 'Replace'];

export const cronJobKind: KindDefinition<CronJob> = {
  group: 'batch',
  kind: 'CronJob',
  plural: 'cronjobs',
  shortNames: ['cj'],
  categories: ['all'],
  namespaced: true,
  versions: [{ name: 'v1', schema: 'batch.v1.CronJob' }, oldVersion('batch/v1beta1 CronJob', ['1.21', '1.25'])],
  hasStatus: true,
  initialStatus: {},

  setDefaults({ spec }) {
    if (!spec) return;
    spec.concurrencyPolicy ||= 'Allow';
    spec.suspend ??= false;
    spec.successfulJobsHistoryLimit ??= 3;
    spec.failedJobsHistoryLimit ??= 1;
    if (spec.jobTemplate?.spec) setJobSpecDefaults(spec.jobTemplate.spec);
  },

  validate: ({ spec }) => validateSpec(spec ?? ({} as Spec)),

  validateCreate({ metadata: { name } }) {
    if (name.length <= nameLengthMax) return [];
    return [invalidValue('metadata.name', name, `must be no more than ${nameLengthMax} characters`)];
  },

  warnings: (next, previous) => jobWarnings(next, previous, next.spec?.jobTemplate?.spec, 'spec.jobTemplate.spec'),

  columns: [
    nameColumn,
    column('Schedule', ({ spec }) => spec?.schedule ?? '', 'The schedule, in cron format.'),
    column('Timezone', ({ spec }) => spec?.timeZone ?? '<none>', 'The time zone of the schedule.'),
    booleanColumn('Suspend', suspendCell, 'Whether the CronJob is suspended.'),
    integerColumn('Active', ({ status }) => status?.active?.length ?? 0, 'The number of running Jobs.'),
    column(
      'Last Schedule',
      ({ status }, nowMs) => (status?.lastScheduleTime ? ageOf(status.lastScheduleTime, nowMs) : '<none>'),
      'Time since a Job was last scheduled.',
    ),
    ageColumn,
    wideColumn('Containers', ({ spec }) => containerNames(spec?.jobTemplate?.spec?.template), 'Names of the containers.'),
    wideColumn('Images', ({ spec }) => containerImages(spec?.jobTemplate?.spec?.template), 'Images of the containers.'),
    wideColumn('Selector', ({ spec }) => formatLabelSelector(spec?.jobTemplate?.spec?.selector), 'The pod selector of its Jobs.'),
  ],
};

function suspendCell({ spec }: CronJob): string {
  if (spec?.suspend == null) return '<unset>';
  return spec.suspend ? 'True' : 'False';
}

function validateSpec(spec: Spec): FieldError[] {
  const errors: FieldError[] = [];
  const { schedule = '', timeZone, jobTemplate } = spec;
  if (schedule === '') errors.push(required('spec.schedule'));
  else if (schedule.includes('TZ')) {
    const detail = 'cannot use TZ or CRON_TZ in schedule, use timeZone field instead';
    errors.push(invalidValue('spec.schedule', schedule, detail));
  } else {
    const parsed = parseCron(schedule);
    if (typeof parsed === 'string') errors.push(invalidValue('spec.schedule', schedule, parsed));
  }
  if (timeZone != null) pushAll(errors, validateTimeZone(timeZone));
  errors.push(
    ...checkNotNegative('spec.startingDeadlineSeconds', spec.startingDeadlineSeconds),
    ...checkOneOf('spec.concurrencyPolicy', spec.concurrencyPolicy, policies),
    ...checkNotNegative('spec.successfulJobsHistoryLimit', spec.successfulJobsHistoryLimit),
    ...checkNotNegative('spec.failedJobsHistoryLimit', spec.failedJobsHistoryLimit),
  );
  if (!jobTemplate?.spec) return [...errors, required('spec.jobTemplate.spec.template.spec.containers')];
  const path = 'spec.jobTemplate.spec';
  pushAll(errors, validateJobSpec(jobTemplate.spec, path));
  const { selector, manualSelector } = jobTemplate.spec;
  if (selector) errors.push(invalidValue(`${path}.selector`, selector, '`selector` will be auto-generated'));
  if (manualSelector) errors.push(unsupported(`${path}.manualSelector`, manualSelector, ['nil', 'false']));
  return errors;
}

function validateTimeZone(timeZone: string): FieldError[] {
  const path = 'spec.timeZone';
  if (timeZone === '') return [invalidValue(path, timeZone, 'timeZone must be nil or non-empty string')];
  if (timeZone.toLowerCase() === 'local') {
    return [invalidValue(path, timeZone, 'timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones')];
  }
  return isTimeZone(timeZone) ? [] : [invalidValue(path, timeZone, `unknown time zone ${timeZone}`)];
}
