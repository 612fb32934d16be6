/**
 * Starts all controllers, which run on the leader. They access the cluster only through the Client, and share one informer per
 * resource.
 */

import type { BuiltIn } from '../machinery/settings/built-ins.ts';
import { acmeController } from './acme/index.ts';
import { admissionPolicyStatusController } from './admission-policy-status/index.ts';
import { bindMountsController } from './bind-mounts/index.ts';
import { bootstrapSigner } from './bootstrap-signer/index.ts';
import { defaultIngressClassController, defaultStorageClassController } from './built-ins/default-classes.ts';
import { replacedAddOnsController } from './built-ins/replaced-add-ons.ts';
import { certificateSigningRequestController } from './certificate-signing-request/index.ts';
import { podCertificateRequestCleaner } from './certificate-signing-request/pod-requests.ts';
import { clusterRoleAggregationController } from './clusterrole-aggregation/index.ts';
import { composeGateController } from './compose-gate/index.ts';
import { composeRollbackController } from './compose-rollback/index.ts';
import { type Controller, ControllerContext, type StartControllersOptions } from './context.ts';
import { cronJobController } from './cronjob/index.ts';
import { csiControllers } from './csi/index.ts';
import { customResourceDefinitionController } from './custom-resource-definition/index.ts';
import { daemonSetController } from './daemonset/index.ts';
import { decisionRecordsController } from './decision-records/index.ts';
import { deploymentController } from './deployment/index.ts';
import { deviceTaintEvictionController } from './device-taint-eviction/index.ts';
import { disruptionController } from './disruption/index.ts';
import { staleDisruptionController } from './disruption/stale-conditions.ts';
import { endpointsController } from './endpoints/index.ts';
import { endpointSliceController } from './endpointslice/index.ts';
import { endpointSliceMirroringController } from './endpointslice-mirroring/index.ts';
import { ephemeralVolumeController } from './ephemeral-volume/index.ts';
import { fencingController } from './fencing/index.ts';
import { flowControlController } from './flow-control/index.ts';
import { followImageController } from './follow-image/index.ts';
import { garbageCollector } from './garbage-collector/index.ts';
import { gatewayController } from './gateway/index.ts';
import { horizontalPodAutoscalerController } from './horizontal-pod-autoscaler/index.ts';
import { ignoredOptionsController } from './ignored-options/index.ts';
import { ingressController } from './ingress/index.ts';
import { jobExpiryController } from './job/expiry.ts';
import { jobController } from './job/index.ts';
import { jobOrphansController } from './job/orphans.ts';
import { kubernetesServiceController } from './kubernetes-service/index.ts';
import { namespaceController } from './namespace/index.ts';
import { networkChecksController } from './network-checks/index.ts';
import { nodeIpamController } from './node-ipam/index.ts';
import { nodeLifecycleController } from './node-lifecycle/index.ts';
import { persistentVolumeController } from './persistent-volume/index.ts';
import { podGcController } from './pod-gc/index.ts';
import { replicaSetController, replicationControllerController } from './replicaset/index.ts';
import { claimReleaseController, podClaimsController } from './resource-claim/index.ts';
import { resourceQuotaController } from './resource-quota/index.ts';
import { restartOnChangeController } from './restart-on-change/index.ts';
import { rootCaPublisher } from './root-ca-publisher/index.ts';
import { trustBundlePublisher } from './root-ca-publisher/trust-bundle.ts';
import { serviceAddressesController } from './service-addresses/index.ts';
import { serviceCidrController } from './service-addresses/service-cidrs.ts';
import { serviceLoadBalancerController } from './service-load-balancer/index.ts';
import { serviceAccountController } from './serviceaccount/index.ts';
import { serviceAccountTokenController } from './serviceaccount-token/index.ts';
import { standbyImagesController } from './standby-images/index.ts';
import { startAfterController } from './start-after/index.ts';
import { statefulSetController } from './statefulset/index.ts';
import {
  attributesClassProtectionController,
  claimProtectionController,
  volumeProtectionController,
} from './storage-protection/index.ts';
import { storageVersionMigrationController } from './storage-version-migration/index.ts';
import { tagDigestsController } from './tag-digests/index.ts';
import { taintEvictionController } from './taint-eviction/index.ts';
import { tokenCleaner } from './token-cleaner/index.ts';
import { volumeMoveController } from './volume-move/index.ts';
import { guardPodsController } from './volume-replicas/guard-pods.ts';
import { volumeReplicasController } from './volume-replicas/index.ts';

export type { CertificateSigner, ControllerOptions, ExtensionServers } from './context.ts';

function unlessDisabled(builtIn: BuiltIn, make: (context: ControllerContext) => Controller) {
  return (context: ControllerContext) => (context.isDisabled(builtIn) ? undefined : make(context));
}

const all = [
  nodeLifecycleController,
  nodeIpamController,
  taintEvictionController,
  deviceTaintEvictionController,
  replicaSetController,
  replicationControllerController,
  deploymentController,
  statefulSetController,
  daemonSetController,
  jobController,
  jobOrphansController,
  jobExpiryController,
  cronJobController,
  unlessDisabled('restart-on-change', restartOnChangeController),
  followImageController,
  ignoredOptionsController,
  replacedAddOnsController,
  defaultIngressClassController,
  defaultStorageClassController,
  tagDigestsController,
  standbyImagesController,
  startAfterController,
  composeRollbackController,
  composeGateController,
  bindMountsController,
  unlessDisabled('acme', acmeController),
  gatewayController,
  horizontalPodAutoscalerController,
  disruptionController,
  staleDisruptionController,
  endpointsController,
  endpointSliceController,
  endpointSliceMirroringController,
  kubernetesServiceController,
  serviceAddressesController,
  serviceCidrController,
  serviceLoadBalancerController,
  networkChecksController,
  ingressController,
  namespaceController,
  serviceAccountController,
  serviceAccountTokenController,
  tokenCleaner,
  bootstrapSigner,
  certificateSigningRequestController,
  podCertificateRequestCleaner,
  rootCaPublisher,
  trustBundlePublisher,
  clusterRoleAggregationController,
  customResourceDefinitionController,
  storageVersionMigrationController,
  admissionPolicyStatusController,
  flowControlController,
  garbageCollector,
  podGcController,
  fencingController,
  resourceQuotaController,
  persistentVolumeController,
  ephemeralVolumeController,
  podClaimsController,
  claimReleaseController,
  volumeReplicasController,
  guardPodsController,
  volumeMoveController,
  claimProtectionController,
  volumeProtectionController,
  attributesClassProtectionController,
  decisionRecordsController,
];

/**
 * Runs all controllers until the signal is aborted, because leadership is lost. Resolves when their last writes have ended. Rejects only
 * for a bug, after all have stopped.
 */
export async function startControllers(given: StartControllersOptions, signal: AbortSignal): Promise<void> {
  const stop = new AbortController();
  const both = AbortSignal.any([signal, stop.signal]);
  const context = new ControllerContext(given, both);
  given.onEventFlusher?.(() => context.flushEvents());
  const controllers = [...all.flatMap((make) => make(context) ?? []), ...csiControllers(context)];
  const { synced, ended } = context.startInformers(both);
  const started = synced.then(() =>
    given.logger.info({ controllers: controllers.map(({ name }) => name) }, 'controllers started'),
  );
  const runs = controllers.map(async (controller) => {
    await (controller.startsAfter?.synced(both) ?? started);
    await controller.run(both);
  });

  try {
    await Promise.all(runs);
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    stop.abort(new Error('controllers stopped'));
    await Promise.allSettled(runs);
    await ended;
    await context.flushEvents();
    given.logger.info({}, 'controllers stopped');
  }
}
