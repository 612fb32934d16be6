/** Invalid Jobs and CronJobs. */
import { at, type BadInput, invalid, patch, podSpec, post } from './case.ts';

type Row = [what: string, spec: object, ...errors: string[]];

const template = { spec: podSpec({ restartPolicy: 'Never' }) };
const indexed = { completionMode: 'Indexed', completions: 5 };
const failing = (rule: object) => ({ podFailurePolicy: { rules: [{ action: 'Ignore', ...rule }] } });
const succeeding = (rule: object) => ({ ...indexed, successPolicy: { rules: [rule] } });

const ofJobs: Row[] = [
  [
    'pods that start for ever',
    { template: { spec: podSpec() } },
    'spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"',
  ],
  [
    'pods that start sometimes',
    { template: { spec: podSpec({ restartPolicy: 'Sometimes' }) } },
    'spec.template.spec.restartPolicy: Unsupported value: "Sometimes": supported values: "Always", "OnFailure", "Never"',
    'spec.template.spec.restartPolicy: Unsupported value: "Sometimes": supported values: "OnFailure", "Never"',
  ],
  [
    'labels of another job',
    { template: { ...template, metadata: { labels: { 'job-name': 'other' } } } },
    `spec.template.metadata.labels[job-name]: Invalid value: {"job-name":"other","batch.kubernetes.io/job-name":"new","controller-uid":"<uid>","batch.kubernetes.io/controller-uid":"<uid>"}: must be 'new'`,
  ],
  [
    'an indexed job without an end',
    { completionMode: 'Indexed', parallelism: 1 },
    'spec.completions: Required value: when completion mode is Indexed',
  ],
  [
    'more failed indexes than indexes',
    { ...indexed, backoffLimitPerIndex: 1, maxFailedIndexes: 6 },
    'spec.maxFailedIndexes: Invalid value: 6: must be less than or equal to completions',
  ],
  [
    'failed indexes without a limit for each',
    { ...indexed, maxFailedIndexes: 1 },
    'spec.backoffLimitPerIndex: Required value: when maxFailedIndexes is specified',
  ],
  [
    'a limit for indexes that are not there',
    { backoffLimitPerIndex: 1 },
    'spec.backoffLimitPerIndex: Invalid value: 1: requires indexed completion mode',
  ],
  [
    'a manager without a domain',
    { managedBy: 'me' },
    'spec.managedBy: Invalid value: "me": must be a domain-prefixed path (such as "acme.io/foo")',
  ],
  [
    'a rule for failures without a condition',
    failing({}),
    'spec.podFailurePolicy.rules[0]: Invalid value: specifying one of OnExitCodes and OnPodConditions is required',
  ],
  [
    'a rule for an unknown container',
    failing({ onExitCodes: { operator: 'In', containerName: 'x', values: [1] } }),
    'spec.podFailurePolicy.rules[0].onExitCodes.containerName: Invalid value: "x": must be one of the container or initContainer names in the pod template',
  ],
  [
    'exit codes without an order',
    failing({ onExitCodes: { operator: 'In', values: [2, 0, 2] } }),
    'spec.podFailurePolicy.rules[0].onExitCodes.values[1]: Invalid value: 0: must not be 0 for the In operator',
    'spec.podFailurePolicy.rules[0].onExitCodes.values[2]: Duplicate value: 2',
    'spec.podFailurePolicy.rules[0].onExitCodes.values: Invalid value: [2,0,2]: must be ordered',
  ],
  [
    'a failed index where none is counted',
    failing({ action: 'FailIndex', onPodConditions: [{ type: 'DisruptionTarget' }] }),
    'spec.podFailurePolicy.rules[0].action: Invalid value: "FailIndex": requires the backoffLimitPerIndex to be set',
  ],
  [
    'pods replaced early in spite of a policy',
    { ...failing({ onExitCodes: { operator: 'In', values: [1] } }), podReplacementPolicy: 'TerminatingOrFailed' },
    'spec.podReplacementPolicy: Unsupported value: "TerminatingOrFailed": supported values: "Failed"',
  ],
  [
    'a success without a rule',
    { ...indexed, successPolicy: { rules: [] } },
    'spec.successPolicy.rules: Required value: at least one rules must be specified when the successPolicy is specified',
  ],
  [
    'a success without a condition',
    succeeding({}),
    'spec.successPolicy.rules[0]: Required value: at least one of succeededCount or succeededIndexes must be specified',
  ],
  [
    'a success of an index that is not there',
    succeeding({ succeededIndexes: '1,3-5' }),
    'spec.successPolicy.rules[0].succeededIndexes: Invalid value: "1,3-5": error parsing succeededIndexes: too large index: "5"',
  ],
  [
    'a success of more indexes than named',
    succeeding({ succeededIndexes: '0-1', succeededCount: 3 }),
    'spec.successPolicy.rules[0].succeededCount: Invalid value: 3: must be less than or equal to 2 (the number of indexes in the specified succeededIndexes field)',
  ],
  [
    'a success of a job without indexes',
    { successPolicy: { rules: [{ succeededCount: 1 }] } },
    'spec.successPolicy: Invalid value: {"rules":[{"succeededCount":1}]}: requires indexed completion mode',
  ],
];

const ofCronJobs: Row[] = [
  [
    'a selector of its own',
    { selector: { matchLabels: { a: 'b' } } },
    'spec.jobTemplate.spec.selector: Invalid value: {"matchLabels":{"a":"b"}}: `selector` will be auto-generated',
  ],
  [
    'a selector by hand',
    { manualSelector: true },
    'spec.jobTemplate.spec.manualSelector: Unsupported value: true: supported values: "nil", "false"',
  ],
  [
    'pods of cron jobs that start for ever',
    { template: { spec: podSpec() } },
    'spec.jobTemplate.spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"',
  ],
];

const ending = { startTime: '2026-01-01T00:00:00Z', completionTime: '2026-01-01T00:01:00Z' };
const holding = (...types: string[]) => ({ conditions: types.map((type) => ({ type, status: 'True' })) });
const cannot = (what: string) => `status.conditions: Invalid value: cannot ${what}`;

/** Invalid statuses for a non-indexed Job that has no status yet. */
const ofStatuses: Row[] = [
  [
    'a job that has both ended well and badly',
    { ...ending, ...holding('SuccessCriteriaMet', 'Complete', 'Failed', 'FailureTarget') },
    cannot('set Complete=True and Failed=true conditions'),
    cannot('set Complete=True and FailureTarget=true conditions'),
    cannot('set SuccessCriteriaMet=True and Failed=true conditions'),
    cannot('set SuccessCriteriaMet=True and FailureTarget=true conditions'),
  ],
  [
    'a success out of nothing',
    holding('Complete'),
    'status.completionTime: Required value: completionTime is required for Complete jobs',
    cannot('set Complete=True condition without the SuccessCriteriaMet=true condition'),
    'status.startTime: Required value: startTime is required for finished job',
  ],
  [
    'a failure that was not announced',
    { startTime: ending.startTime, ...holding('Failed') },
    cannot('set Failed=True condition without the FailureTarget=true condition'),
  ],
  [
    'an end before the end',
    ending,
    'status.completionTime: Invalid value: "2026-01-01T00:01:00Z": cannot set completionTime when there is no Complete=True condition',
  ],
  [
    'an end before the start',
    { ...holding('SuccessCriteriaMet', 'Complete'), startTime: ending.completionTime, completionTime: ending.startTime },
    'status.completionTime: Invalid value: "2026-01-01T00:00:00Z": must be equal to or after `startTime`',
  ],
  [
    'pods of a job that has ended',
    {
      ...{ ...ending, ...holding('SuccessCriteriaMet', 'Complete') },
      ...{ active: 1, terminating: 2, uncountedTerminatedPods: { failed: ['a'] } },
    },
    'status.active: Invalid value: 1: active>0 is invalid for finished job',
    'status.uncountedTerminatedPods: Invalid value: {"Succeeded":null,"Failed":["a"]}: must be empty for finished job',
    'status.terminating: Invalid value: 2: terminating>0 is invalid for finished job',
  ],
  [
    'more ready pods than there are',
    { active: 1, ready: 2 },
    'status.ready: Invalid value: 2: cannot set more ready pods than active',
  ],
  [
    'a pod that waits twice to be counted',
    { uncountedTerminatedPods: { succeeded: ['a', ''], failed: ['a'] } },
    'status.uncountedTerminatedPods.succeeded[1]: Invalid value: "": must not be empty',
    'status.uncountedTerminatedPods.failed[0]: Duplicate value: "a"',
  ],
  [
    'indexes of a job without',
    { completedIndexes: '0', failedIndexes: '0' },
    'status.completedIndexes: Invalid value: "0": cannot set non-empty completedIndexes when non-indexed completion mode',
    'status.failedIndexes: Invalid value: "0": cannot set non-null failedIndexes when backoffLimitPerIndex is null',
    'status.failedIndexes: Invalid value: "0": failedIndexes and completedIndexes overlap at index: 0',
  ],
  [
    'indexes that do not exist',
    { completedIndexes: '0-1' },
    'status.completedIndexes: Invalid value: "0-1": error parsing completedIndexes: too large index: "1"',
    'status.completedIndexes: Invalid value: "0-1": cannot set non-empty completedIndexes when non-indexed completion mode',
  ],
];

export const jobs: BadInput[] = [
  ...ofStatuses.map(
    ([what, status, ...errors]): BadInput => [
      what,
      patch(`${at.jobs}/job/status`, 'merge', { status }),
      invalid('Job.batch "job"', ...errors),
    ],
  ),
  ...ofJobs.map(
    ([what, spec, ...errors]): BadInput => [
      what,
      post(at.jobs, { metadata: { name: 'new' }, spec: { template, ...spec } }),
      invalid('Job.batch "new"', ...errors),
    ],
  ),
  ...ofCronJobs.map(
    ([what, spec, ...errors]): BadInput => [
      what,
      post(at.cronJobs, {
        metadata: { name: 'new' },
        spec: { schedule: '* * * * *', jobTemplate: { spec: { template, ...spec } } },
      }),
      invalid('CronJob.batch "new"', ...errors),
    ],
  ),
];
