/** Limit ranges and quotas that contradict themselves, or limit what they cannot. */
import { at, type BadInput, invalid, post } from './case.ts';

const range = (limit: object) =>
  post(at.limits, { metadata: { name: 'new' }, spec: { limits: [{ type: 'Container', ...limit }] } });
const quota = (spec: object) => post(at.quotas, { metadata: { name: 'new' }, spec });
const selecting = (hard: object, ...matchExpressions: object[]) => quota({ hard, scopeSelector: { matchExpressions } });
const item = 'spec.limits[0]';
const selector = 'spec.scopeSelector.matchExpressions';
const onlyExists =
  "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity";

const refusedRange = (...errors: string[]) => invalid('LimitRange "new"', ...errors);
const refusedQuota = (...errors: string[]) => invalid('ResourceQuota "new"', ...errors);

export const limits: BadInput[] = [
  [
    'a limit below its minimum',
    range({ min: { cpu: '2' }, max: { cpu: '1' } }),
    refusedRange(
      `${item}.min[cpu]: Invalid value: "2": min value 2 is greater than max value 1`,
      `${item}.defaultRequest[cpu]: Invalid value: "1": min value 2 is greater than default request value 1`,
      `${item}.default[cpu]: Invalid value: "2": min value 2 is greater than default value 1`,
    ),
  ],
  [
    'a default limit above the greatest',
    range({ max: { cpu: '1' }, default: { cpu: '2' }, defaultRequest: { cpu: '500m' } }),
    refusedRange(`${item}.default[cpu]: Invalid value: "1": default value 2 is greater than max value 1`),
  ],
  [
    'a default request above the default limit',
    range({ default: { cpu: '1' }, defaultRequest: { cpu: '2' } }),
    refusedRange(
      `${item}.defaultRequest[cpu]: Invalid value: "2": default request value 2 is greater than default limit value 1`,
    ),
  ],
  [
    'a ratio below one',
    range({ maxLimitRequestRatio: { cpu: '500m' } }),
    refusedRange(`${item}.maxLimitRequestRatio[cpu]: Invalid value: "500m": ratio 500m is less than 1`),
  ],
  [
    'a ratio that the bounds never reach',
    range({ type: 'Pod', min: { memory: '1Gi' }, max: { memory: '1536Mi' }, maxLimitRequestRatio: { memory: '2' } }),
    refusedRange(`${item}.maxLimitRequestRatio[memory]: Invalid value: "2": ratio 2 is greater than max/min = 1.500000`),
  ],
  [
    'a device of which less is asked for than limited',
    range({ default: { 'example.com/gpu': '2' }, defaultRequest: { 'example.com/gpu': '1' } }),
    refusedRange(
      `${item}.defaultRequest[example.com/gpu]: Invalid value: "1": default value 2 must equal to defaultRequest value 1 in example.com/gpu`,
    ),
  ],
  [
    'limits of something unknown',
    range({ type: 'Volume', max: { storage: '1Gi' } }),
    refusedRange(`${item}.type: Invalid value: "Volume": must be a standard limit type or fully qualified`),
  ],
  [
    'storage of a container',
    range({ type: 'Pod', max: { storage: '1Gi' } }),
    refusedRange(`${item}.max[storage]: Invalid value: "storage": must be a standard resource for containers`),
  ],
  [
    'a quota with a negative bound',
    quota({ hard: { pods: '-1' } }),
    refusedQuota('spec.hard[pods]: Invalid value: "-1": must be greater than or equal to 0'),
  ],
  ['half a pod', quota({ hard: { pods: '1500m' } }), refusedQuota('spec.hard[pods]: Invalid value: "1500m": must be an integer')],
  [
    'a quota of what is no resource',
    quota({ hard: { 'requests.pods': '1' } }),
    refusedQuota(
      'spec.hard[requests.pods]: Invalid value: "requests.pods": must be a standard resource type or fully qualified',
      'spec.hard[requests.pods]: Invalid value: "requests.pods": must be a standard resource for quota',
    ),
  ],
  [
    'a quota of CPUs for pods that ask for none',
    quota({ hard: { pods: '1', cpu: '1' }, scopes: ['BestEffort'] }),
    refusedQuota('spec.scopes: Invalid value: ["BestEffort"]: unsupported scope applied to resource'),
  ],
  [
    'a quota of services by the scope of pods',
    selecting({ services: '1' }, { scopeName: 'PriorityClass', operator: 'In', values: ['high'] }),
    refusedQuota(
      `${selector}: Invalid value: {"MatchExpressions":[{"ScopeName":"PriorityClass","Operator":"In","Values":["high"]}]}: unsupported scope applied to resource`,
    ),
  ],
  [
    'a scope that can only exist',
    selecting({ pods: '1' }, { scopeName: 'Terminating', operator: 'DoesNotExist' }),
    refusedQuota(`${selector}.operator: Invalid value: "DoesNotExist": ${onlyExists}`),
  ],
  [
    'priority classes without a name',
    selecting({ pods: '1' }, { scopeName: 'PriorityClass', operator: 'NotIn' }),
    refusedQuota(
      `${selector}.values: Required value: must be at least one value when \`operator\` is 'In' or 'NotIn' for scope selector`,
    ),
  ],
  [
    'scopes that exclude each other',
    selecting({ pods: '1' }, { scopeName: 'BestEffort', operator: 'Exists' }, { scopeName: 'NotBestEffort', operator: 'Exists' }),
    refusedQuota(`${selector}: Invalid value: null: conflicting scopes`),
  ],
];
