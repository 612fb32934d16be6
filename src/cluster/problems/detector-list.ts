/** All detectors. Each needs a case in test/unit/cluster/problems/cases.ts. */

import type { Detector } from './detector.ts';
import { addressDetector } from './detectors/addresses.ts';
import { autoscalerDetector } from './detectors/autoscalers.ts';
import { backupDetector } from './detectors/backups.ts';
import { accessDetector, certificateDetector } from './detectors/certificates.ts';
import { clockDetector } from './detectors/clocks.ts';
import { cloneDetector } from './detectors/clones.ts';
import { controllerDetector } from './detectors/controllers.ts';
import { diskDetector } from './detectors/disks.ts';
import { helmChartDetector, manifestDetector, pruningDetector } from './detectors/gitops.ts';
import { historyDetector } from './detectors/history.ts';
import { mountDetector, volumeIoDetector } from './detectors/io-faults.ts';
import { jobDetector } from './detectors/jobs.ts';
import { loopDetector } from './detectors/loops.ts';
import { nodeDetector, quorumDetector } from './detectors/nodes.ts';
import { podNetworkDetector } from './detectors/pod-network.ts';
import { podLimitDetector, requestDetector } from './detectors/ready-but-failing.ts';
import { rebootDetector } from './detectors/reboots.ts';
import { routeDetector, serviceDetector } from './detectors/routes.ts';
import { skippedInputDetector } from './detectors/skipped-inputs.ts';
import { diskLatencyDetector, networkDetector } from './detectors/slow-network.ts';
import { stateBudgetDetector } from './detectors/state-budget.ts';
import { unreachableAddressDetector } from './detectors/unreachable-addresses.ts';
import { defaultsDetector, settingsDetector, upgradeDetector } from './detectors/upgrades.ts';
import { vipDetector } from './detectors/vip.ts';
import { claimDetector, replicaDetector } from './detectors/volumes.ts';
import { podDetector, stoppingPodDetector, workloadDetector } from './detectors/workloads.ts';

/** Problems of one severity are shown in this order: nodes first, since they often cause the others. */
export const detectors: readonly Detector[] = [
  nodeDetector,
  quorumDetector,
  vipDetector,
  podNetworkDetector,
  skippedInputDetector,
  loopDetector,
  cloneDetector,
  networkDetector,
  diskLatencyDetector,
  clockDetector,
  diskDetector,
  stateBudgetDetector,
  replicaDetector,
  claimDetector,
  volumeIoDetector,
  mountDetector,
  manifestDetector,
  pruningDetector,
  helmChartDetector,
  workloadDetector,
  podDetector,
  stoppingPodDetector,
  podLimitDetector,
  jobDetector,
  autoscalerDetector,
  certificateDetector,
  accessDetector,
  addressDetector,
  unreachableAddressDetector,
  routeDetector,
  serviceDetector,
  requestDetector,
  backupDetector,
  historyDetector,
  controllerDetector,
  upgradeDetector,
  rebootDetector,
  defaultsDetector,
  settingsDetector,
];
