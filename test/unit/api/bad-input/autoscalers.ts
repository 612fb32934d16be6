/** Invalid autoscaler metrics. */
import { at, type BadInput, invalid, post } from './case.ts';

type Row = [what: string, metric: object, ...errors: string[]];

const target = { type: 'Value', value: '1' };
const metric = { name: 'requests' };
const cpu = (target: object) => ({ type: 'Resource', resource: { name: 'cpu', target } });

const rows: Row[] = [
  [
    'an unknown metric',
    { type: 'Guess' },
    'spec.metrics[0].type: Unsupported value: "Guess": supported values: "ContainerResource", "External", "Object", "Pods", "Resource"',
  ],
  [
    'a metric without its source',
    { type: 'Pods' },
    'spec.metrics[0].pods: Required value: must populate information for the given metric source',
  ],
  [
    'a metric without a type',
    { resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: 50 } } },
    'spec.metrics[0].type: Required value: must specify a metric source type',
    'spec.metrics[0].type: Unsupported value: "": supported values: "ContainerResource", "External", "Object", "Pods", "Resource"',
  ],
  [
    'a metric with the source of another',
    { type: 'Resource', pods: { metric, target: { type: 'AverageValue', averageValue: '1' } } },
    'spec.metrics[0].resource: Required value: must populate information for the given metric source',
  ],
  [
    'a metric of two sources',
    { ...cpu({ type: 'Utilization', averageUtilization: 50 }), pods: { metric, target } },
    'spec.metrics[0].pods.target.averageValue: Required value: must specify a positive target averageValue',
    'spec.metrics[0].pods: Forbidden: must populate the given metric source only',
  ],
  [
    'a target of an unknown type',
    cpu({ type: 'Guess', averageUtilization: 50 }),
    'spec.metrics[0].resource.target.type: Invalid value: "Guess": must be either Utilization, Value, or AverageValue',
  ],
  [
    'a target of no type',
    cpu({ averageUtilization: 50 }),
    'spec.metrics[0].resource.target.type: Required value: must specify a metric target type',
    'spec.metrics[0].resource.target.type: Invalid value: "": must be either Utilization, Value, or AverageValue',
  ],
  [
    'a target of nothing',
    cpu({ type: 'Utilization', averageUtilization: 0 }),
    'spec.metrics[0].resource.target.averageUtilization: Invalid value: 0: must be greater than 0',
  ],
  [
    'a container with a wrong name',
    {
      type: 'ContainerResource',
      containerResource: { name: 'cpu', container: 'A', target: { type: 'Utilization', averageUtilization: 50 } },
    },
    `spec.metrics[0].containerResource.container: Invalid value: "A": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')`,
  ],
  [
    'an object without a value',
    { type: 'Object', object: { describedObject: { kind: 'Service', name: 'a' }, metric, target: { type: 'Value' } } },
    'spec.metrics[0].object.target.averageValue: Required value: must set either a target value or averageValue',
  ],
  [
    'two values from outside',
    { type: 'External', external: { metric, target: { ...target, averageValue: '1' } } },
    'spec.metrics[0].external.target.value: Forbidden: may not set both a target value for metric and a per-pod target',
  ],
  [
    'a metric with a slash',
    { type: 'External', external: { metric: { name: 'a/b' }, target } },
    `spec.metrics[0].external.metric.name: Invalid value: "a/b": may not contain '/'`,
  ],
];

const bad = (what: string, spec: object, errors: string[]): BadInput => [
  what,
  post(at.autoscalers, {
    metadata: { name: 'new' },
    spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' }, maxReplicas: 2, ...spec },
  }),
  invalid('HorizontalPodAutoscaler.autoscaling "new"', ...errors),
];

export const autoscalers: BadInput[] = [
  ...rows.map(([what, metric, ...errors]) => bad(what, { metrics: [metric] }, errors)),
  bad('a tolerance below zero', { behavior: { scaleUp: { tolerance: '-0.1' } } }, [
    'spec.behavior.scaleUp.tolerance: Invalid value: "-100m": must be greater than or equal to 0',
  ]),
];
