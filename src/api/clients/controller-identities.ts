/**
 * The identities of Kubernetes' controllers. Admission policies and webhooks exempt them by name, and GitOps tools ignore the
 * fields that their field managers own. Pure.
 */
import { authenticatedGroup } from '../../machinery/access/credentials.ts';
import { systemUser, type User } from '../requests/user.ts';

/** Controller name → the kube-system service account that kube-controller-manager uses for the same work. */
const serviceAccounts: Readonly<Record<string, string>> = {
  'bootstrap-signer': 'bootstrap-signer',
  'certificate-signing-request': 'certificate-controller',
  'clusterrole-aggregation': 'clusterrole-aggregation-controller',
  cronjob: 'cronjob-controller',
  'csi-attacher': 'attachdetach-controller',
  'csi-provisioner': 'persistent-volume-binder',
  'csi-resizer': 'expand-controller',
  daemonset: 'daemon-set-controller',
  deployment: 'deployment-controller',
  'device-taint-eviction': 'device-taint-eviction-controller',
  disruption: 'disruption-controller',
  endpoints: 'endpoint-controller',
  endpointslice: 'endpointslice-controller',
  'endpointslice-mirroring': 'endpointslicemirroring-controller',
  'ephemeral-volume': 'ephemeral-volume-controller',
  'garbage-collector': 'generic-garbage-collector',
  'horizontal-pod-autoscaler': 'horizontal-pod-autoscaler',
  job: 'job-controller',
  'job-orphans': 'job-controller',
  namespace: 'namespace-controller',
  'node-ipam': 'node-controller',
  'node-lifecycle': 'node-controller',
  'persistent-volume-binder': 'persistent-volume-binder',
  'pod-gc': 'pod-garbage-collector',
  'podcertificaterequest-cleaner': 'podcertificaterequestcleaner',
  'pv-protection': 'pv-protection-controller',
  'pvc-protection': 'pvc-protection-controller',
  replicaset: 'replicaset-controller',
  replicationcontroller: 'replication-controller',
  'resource-claim-templates': 'resource-claim-controller',
  'resource-claims': 'resource-claim-controller',
  'resource-quota': 'resourcequota-controller',
  'root-ca-publisher': 'root-ca-cert-publisher',
  'service-cidrs': 'service-cidrs-controller',
  'service-load-balancer': 'service-controller',
  serviceaccount: 'service-account-controller',
  'stale-disruption': 'disruption-controller',
  statefulset: 'statefulset-controller',
  'storage-version-migrator': 'storage-version-migrator-controller',
  'taint-eviction': 'node-controller',
  'token-cleaner': 'token-cleaner',
  'ttl-after-finished': 'ttl-after-finished-controller',
  'vac-protection': 'volumeattributesclass-protection-controller',
  'validatingadmissionpolicy-status': 'validatingadmissionpolicy-status-controller',
};

export interface ControllerIdentity {
  user: User;
  fieldManager: string;
}

/** Includes the system user's groups, which stored policies may exempt. */
function identity(name: string, groups: readonly string[], fieldManager: string): ControllerIdentity {
  const inAdmission = { name, groups: [...new Set([...groups, authenticatedGroup, ...systemUser.groups])] };
  return { user: { ...systemUser, inAdmission }, fieldManager };
}

const accountGroups = ['system:serviceaccounts', 'system:serviceaccounts:kube-system'];

/** Keyed by controller name. Controllers that Kubernetes lacks or runs in its API server act as the system user. */
export const controllerIdentities: ReadonlyMap<string, ControllerIdentity> = new Map([
  ['scheduler', identity('system:kube-scheduler', [], 'kube-scheduler')],
  ['serviceaccount-token', identity('system:kube-controller-manager', [], 'kube-controller-manager')],
  ...Object.entries(serviceAccounts).map(([controller, account]): [string, ControllerIdentity] => [
    controller,
    identity(`system:serviceaccount:kube-system:${account}`, accountGroups, 'kube-controller-manager'),
  ]),
]);
