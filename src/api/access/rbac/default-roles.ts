/**
 * The default roles and bindings that clients expect: those of Kubernetes 1.33 with its default feature gates. `admin`, `edit` and `view`
 * aggregate roles by label.
 */

import { auditorRole, auditResource } from '../../../machinery/access/audit-report.ts';
import type { ClusterRole, ClusterRoleBinding, PolicyRule, Subject } from '../../../machinery/kinds/types.ts';
import { importedImagesResource as images } from '../../../machinery/pods/imported-images.ts';
import { devicesGroup, rbacGroup } from '../../../machinery/resources/resources.ts';
import { componentRoles } from './component-roles.ts';
import { controllerRoles } from './controller-roles.ts';
import { health, paths, reading, resources, writing } from './rule-forms.ts';

/** metrics-server installs a role of this name, which may replace the built-in one. */
export const metricsReaderRole = 'system:aggregated-metrics-reader';

export const autoUpdateAnnotation = 'rbac.authorization.kubernetes.io/autoupdate';

export type DefaultRole = Pick<ClusterRole, 'metadata' | 'rules' | 'aggregationRule'>;
export type DefaultBinding = Pick<ClusterRoleBinding, 'metadata' | 'roleRef' | 'subjects'>;

export function metadataOf(name: string, labels: Record<string, string> = {}): ClusterRole['metadata'] {
  return {
    name,
    labels: { 'kubernetes.io/bootstrapping': 'rbac-defaults', ...labels },
    annotations: { [autoUpdateAnnotation]: 'true' },
  };
}

export const role = (name: string, rules: PolicyRule[], labels?: Record<string, string>): DefaultRole => ({
  metadata: metadataOf(name, labels),
  rules,
});

export const controllerPrefix = 'system:controller:';

const aggregateLabel = (to: string) => `rbac.authorization.k8s.io/aggregate-to-${to}`;

/** A role that aggregates all roles with its label. */
const aggregated = (name: string, labels?: Record<string, string>): DefaultRole => ({
  metadata: metadataOf(name, labels),
  rules: [],
  aggregationRule: { clusterRoleSelectors: [{ matchLabels: { [aggregateLabel(name)]: 'true' } }] },
});

const workloads = [
  ['controllerrevisions', 'daemonsets', 'daemonsets/status', 'deployments', 'deployments/scale', 'deployments/status'],
  ['replicasets', 'replicasets/scale', 'replicasets/status', 'statefulsets', 'statefulsets/scale', 'statefulsets/status'],
].flat();
/** The former group of some kinds, which old manifests still use. */
const extensions = [
  ['daemonsets', 'daemonsets/status', 'deployments', 'deployments/scale', 'deployments/status', 'ingresses', 'ingresses/status'],
  ['networkpolicies', 'replicasets', 'replicasets/scale', 'replicasets/status', 'replicationcontrollers/scale'],
].flat();
const writable = (names: string[]) => names.filter((name) => name !== 'controllerrevisions' && !name.endsWith('/status'));

const viewRules: PolicyRule[] = [
  resources(
    '',
    [
      ...['bindings', 'configmaps', 'endpoints', 'events', 'limitranges', 'namespaces', 'namespaces/status'],
      ...['persistentvolumeclaims', 'persistentvolumeclaims/status', 'pods', 'pods/log', 'pods/status'],
      ...['replicationcontrollers', 'replicationcontrollers/scale', 'replicationcontrollers/status'],
      ...['resourcequotas', 'resourcequotas/status', 'serviceaccounts', 'services', 'services/status'],
    ],
    reading,
  ),
  resources('apps', workloads, reading),
  resources('autoscaling', ['horizontalpodautoscalers', 'horizontalpodautoscalers/status'], reading),
  resources('batch', ['cronjobs', 'cronjobs/status', 'jobs', 'jobs/status'], reading),
  resources('discovery.k8s.io', ['endpointslices'], reading),
  resources('extensions', extensions, reading),
  resources('networking.k8s.io', ['ingresses', 'ingresses/status', 'networkpolicies'], reading),
  resources('policy', ['poddisruptionbudgets', 'poddisruptionbudgets/status'], reading),
];

const editRules: PolicyRule[] = [
  // `view` leaves these out because they allow more than reading.
  resources('', ['pods/attach', 'pods/exec', 'pods/portforward', 'pods/proxy', 'secrets', 'services/proxy'], reading),
  resources('', ['serviceaccounts'], ['impersonate']),
  resources('', ['pods', 'pods/attach', 'pods/exec', 'pods/portforward', 'pods/proxy'], writing),
  resources('', ['pods/eviction'], ['create']),
  resources(
    '',
    [
      ...['configmaps', 'events', 'persistentvolumeclaims', 'replicationcontrollers', 'replicationcontrollers/scale'],
      ...['secrets', 'serviceaccounts', 'services', 'services/proxy'],
    ],
    writing,
  ),
  resources('', ['serviceaccounts/token'], ['create']),
  resources('apps', [...writable(workloads), 'deployments/rollback'], writing),
  resources('autoscaling', ['horizontalpodautoscalers'], writing),
  resources('batch', ['cronjobs', 'jobs'], writing),
  resources('extensions', [...writable(extensions), 'deployments/rollback'], writing),
  resources('networking.k8s.io', ['ingresses', 'networkpolicies'], writing),
  resources('policy', ['poddisruptionbudgets'], writing),
  resources('coordination.k8s.io', ['leases'], [...reading, ...writing]),
];

const adminRules: PolicyRule[] = [
  resources('authorization.k8s.io', ['localsubjectaccessreviews'], ['create']),
  resources(rbacGroup, ['rolebindings', 'roles'], [...reading, ...writing]),
];

/**
 * Roles aggregated into `view`, `edit` and `admin` since the first release. Only new clusters get them: in existing ones they
 * would widen users' permissions, so the administrator decides.
 */
export const laterRoles: DefaultRole[] = [
  // Without TLSOptions: the one named `default` applies to all namespaces.
  role('system:aggregate-routes-to-edit', [resources('traefik.io', ['ingressroutes', 'middlewares'], [...reading, ...writing])], {
    [aggregateLabel('edit')]: 'true',
  }),
  role(
    'system:aggregate-devices-to-view',
    [resources(devicesGroup, ['resourceclaims', 'resourceclaims/status', 'resourceclaimtemplates'], reading)],
    { [aggregateLabel('view')]: 'true' },
  ),
  role('system:aggregate-devices-to-edit', [resources(devicesGroup, ['resourceclaims', 'resourceclaimtemplates'], writing)], {
    [aggregateLabel('edit')]: 'true',
  }),
  role('system:aggregate-images-to-view', [resources(images.group, [images.resource], ['list'])], {
    [aggregateLabel('view')]: 'true',
  }),
  role('system:aggregate-images-to-edit', [resources(images.group, [images.resource], ['create', 'delete'])], {
    [aggregateLabel('edit')]: 'true',
  }),
];

export const defaultRoles: DefaultRole[] = [
  role('cluster-admin', [resources('*', ['*'], ['*']), { nonResourceURLs: ['*'], verbs: ['*'] }]),
  role('system:discovery', [paths(['/api', '/api/*', '/apis', '/apis/*', ...health, '/openapi', '/openapi/*'])]),
  role('system:basic-user', [
    resources('authorization.k8s.io', ['selfsubjectaccessreviews', 'selfsubjectrulesreviews'], ['create']),
    resources('authentication.k8s.io', ['selfsubjectreviews'], ['create']),
  ]),
  role('system:public-info-viewer', [paths(health)]),
  aggregated('admin'),
  aggregated('edit', { [aggregateLabel('admin')]: 'true' }),
  aggregated('view', { [aggregateLabel('edit')]: 'true' }),
  role('system:aggregate-to-admin', adminRules, { [aggregateLabel('admin')]: 'true' }),
  role('system:aggregate-to-edit', editRules, { [aggregateLabel('edit')]: 'true' }),
  role('system:aggregate-to-view', viewRules, { [aggregateLabel('view')]: 'true' }),
  role(metricsReaderRole, [resources('metrics.k8s.io', ['pods', 'nodes'], reading)], {
    [aggregateLabel('view')]: 'true',
  }),
  role(auditorRole, [resources(auditResource.group, [auditResource.resource], ['list'])]),
  ...Object.entries(componentRoles).map(([name, rules]) => role(name, rules)),
  ...Object.entries(controllerRoles).map(([account, rules]) => role(`${controllerPrefix}${account}`, rules)),
];

/**
 * Extra rules for the default roles of new clusters; existing clusters keep the stored rules. A second scheduler is bound to this
 * role and waits until it has seen all devices.
 */
export const rulesOfNewClusters: Record<string, PolicyRule[] | undefined> = {
  'system:kube-scheduler': componentRoles['system:device-scheduler'],
};

const group = (name: string): Subject => ({ apiGroup: rbacGroup, kind: 'Group', name });
export const user = (name: string): Subject => ({ apiGroup: rbacGroup, kind: 'User', name });

export const systemAccount = (name: string): Subject => ({ kind: 'ServiceAccount', name, namespace: 'kube-system' });

const binding = (name: string, ...subjects: Subject[]): DefaultBinding => ({
  metadata: metadataOf(name),
  roleRef: { apiGroup: rbacGroup, kind: 'ClusterRole', name },
  subjects,
});

export const defaultBindings: DefaultBinding[] = [
  binding('cluster-admin', group('system:masters')),
  binding('system:discovery', group('system:authenticated')),
  binding('system:basic-user', group('system:authenticated')),
  binding('system:public-info-viewer', group('system:authenticated'), group('system:unauthenticated')),
  binding('system:monitoring', group('system:monitoring')),
  binding('system:service-account-issuer-discovery', group('system:serviceaccounts')),
  binding('system:node-proxier', user('system:kube-proxy')),
  binding('system:kube-controller-manager', user('system:kube-controller-manager')),
  binding('system:kube-scheduler', user('system:kube-scheduler')),
  binding('system:volume-scheduler', user('system:kube-scheduler')),
  binding('system:device-scheduler', user('system:kube-scheduler')),
  binding('system:kube-dns', systemAccount('kube-dns')),
  // The authorizer has its own table for agents. Administrators can add subjects here.
  binding('system:node'),
  ...Object.keys(controllerRoles).map((account) => binding(`${controllerPrefix}${account}`, systemAccount(account))),
];
