/** Invalid long-running workloads. */
import { at, type BadInput, invalid, podSpec, post, template } from './case.ts';

type Row = [what: string, path: string, kind: string, spec: object, ...errors: string[]];

const selector = { matchLabels: { app: 'web' } };
const claims = (name: string) => [
  { metadata: { name }, spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } } },
];

const percentWords =
  "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')";

const rows: Row[] = [
  [
    'a deployment without a selector',
    at.deployments,
    'Deployment',
    { selector: undefined },
    'spec.selector: Required value',
    'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`',
  ],
  [
    'a stateful set without a selector',
    at.statefulSets,
    'StatefulSet',
    { selector: undefined },
    'spec.selector: Required value',
    'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`',
  ],
  [
    'a daemon set without a selector',
    at.daemonSets,
    'DaemonSet',
    { selector: undefined },
    'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`',
  ],
  [
    'a replica set without a selector',
    at.replicaSets,
    'ReplicaSet',
    { selector: undefined },
    'spec.selector: Required value',
    'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`',
  ],
  [
    'a deployment of everything',
    at.deployments,
    'Deployment',
    { selector: {} },
    'spec.selector: Invalid value: {}: empty selector is invalid for deployment',
  ],
  [
    'a deployment of other pods',
    at.deployments,
    'Deployment',
    { selector: { matchLabels: { app: 'db' } } },
    'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`',
  ],
  [
    'a deployment of pods that end',
    at.deployments,
    'Deployment',
    { template: template({ restartPolicy: 'Never' }) },
    'spec.template.spec.restartPolicy: Unsupported value: "Never": supported values: "Always"',
  ],
  [
    'a deployment of pods with a deadline',
    at.deployments,
    'Deployment',
    { template: template({ activeDeadlineSeconds: 5 }) },
    'spec.template.spec.activeDeadlineSeconds: Forbidden: activeDeadlineSeconds in ReplicaSet is not Supported',
  ],
  [
    'a deployment without a template',
    at.deployments,
    'Deployment',
    { template: undefined },
    'spec.template.metadata.labels: Invalid value: null: `selector` does not match template `labels`',
    'spec.template.spec.containers: Required value',
  ],
  [
    'a deployment with a wrong label',
    at.deployments,
    'Deployment',
    { template: { metadata: { labels: { app: 'web', 'a b': 'c' } }, spec: podSpec() } },
    `spec.template.labels: Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')`,
  ],
  [
    'a deployment that never moves',
    at.deployments,
    'Deployment',
    { strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 0 } } },
    'spec.strategy.rollingUpdate.maxUnavailable: Invalid value: 0: may not be 0 when `maxSurge` is 0',
  ],
  [
    'a deployment with more than all its pods gone',
    at.deployments,
    'Deployment',
    { strategy: { rollingUpdate: { maxUnavailable: '101%' } } },
    'spec.strategy.rollingUpdate.maxUnavailable: Invalid value: "101%": must not be greater than 100%',
  ],
  [
    'a deployment that gives up before a pod counts',
    at.deployments,
    'Deployment',
    { minReadySeconds: 60, progressDeadlineSeconds: 60 },
    'spec.progressDeadlineSeconds: Invalid value: 60: must be greater than minReadySeconds',
  ],
  [
    'a stateful set with an unknown policy',
    at.statefulSets,
    'StatefulSet',
    { podManagementPolicy: 'Wild' },
    `spec.podManagementPolicy: Invalid value: "Wild": must be 'OrderedReady' or 'Parallel'`,
  ],
  [
    'a stateful set with an unknown strategy',
    at.statefulSets,
    'StatefulSet',
    { updateStrategy: { type: 'Recreate' } },
    `spec.updateStrategy: Invalid value: {"type":"Recreate"}: must be 'RollingUpdate' or 'OnDelete'`,
  ],
  [
    'a stateful set that keeps its claims sometimes',
    at.statefulSets,
    'StatefulSet',
    { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Sometimes' }, volumeClaimTemplates: claims('data') },
    'spec.persistentVolumeClaimRetentionPolicy.whenDeleted: Unsupported value: "Sometimes": supported values: "Retain", "Delete"',
  ],
  [
    'a stateful set whose service is no host name',
    at.statefulSets,
    'StatefulSet',
    { serviceName: 'db.example' },
    'spec.serviceName: Invalid value: "db.example": must not contain dots',
  ],
  [
    'a daemon set that surges and shrinks',
    at.daemonSets,
    'DaemonSet',
    { updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } } },
    'spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: 1: may not be set when maxUnavailable is non-zero',
  ],
  [
    'a daemon set that never moves',
    at.daemonSets,
    'DaemonSet',
    { updateStrategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 0 } } },
    'spec.updateStrategy.rollingUpdate.maxUnavailable: Required value: cannot be 0 when maxSurge is 0',
  ],
  [
    'a daemon set that replaces more than all',
    at.daemonSets,
    'DaemonSet',
    { updateStrategy: { rollingUpdate: { maxUnavailable: '101%' } } },
    'spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: "101%": must not be greater than 100%',
  ],
  [
    'a daemon set that replaces a few',
    at.daemonSets,
    'DaemonSet',
    { updateStrategy: { rollingUpdate: { maxUnavailable: 'few' } } },
    `spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: "few": ${percentWords}`,
    'spec.updateStrategy.rollingUpdate.maxUnavailable: Required value: cannot be 0 when maxSurge is 0',
  ],
  [
    'a stateful set that replaces more than all',
    at.statefulSets,
    'StatefulSet',
    { updateStrategy: { rollingUpdate: { maxUnavailable: '101%' } } },
    'spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: "101%": must not be greater than 100%',
  ],
];

export const templates: BadInput[] = [
  ...rows.map(
    ([what, path, kind, spec, ...errors]): BadInput => [
      what,
      post(path, { metadata: { name: 'new' }, spec: { selector, template: template(), ...spec } }),
      invalid(`${kind}.apps "new"`, ...errors),
    ],
  ),
  [
    'a stateful set whose pods could have no host names',
    post(at.statefulSets, { metadata: { name: 'db.example' }, spec: { selector, template: template() } }),
    invalid('StatefulSet.apps "db.example"', 'metadata.name: Invalid value: "db.example": must not contain dots'),
  ],
];
