/** The admission plugins of every cluster, in Kubernetes' order. */

import { bindMountAffinity } from './bind-mounts.ts';
import {
  certificateApproval,
  certificateSigning,
  certificateSubjectRestriction,
  clusterTrustBundleAttest,
} from './certificates.ts';
import { composeAuthors } from './compose-authors.ts';
import { composePermissionCheck } from './compose-permissions.ts';
import { defaultIngressClass } from './default-ingress-class.ts';
import { defaultStorageClass } from './default-storage-class.ts';
import { defaultTolerationSeconds } from './default-toleration-seconds.ts';
import { deviceAdminAccess, deviceClaimStatus } from './device-claims.ts';
import { deviceOwners } from './device-owners.ts';
import { dialectWarnings } from './dialect-warnings.ts';
import { hostOwners } from './host-owners.ts';
import { issuedObjects } from './issued-objects.ts';
import { limitRanger } from './limit-ranger.ts';
import { namespaceLimits } from './namespace-limits.ts';
import { nodeRestriction } from './node-restriction.ts';
import { persistentVolumeClaimResize } from './persistent-volume-claim-resize.ts';
import { podCertificates } from './pod-certificates.ts';
import { podPreset } from './pod-preset.ts';
import { podResize } from './pod-resize.ts';
import { podSecurity } from './pod-security/index.ts';
import { podTopologyLabels } from './pod-topology-labels.ts';
import { priority } from './priority.ts';
import { replacedAddOns } from './replaced-add-ons.ts';
import { resourceQuota } from './resource-quota.ts';
import { runtimeClass } from './runtime-class.ts';
import { serviceAccount } from './service-account.ts';
import { denyServiceExternalIps, serviceClaimRanks } from './service-claims.ts';
import { settingsWarnings } from './settings-warnings.ts';
import { sharedClaims } from './shared-claims.ts';
import { storageObjectInUseProtection } from './storage-object-in-use-protection.ts';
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
