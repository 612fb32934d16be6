/** What runs on a node, by role. The witness' list is in witness/role.ts, so that its bundle loads none of this. */

import type { Api } from '../api/types.ts';
import { alertsPart } from '../cluster/alerts/index.ts';
import { auditRecordPart } from '../cluster/audit/index.ts';
import { type BackupRoutes, backupPart, formerNodesPart, snapshotsPart, workerBackupPart } from '../cluster/backup/index.ts';
import { budgetPart } from '../cluster/budget/index.ts';
import { checklistPart } from '../cluster/checklist/index.ts';
import { defaultsFilePart, defaultsPart } from '../cluster/defaults/index.ts';
import { gitopsPart } from '../cluster/gitops/index.ts';
import { closeHistoryPart, historyPart, openHistoryPart } from '../cluster/history/index.ts';
import type { MemberAdministration } from '../cluster/membership/administration.ts';
import type { HealthTable } from '../cluster/membership/health-table.ts';
import {
  announcePart,
  feedPart,
  joinPart,
  membershipCallsPart,
  openClusterPart,
  removalPart,
  votersPart,
  workerPeerPart,
} from '../cluster/membership/index.ts';
import type { Joining } from '../cluster/membership/node.ts';
import { migrationPart } from '../cluster/migration/index.ts';
import { issuerPart, keyRotationPart, pkiCallsPart, workerKeysPart } from '../cluster/pki/index.ts';
import type { UserAdministration } from '../cluster/pki/users/users.ts';
import {
  crashGuardPart,
  loopReportPart,
  type ProblemFinder,
  problemsPart,
  workerLoopReportPart,
} from '../cluster/problems/index.ts';
import { quorumPart } from '../cluster/quorum/index.ts';
import { rebootPart, workerRebootPart } from '../cluster/reboot/index.ts';
import { settingsPart, workerSettingsPart } from '../cluster/settings/index.ts';
import type { StateReplica } from '../cluster/state/state-replica.ts';
import { startUpgradePart, upgradePart, workerUpgradePart } from '../cluster/upgrade/index.ts';
import { vipCheckPart, vipPart } from '../cluster/vip/index.ts';
import type { DiskSpace } from '../data-dir/disk-space.ts';
import type { FailingLoops } from '../lib/async/loop-health.ts';
import { Role } from '../lib/process/role.ts';
import type { AlertReport } from '../rpc/messages/alerts.ts';
import type { ControlPlaneHandlers } from '../rpc/table.ts';
import { apiPart, auditPart, servePart } from './api-parts.ts';
import { applySettingsPart } from './apply-settings.ts';
import { statusCallsPart } from './control/status-calls.ts';
import { leadershipPart } from './leader/leadership.ts';
import { metricsPart } from './metrics-part.ts';
import type { Platform } from './platform.ts';
import {
  agentPart,
  heapPart,
  loadAgentPart,
  loadPeerPart,
  mssClampPart,
  progressPart,
  proxyBypassPart,
} from './process-parts.ts';
import type { RoleContext } from './role.ts';
import { remotePart, rpcPart, workerRpcPart } from './rpc-parts.ts';
import { diskPressurePart, journalPart, replicaPart, stateCheckPart, storePart } from './state-parts.ts';
import { whyPart } from './why-part.ts';
import { agentApiPart, apiProxyPart } from './worker-api.ts';

interface ControlPlaneGiven extends RoleContext, Platform {
  join?: Joining;
  failingLoops: FailingLoops;
  disk: DiskSpace;
  demote(index: number): void;
  restart(between: () => void): Promise<never>;
}

interface ControlPlaneLater extends Partial<ReturnType<typeof leadershipPart>> {
  state: StateReplica;
  api: Api;
  administration: MemberAdministration;
  people: UserAdministration;
  routes: ControlPlaneHandlers;
  problems: ProblemFinder;
  health: HealthTable;
  alerts: () => Promise<AlertReport>;
  backupRoutes?: BackupRoutes;
}

/** A node that holds the log and the state. */
export const controlPlane = new Role<ControlPlaneGiven, ControlPlaneLater>()
  .add(auditPart)
  .add(loadPeerPart)
  .add(defaultsFilePart)
  .add(loadAgentPart)
  .add(mssClampPart)
  .add(storePart)
  .add(remotePart)
  .add(openHistoryPart)
  .add(replicaPart)
  .add(closeHistoryPart)
  .add(joinPart)
  .add(quorumPart)
  .add(diskPressurePart)
  .add(heapPart)
  .add(stateCheckPart)
  .add(historyPart)
  .add(openClusterPart)
  .add(proxyBypassPart)
  .add(crashGuardPart)
  .add(settingsPart)
  .add(defaultsPart)
  .add(budgetPart)
  .add(progressPart)
  .add(metricsPart)
  .add(journalPart)
  .add(auditRecordPart)
  .add(whyPart)
  .add(snapshotsPart)
  .add(vipCheckPart)
  .add(apiPart)
  .add(applySettingsPart)
  .add(issuerPart)
  .add(servePart)
  .add(vipPart)
  .add(migrationPart)
  .add(votersPart)
  .add(problemsPart)
  .add(keyRotationPart)
  .add(gitopsPart)
  .add(upgradePart)
  .add(rebootPart)
  .add(formerNodesPart)
  .add(leadershipPart)
  .add(agentPart)
  .add(backupPart)
  .add(alertsPart)
  .add(checklistPart)
  .add(loopReportPart)
  .add(pkiCallsPart)
  .add(membershipCallsPart)
  .add(statusCallsPart)
  .add(rpcPart)
  .add(startUpgradePart)
  .add(announcePart);

/** A node that holds no log and no state. It takes part in transport and gossip, and runs pods. */
export const worker = new Role<
  RoleContext & Platform & { join?: Joining; failingLoops: FailingLoops; promote(): void },
  Partial<ReturnType<typeof apiProxyPart> & ReturnType<typeof leadershipPart>>
>()
  .add(mssClampPart)
  .add(workerPeerPart)
  .add(quorumPart)
  .add(agentApiPart)
  .add(defaultsFilePart)
  .add(loadAgentPart)
  .add(agentPart)
  .add(progressPart)
  .add(removalPart)
  .add(workerKeysPart)
  .add(workerSettingsPart)
  .add(workerBackupPart)
  .add(remotePart)
  .add(workerUpgradePart)
  .add(workerRebootPart)
  .add(feedPart)
  .add(workerLoopReportPart)
  .add(workerRpcPart)
  .add(apiProxyPart)
  .add(startUpgradePart);
