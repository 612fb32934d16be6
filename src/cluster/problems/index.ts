/** The one list of the cluster's problems. `why cluster`, alerts, `status`, `doctor` and the dashboard are views of it. */

import type { Api, Explain } from '../../api/types.ts';
import type { FailingLoops } from '../../lib/async/loop-health.ts';
import { lastingFailures, type RecentFailure } from '../../machinery/diagnosis/failing-loops.ts';
import type { ProblemList } from '../../machinery/diagnosis/problems.ts';
import type { AlertRecord, LoopFailureReport } from '../../rpc/messages/alerts.ts';
import type { Handlers, RpcClient } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { backupReport } from '../backup/index.ts';
import { manifestStatus } from '../gitops/index.ts';
import type { MemberAdministration } from '../membership/administration.ts';
import type { HealthTable } from '../membership/health-table.ts';
import type { PartContext } from '../part.ts';
import type { QuorumMonitor } from '../quorum/node.ts';
import type { SettingsWatcher } from '../settings/node.ts';
import { upgradeReport } from '../upgrade/index.ts';
import { detectors } from './detector-list.ts';
import type { NodeState } from './facts.ts';
import { ProblemFinder } from './finder.ts';
import { failingLoopsIn, storeFailingLoops } from './loop-record.ts';
import { loopReporter } from './loop-reporter.ts';
import { quarantinedKeys } from './quarantine-record.ts';

export { storedOrder } from './detectors/certificates.ts';
export { fillingText, fillingUp } from './detectors/disks.ts';
export { isNewlyCutOff, nodePrefix } from './detectors/pod-network.ts';
export { nodeProblems } from './detectors/slow-network.ts';
export { quarantinedKeys, quarantineMs, quarantineRecords } from './quarantine-record.ts';
export { type Crashes, crashGuardPart, type SkippedInput } from './skipped-inputs.ts';
export type { ProblemFinder };
export { failingLoopsIn };

interface Needs extends PartContext {
  encryption: { store: ClusterStore };
  local: NodeState['local'];
  api: Api;
  administration: MemberAdministration;
  health: HealthTable;
  explain: Explain;
  historyReaches: NodeState['historyReaches'];
  leaderVip: NodeState['leaderVip'];
  storedAlerts: () => AlertRecord;
  shared: SettingsWatcher;
  stateUsage: NodeState['stateUsage'];
  crashGuard: NodeState['crashGuard'];
}

export function problemsPart(node: Needs) {
  const { encryption, api, administration, health, explain, shared, clock } = node;
  const store = encryption.store.local;
  const state: NodeState = {
    store,
    local: node.local,
    api,
    members: () => administration.list(),
    health,
    manifests: () => manifestStatus(store),
    backups: () => backupReport(store, api.client(), clock),
    historyReaches: node.historyReaches,
    leaderVip: node.leaderVip,
    upgrade: () => upgradeReport(store),
    quarantinedKeys: () => quarantinedKeys(store, clock),
    failingLoops: () => failingLoopsIn(store, health),
    alerts: node.storedAlerts,
    stateUsage: node.stateUsage,
    crashGuard: node.crashGuard,
    shared,
    clock,
  };

  const handlers: Handlers<'GET /problems' | 'POST /cluster/failing-loops'> = {
    'GET /problems': (_, signal) => problemsForNodes(explain, api, signal),
    'POST /cluster/failing-loops': (report, signal) => storeFailingLoops(encryption.store, report, signal),
  };
  return { problems: new ProblemFinder(state, detectors), handlers };
}

interface ReporterNeeds extends PartContext {
  failingLoops: FailingLoops;
  agent: { failures?: readonly RecentFailure[] | undefined };
  peer: { failures: readonly RecentFailure[] };
  quorum: QuorumMonitor;
}

export function loopReportPart(
  node: ReporterNeeds & Pick<Needs, 'encryption'> & { controllerFailures: () => readonly RecentFailure[] },
): void {
  reportLoops(node, (report, signal) => storeFailingLoops(node.encryption.store, report, signal), node.controllerFailures);
}

export function workerLoopReportPart(node: ReporterNeeds & { remote: () => RpcClient }): void {
  reportLoops(node, (report, signal) => node.remote().call('POST /cluster/failing-loops', report, signal));
}

function reportLoops(
  { identity, failingLoops, agent, peer, quorum, host, logger, run }: ReporterNeeds,
  send: (report: LoopFailureReport, signal: AbortSignal) => Promise<unknown>,
  controllerFailures = (): readonly RecentFailure[] => [],
): void {
  const { nodeName, incarnation } = identity;
  run(
    loopReporter({
      failures: () => [...(agent.failures ?? []), ...peer.failures, ...lastingFailures(failingLoops), ...controllerFailures()],
      hasQuorum: () => !quorum.loss,
      send: (failures, signal) => send({ nodeName, incarnation, failures }, signal),
      clock: host.alignedClock,
      logger,
    }),
  );
}

/** With all permissions. */
export async function listProblems(explain: Explain, api: Pick<Api, 'client'>, signal: AbortSignal): Promise<ProblemList> {
  const query = new URLSearchParams({ of: 'problems' });
  return (await explain({ query, client: api.client(), signal })) as ProblemList;
}

/** Workers may request it too, so this has no more than an alert: no evidence. */
export async function problemsForNodes(explain: Explain, api: Pick<Api, 'client'>, signal: AbortSignal): Promise<ProblemList> {
  const { items, more, unknown } = await listProblems(explain, api, signal);
  return { items: items.map(({ evidence: _, ...problem }) => problem), more, unknown };
}
