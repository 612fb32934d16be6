/** The typed resources that Kontiki's own code accesses through the Client. */
import { type CustomResourceDefinition, definitionGroup, storageVersionOf } from '../custom/definition.ts';
import type * as d from '../kinds/device-types.ts';
import type * as k from '../kinds/kind-types.ts';
import type * as t from '../kinds/types.ts';

/** Names one resource at one version. `T` is the type of its objects. */
export interface Resource<T extends t.KubeObject = t.KubeObject> {
  readonly group: string;
  readonly version: string;
  readonly resource: string;
  readonly kind: string;
  readonly namespaced: boolean;
  /** Never set: carries the type. */
  readonly type?: T;
}

function resource<T extends t.KubeObject>(group: string, kind: string, plural: string, namespaced = true): Resource<T> {
  return { group, version: 'v1', resource: plural, kind, namespaced };
}

export const namespaces = resource<t.Namespace>('', 'Namespace', 'namespaces', false);
export const nodes = resource<t.Node>('', 'Node', 'nodes', false);
export const pods = resource<t.Pod>('', 'Pod', 'pods');
export const services = resource<t.Service>('', 'Service', 'services');
export const endpoints = resource<t.Endpoints>('', 'Endpoints', 'endpoints');
export const configMaps = resource<t.ConfigMap>('', 'ConfigMap', 'configmaps');
export const secrets = resource<t.Secret>('', 'Secret', 'secrets');
export const serviceAccounts = resource<t.ServiceAccount>('', 'ServiceAccount', 'serviceaccounts');
export const events = resource<t.Event>('', 'Event', 'events');
export const replicaSets = resource<t.ReplicaSet>('apps', 'ReplicaSet', 'replicasets');
export const deployments = resource<t.Deployment>('apps', 'Deployment', 'deployments');
export const statefulSets = resource<k.StatefulSet>('apps', 'StatefulSet', 'statefulsets');
export const daemonSets = resource<k.DaemonSet>('apps', 'DaemonSet', 'daemonsets');
export const jobs = resource<k.Job>('batch', 'Job', 'jobs');
export const cronJobs = resource<k.CronJob>('batch', 'CronJob', 'cronjobs');
export const controllerRevisions = resource<k.ControllerRevision>('apps', 'ControllerRevision', 'controllerrevisions');
export const replicationControllers = resource<k.ReplicationController>('', 'ReplicationController', 'replicationcontrollers');
export const endpointSlices = resource<t.EndpointSlice>('discovery.k8s.io', 'EndpointSlice', 'endpointslices');
export const leases = resource<t.Lease>('coordination.k8s.io', 'Lease', 'leases');
export const tokenReviews = resource<t.TokenReview>('authentication.k8s.io', 'TokenReview', 'tokenreviews', false);
export const subjectAccessReviews = resource<t.SubjectAccessReview>(
  'authorization.k8s.io',
  'SubjectAccessReview',
  'subjectaccessreviews',
  false,
);
export const selfSubjectAccessReviews = resource<t.SubjectAccessReview>(
  'authorization.k8s.io',
  'SelfSubjectAccessReview',
  'selfsubjectaccessreviews',
  false,
);
export const selfSubjectReviews = resource<t.KubeObject & { status?: { userInfo: { username: string; groups?: string[] } } }>(
  'authentication.k8s.io',
  'SelfSubjectReview',
  'selfsubjectreviews',
  false,
);
export const clusterSettings = resource<t.ClusterSettings>('kontiki.io', 'ClusterSettings', 'clustersettings', false);
export const resourceQuotas = resource<k.ResourceQuota>('', 'ResourceQuota', 'resourcequotas');
export const persistentVolumeClaims = resource<k.PersistentVolumeClaim>('', 'PersistentVolumeClaim', 'persistentvolumeclaims');
export const certificateSigningRequests = resource<k.CertificateSigningRequest>(
  'certificates.k8s.io',
  'CertificateSigningRequest',
  'certificatesigningrequests',
  false,
);
export const validatingAdmissionPolicies = resource<k.ValidatingAdmissionPolicy>(
  'admissionregistration.k8s.io',
  'ValidatingAdmissionPolicy',
  'validatingadmissionpolicies',
  false,
);
export const apiServices = resource<k.ApiService>('apiregistration.k8s.io', 'APIService', 'apiservices', false);
export const persistentVolumes = resource<k.PersistentVolume>('', 'PersistentVolume', 'persistentvolumes', false);
export const storageClasses = resource<k.StorageClass>('storage.k8s.io', 'StorageClass', 'storageclasses', false);
export const csiDrivers = resource<k.CsiDriver>('storage.k8s.io', 'CSIDriver', 'csidrivers', false);
export const csiNodes = resource<k.CsiNode>('storage.k8s.io', 'CSINode', 'csinodes', false);
export const csiStorageCapacities = resource<k.CsiStorageCapacity>(
  'storage.k8s.io',
  'CSIStorageCapacity',
  'csistoragecapacities',
);
export const volumeAttachments = resource<k.VolumeAttachment>('storage.k8s.io', 'VolumeAttachment', 'volumeattachments', false);
export const volumeAttributesClasses: Resource<k.VolumeAttributesClass> = {
  ...resource<k.VolumeAttributesClass>('storage.k8s.io', 'VolumeAttributesClass', 'volumeattributesclasses', false),
  version: 'v1beta1',
};
export const runtimeClasses = resource<k.RuntimeClass>('node.k8s.io', 'RuntimeClass', 'runtimeclasses', false);
export const networkPolicies = resource<k.NetworkPolicy>('networking.k8s.io', 'NetworkPolicy', 'networkpolicies');
export const serviceCidrs = resource<k.ServiceCidr>('networking.k8s.io', 'ServiceCIDR', 'servicecidrs', false);
export const ipAddresses = resource<k.IpAddress>('networking.k8s.io', 'IPAddress', 'ipaddresses', false);
export const ingresses = resource<k.Ingress>('networking.k8s.io', 'Ingress', 'ingresses');
export const ingressClasses = resource<k.IngressClass>('networking.k8s.io', 'IngressClass', 'ingressclasses', false);
export const podDisruptionBudgets = resource<k.PodDisruptionBudget>('policy', 'PodDisruptionBudget', 'poddisruptionbudgets');
export const horizontalPodAutoscalers: Resource<k.HorizontalPodAutoscaler> = {
  ...resource<k.HorizontalPodAutoscaler>('autoscaling', 'HorizontalPodAutoscaler', 'horizontalpodautoscalers'),
  version: 'v2',
};
/** Current pod usage. Supports get and list, but not watch. */
export const podMetrics: Resource<k.PodMetrics> = {
  ...resource<k.PodMetrics>('metrics.k8s.io', 'PodMetrics', 'pods'),
  version: 'v1beta1',
};
export const priorityClasses = resource<k.PriorityClass>('scheduling.k8s.io', 'PriorityClass', 'priorityclasses', false);

export const clusterTrustBundles = resource<k.ClusterTrustBundle>(
  'certificates.k8s.io',
  'ClusterTrustBundle',
  'clustertrustbundles',
  false,
);
export const podCertificateRequests = resource<k.PodCertificateRequest>(
  'certificates.k8s.io',
  'PodCertificateRequest',
  'podcertificaterequests',
);
export const storageVersionMigrations = resource<k.StorageVersionMigration>(
  'storagemigration.k8s.io',
  'StorageVersionMigration',
  'storageversionmigrations',
  false,
);

export const devicesGroup = 'resource.k8s.io';
export const deviceClasses = resource<d.DeviceClass>(devicesGroup, 'DeviceClass', 'deviceclasses', false);
export const deviceTaintRules = resource<d.DeviceTaintRule>(devicesGroup, 'DeviceTaintRule', 'devicetaintrules', false);
export const resourceClaims = resource<d.ResourceClaim>(devicesGroup, 'ResourceClaim', 'resourceclaims');
export const resourceClaimTemplates = resource<d.ResourceClaimTemplate>(
  devicesGroup,
  'ResourceClaimTemplate',
  'resourceclaimtemplates',
);
export const resourceSlices = resource<d.ResourceSlice>(devicesGroup, 'ResourceSlice', 'resourceslices', false);

const flowControlGroup = 'flowcontrol.apiserver.k8s.io';
export const flowSchemas = resource<k.FlowSchema>(flowControlGroup, 'FlowSchema', 'flowschemas', false);
export const priorityLevels = resource<k.PriorityLevelConfiguration>(
  flowControlGroup,
  'PriorityLevelConfiguration',
  'prioritylevelconfigurations',
  false,
);

export const rbacGroup = 'rbac.authorization.k8s.io';
export const roles = resource<t.Role>(rbacGroup, 'Role', 'roles');
export const roleBindings = resource<t.RoleBinding>(rbacGroup, 'RoleBinding', 'rolebindings');
export const clusterRoles = resource<t.ClusterRole>(rbacGroup, 'ClusterRole', 'clusterroles', false);
export const clusterRoleBindings = resource<t.ClusterRoleBinding>(rbacGroup, 'ClusterRoleBinding', 'clusterrolebindings', false);

export const customResourceDefinitions = resource<CustomResourceDefinition>(
  definitionGroup,
  'CustomResourceDefinition',
  'customresourcedefinitions',
  false,
);

/** `apps/v1`, or `v1` for the core group. */
export function apiVersionOf(resource: { group: string; version: string }): string {
  return resource.group ? `${resource.group}/${resource.version}` : resource.version;
}

/** The custom resources of a CRD, in their storage version. */
export function definedResource(definition: CustomResourceDefinition): Resource {
  const { spec } = definition;
  const version = storageVersionOf(definition)?.name ?? '';
  const { kind, plural } = spec.names;
  return { group: spec.group, version, resource: plural, kind, namespaced: spec.scope === 'Namespaced' };
}
