/** The admission plugins of every cluster, in Kubernetes' order. */

import { bindMountAffinity } from './compose/bind-mounts.ts';
import { composeAuthors } from './compose/compose-authors.ts';
import { composePermissionCheck } from './compose/compose-permissions.ts';
import {
  certificateApproval,
  certificateSigning,
  certificateSubjectRestriction,
  clusterTrustBundleAttest,
} from './credentials/certificates.ts';
import { issuedObjects } from './credentials/issued-objects.ts';
import { podCertificates } from './credentials/pod-certificates.ts';
import { serviceAccount } from './credentials/service-account.ts';
import { deviceAdminAccess, deviceClaimStatus } from './devices/device-claims.ts';
import { deviceOwners } from './devices/device-owners.ts';
import { limitRanger } from './namespaces/limit-ranger.ts';
import { namespaceLimits } from './namespaces/namespace-limits.ts';
import { resourceQuota } from './namespaces/resource-quota.ts';
import { defaultIngressClass } from './network/default-ingress-class.ts';
import { dialectWarnings } from './network/dialect-warnings.ts';
import { hostOwners } from './network/host-owners.ts';
import { denyServiceExternalIps, serviceClaimRanks } from './network/service-claims.ts';
import { evacuations } from './nodes/evacuations.ts';
import { nodeRestriction } from './nodes/node-restriction.ts';
import { podSecurity } from './pod-security/index.ts';
import { defaultTolerationSeconds } from './pods/default-toleration-seconds.ts';
import { podPreset } from './pods/pod-preset.ts';
import { podResize } from './pods/pod-resize.ts';
import { podTopologyLabels } from './pods/pod-topology-labels.ts';
import { priority } from './pods/priority.ts';
import { runtimeClass } from './pods/runtime-class.ts';
import { replacedAddOns } from './settings/replaced-add-ons.ts';
import { settingsWarnings } from './settings/settings-warnings.ts';
import { defaultStorageClass } from './storage/default-storage-class.ts';
import { persistentVolumeClaimResize } from './storage/persistent-volume-claim-resize.ts';
import { sharedClaims } from './storage/shared-claims.ts';
import { storageObjectInUseProtection } from './storage/storage-object-in-use-protection.ts';
import type { AdmissionPlugin } from './types.ts';

export { AdmissionChain } from './chain.ts';

/**
 * NamespaceLifecycle is not in the list: creation.ts calls namespace-lifecycle.ts before all plugins. `namespaceLimits` reads its
 * revision before any limit is checked.
 */
const builtIn: readonly AdmissionPlugin[] = [
  nodeRestriction,
  namespaceLimits,
  limitRanger,
  serviceAccount,
  podSecurity,
  priority,
  defaultTolerationSeconds,
  podPreset,
  defaultStorageClass,
  storageObjectInUseProtection,
  persistentVolumeClaimResize,
  runtimeClass,
  certificateApproval,
  certificateSigning,
  certificateSubjectRestriction,
  clusterTrustBundleAttest,
  podCertificates,
  deviceAdminAccess,
  deviceClaimStatus,
  deviceOwners,
  defaultIngressClass,
  denyServiceExternalIps,
  podTopologyLabels,
  podResize,
  composePermissionCheck,
  composeAuthors,
  bindMountAffinity,
  hostOwners,
  evacuations,
  serviceClaimRanks,
  settingsWarnings,
  dialectWarnings,
  sharedClaims,
  replacedAddOns,
  issuedObjects,
];

/** `configured` are the webhook and policy plugins. Quotas come last, since they must see the object as it will be stored. */
export function standardPlugins(configured: readonly AdmissionPlugin[] = []): AdmissionPlugin[] {
  return [...builtIn, ...configured, resourceQuota];
}
