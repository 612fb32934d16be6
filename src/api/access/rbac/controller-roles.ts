/**
 * Roles of Kubernetes' controllers, keyed by service account in kube-system. Only external controllers need them, such as a cloud
 * controller manager. Source: the default roles of Kubernetes 1.33 with its default feature gates.
 */
import { devicesGroup } from '../../../machinery/resources.ts';
import type { PolicyRule } from '../../../machinery/types.ts';
import { following, reading, resources, tellsEvents } from './rule-forms.ts';

const apps = ['apps', 'extensions'];
const storage = 'storage.k8s.io';
const certificates = 'certificates.k8s.io';
const networking = 'networking.k8s.io';
const signer = (name: string) => `kubernetes.io/${name}`;

/** Watch a workload, write its status and create its pods. */
const runsPods = (group: string | string[], name: string): PolicyRule[] => [
  resources(group, [`${name}/status`, `${name}/finalizers`], ['update']),
  resources('', ['pods'], [...following, 'create', 'delete', 'patch']),
  tellsEvents,
];
const revisions = resources('apps', ['controllerrevisions'], [...reading, 'create', 'delete', 'patch', 'update']);
const writesSlices = [
  resources('', ['services/finalizers'], ['update']),
  resources('discovery.k8s.io', ['endpointslices'], [...reading, 'create', 'delete', 'update']),
  tellsEvents,
];

export const controllerRoles: Record<string, PolicyRule[]> = {
  'attachdetach-controller': [
    resources('', ['persistentvolumeclaims', 'persistentvolumes', 'pods'], following),
    resources('', ['nodes'], reading),
    resources('', ['nodes/status'], ['patch', 'update']),
    resources(storage, ['volumeattachments'], [...reading, 'create', 'delete']),
    resources(storage, ['csidrivers', 'csinodes'], reading),
    tellsEvents,
  ],
  'certificate-controller': [
    resources(certificates, ['certificatesigningrequests'], [...reading, 'delete']),
    resources(certificates, ['certificatesigningrequests/approval', 'certificatesigningrequests/status'], ['update']),
    { ...resources(certificates, ['signers'], ['approve']), resourceNames: [signer('kube-apiserver-client-kubelet')] },
    {
      ...resources(certificates, ['signers'], ['sign']),
      resourceNames: ['kube-apiserver-client', 'kube-apiserver-client-kubelet', 'kubelet-serving', 'legacy-unknown'].map(signer),
    },
    resources('authorization.k8s.io', ['subjectaccessreviews'], ['create']),
    tellsEvents,
  ],
  'clusterrole-aggregation-controller': [
    resources('rbac.authorization.k8s.io', ['clusterroles'], [...reading, 'escalate', 'patch', 'update']),
  ],
  'cronjob-controller': [
    resources('batch', ['cronjobs'], [...reading, 'update']),
    resources('batch', ['cronjobs/finalizers', 'cronjobs/status'], ['update']),
    resources('batch', ['jobs'], [...reading, 'create', 'delete', 'patch', 'update']),
    resources('', ['pods'], [...following, 'delete']),
    tellsEvents,
  ],
  'daemon-set-controller': [
    resources(apps, ['daemonsets'], reading),
    resources('', ['nodes'], following),
    resources('', ['pods/binding'], ['create']),
    revisions,
    ...runsPods(apps, 'daemonsets'),
  ],
  'deployment-controller': [
    resources(apps, ['deployments'], [...reading, 'update']),
    resources(apps, ['deployments/finalizers', 'deployments/status'], ['update']),
    resources(apps, ['replicasets'], [...reading, 'create', 'delete', 'patch', 'update']),
    resources('', ['pods'], [...reading, 'update']),
    tellsEvents,
  ],
  'device-taint-eviction-controller': [
    resources('', ['pods'], [...reading, 'delete']),
    resources('', ['pods/status'], ['patch', 'update']),
    resources(devicesGroup, ['deviceclasses', 'devicetaintrules', 'resourceclaims', 'resourceslices'], reading),
    resources(devicesGroup, ['devicetaintrules/status'], ['patch', 'update']),
    tellsEvents,
  ],
  'disruption-controller': [
    resources(apps, ['deployments', 'replicasets'], reading),
    resources('apps', ['statefulsets'], reading),
    resources('', ['replicationcontrollers'], reading),
    resources('policy', ['poddisruptionbudgets'], reading),
    resources('policy', ['poddisruptionbudgets/status'], ['update']),
    resources('', ['pods/status'], ['patch', 'update']),
    resources('*', ['*/scale'], ['get']),
    tellsEvents,
  ],
  'endpoint-controller': [
    resources('', ['pods', 'services'], reading),
    resources('', ['endpoints'], [...reading, 'create', 'delete', 'update']),
    resources('', ['endpoints/restricted'], ['create']),
    tellsEvents,
  ],
  'endpointslice-controller': [resources('', ['nodes', 'pods', 'services'], reading), ...writesSlices],
  'endpointslicemirroring-controller': [
    resources('', ['endpoints', 'services'], reading),
    resources('', ['endpoints/finalizers'], ['update']),
    ...writesSlices,
  ],
  'ephemeral-volume-controller': [
    resources('', ['pods'], reading),
    resources('', ['pods/finalizers'], ['update']),
    resources('', ['persistentvolumeclaims'], [...reading, 'create']),
    tellsEvents,
  ],
  'expand-controller': [
    resources('', ['persistentvolumes'], [...reading, 'patch', 'update']),
    resources('', ['persistentvolumeclaims'], reading),
    resources('', ['persistentvolumeclaims/status'], ['patch', 'update']),
    resources('', ['services'], ['get']),
    tellsEvents,
  ],
  'generic-garbage-collector': [resources('*', ['*'], [...reading, 'delete', 'patch', 'update']), tellsEvents],
  'horizontal-pod-autoscaler': [
    resources('autoscaling', ['horizontalpodautoscalers'], reading),
    resources('autoscaling', ['horizontalpodautoscalers/status'], ['update']),
    resources('*', ['*/scale'], ['get', 'update']),
    resources(['', 'metrics.k8s.io'], ['pods'], following),
    resources(['custom.metrics.k8s.io', 'external.metrics.k8s.io'], ['*'], reading),
    tellsEvents,
  ],
  'job-controller': [resources('batch', ['jobs'], [...reading, 'patch', 'update']), ...runsPods('batch', 'jobs')],
  'legacy-service-account-token-cleaner': [
    { ...resources('', ['configmaps'], ['get']), resourceNames: ['kube-apiserver-legacy-service-account-token-tracking'] },
    resources('', ['secrets'], ['delete', 'patch']),
  ],
  'namespace-controller': [
    resources('', ['namespaces'], [...reading, 'delete']),
    resources('', ['namespaces/finalize', 'namespaces/status'], ['update']),
    resources('*', ['*'], [...reading, 'delete', 'deletecollection']),
  ],
  'node-controller': [
    resources('', ['nodes'], [...reading, 'delete', 'patch', 'update']),
    resources('', ['nodes/status', 'pods/status'], ['patch', 'update']),
    resources('', ['pods'], [...reading, 'delete']),
    tellsEvents,
  ],
  'persistent-volume-binder': [
    resources('', ['persistentvolumes'], [...reading, 'create', 'delete', 'update']),
    resources('', ['persistentvolumeclaims'], [...reading, 'update']),
    resources('', ['persistentvolumeclaims/status', 'persistentvolumes/status'], ['update']),
    resources('', ['pods'], [...reading, 'create', 'delete']),
    resources('', ['nodes'], following),
    resources('', ['events'], ['watch']),
    resources('', ['services'], ['get']),
    resources(storage, ['storageclasses'], reading),
    tellsEvents,
  ],
  'pod-garbage-collector': [
    resources('', ['pods'], [...following, 'delete']),
    resources('', ['nodes'], reading),
    resources('', ['pods/status'], ['patch']),
  ],
  'pv-protection-controller': [resources('', ['persistentvolumes'], [...reading, 'update']), tellsEvents],
  'pvc-protection-controller': [
    resources('', ['persistentvolumeclaims'], [...reading, 'update']),
    resources('', ['pods'], reading),
    tellsEvents,
  ],
  'replicaset-controller': [resources(apps, ['replicasets'], [...reading, 'update']), ...runsPods(apps, 'replicasets')],
  'replication-controller': [
    resources('', ['replicationcontrollers'], [...reading, 'update']),
    ...runsPods('', 'replicationcontrollers'),
  ],
  'resource-claim-controller': [
    resources('', ['pods'], reading),
    resources('', ['pods/finalizers'], ['update']),
    resources('', ['pods/status'], ['patch', 'update']),
    resources(devicesGroup, ['resourceclaims'], [...reading, 'create', 'delete']),
    resources(devicesGroup, ['resourceclaims/binding', 'resourceclaims/status'], ['patch', 'update']),
    resources(devicesGroup, ['resourceclaimtemplates'], reading),
    tellsEvents,
  ],
  'resourcequota-controller': [
    resources('*', ['*'], following),
    resources('', ['resourcequotas/status'], ['update']),
    tellsEvents,
  ],
  'root-ca-cert-publisher': [resources('', ['configmaps'], ['create', 'update']), tellsEvents],
  'route-controller': [resources('', ['nodes'], following), resources('', ['nodes/status'], ['patch']), tellsEvents],
  'selinux-warning-controller': [
    resources('', ['persistentvolumeclaims', 'persistentvolumes', 'pods'], reading),
    resources(storage, ['csidrivers'], reading),
    tellsEvents,
  ],
  'service-account-controller': [resources('', ['serviceaccounts'], ['create']), tellsEvents],
  'service-cidrs-controller': [
    resources(networking, ['servicecidrs'], [...reading, 'patch', 'update']),
    resources(networking, ['servicecidrs/finalizers', 'servicecidrs/status'], ['patch', 'update']),
    resources(networking, ['ipaddresses'], reading),
    tellsEvents,
  ],
  'service-controller': [
    resources('', ['services'], reading),
    resources('', ['services/status'], ['patch', 'update']),
    resources('', ['nodes'], following),
    tellsEvents,
  ],
  'statefulset-controller': [
    resources('apps', ['statefulsets'], reading),
    resources('apps', ['statefulsets/finalizers', 'statefulsets/status'], ['update']),
    resources('', ['pods'], [...reading, 'create', 'delete', 'patch', 'update']),
    resources('', ['pods/finalizers'], ['update']),
    resources('', ['persistentvolumeclaims'], [...reading, 'create', 'delete', 'update']),
    revisions,
    tellsEvents,
  ],
  'ttl-after-finished-controller': [resources('batch', ['jobs'], [...reading, 'delete']), tellsEvents],
  'ttl-controller': [resources('', ['nodes'], [...following, 'patch', 'update']), tellsEvents],
  'validatingadmissionpolicy-status-controller': [
    resources('admissionregistration.k8s.io', ['validatingadmissionpolicies'], reading),
    resources('admissionregistration.k8s.io', ['validatingadmissionpolicies/status'], ['get', 'patch', 'update']),
    tellsEvents,
  ],
};
