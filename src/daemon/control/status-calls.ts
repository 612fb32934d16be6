/** The RPCs that report on a control-plane node and explain its cluster. */

import type { Api, Explain } from '../../api/types.ts';
import { backupReport } from '../../cluster/backup/index.ts';
import { failedHelmCharts, manifestStatus } from '../../cluster/gitops/index.ts';
import type { HistoryReconciler } from '../../cluster/history/index.ts';
import type { OpenedCluster } from '../../cluster/membership/bootstrap.ts';
import { hostOverlaps } from '../../cluster/membership/index.ts';
import type { PartContext } from '../../cluster/part.ts';
import { rotationProgress } from '../../cluster/pki/index.ts';
import { fillingText, fillingUp, quarantinedKeys } from '../../cluster/problems/index.ts';
import type { QuorumMonitor } from '../../cluster/quorum/node.ts';
import type { SettingsWatcher } from '../../cluster/settings/node.ts';
import type { StateReplica } from '../../cluster/state/state-replica.ts';
import { upgradeReport } from '../../cluster/upgrade/index.ts';
import { vipStatus } from '../../cluster/vip/index.ts';
import type { DiskSpace } from '../../data-dir/disk-space.ts';
import type { WatchedPart } from '../../lib/process/watchdog.ts';
import type { AddressProblem } from '../../machinery/settings/address-problem.ts';
import type { Handlers, ResponseOf } from '../../rpc/table.ts';
import type { AgentHandle } from '../platform.ts';

interface Needs {
  pid: number;
  opened: OpenedCluster;
  state: StateReplica;
  quorum: QuorumMonitor;
  alerts: () => Promise<ResponseOf<'GET /alerts'>>;
  disk: DiskSpace;
  history: Pick<HistoryReconciler, 'reach'> | undefined;
  api: Api;
  parts: () => WatchedPart[];
  agent: AgentHandle;
  explain: Explain<ResponseOf<'POST /why'>>;
  whatIf: Explain<ResponseOf<'POST /what-if'>>;
  shared: SettingsWatcher;
  addressProblem: () => AddressProblem | undefined;
}

export function statusCallsPart(node: PartContext & Needs) {
  const { config, api, state, disk, agent, shared, explain, whatIf, host, clock } = node;
  const { settings, encryption } = node.opened;
  const { local } = state;
  const rootClient = (path: string) => api.client(api.recorder?.userOfRoot(config.nodeName, path));
  const handlers = {
    'GET /status': async () => ({
      noQuorum: await node.quorum.check(),
      nodeName: config.nodeName,
      pid: node.pid,
      agentPid: agent.pid,
      apiPort: config.api.port,
      revision: local.revision,
      stateHash: { index: local.applied.index, hash: local.stateHash() },
      disk: { state: disk.state.low ? 'low' : 'ok', ...disk.state },
      ...(state.distrusted === undefined ? {} : { notServing: state.distrusted }),
      overlaps: hostOverlaps(settings, config, host.network),
      sealingKeys: encryption.keys(),
      newKeys: await rotationProgress(encryption.store, api, clock.wallMs()),
      parts: node.parts(),
      setAside: quarantinedKeys(local, clock).map(({ loop, key, untilMs }) => ({ loop, key, untilMs })),
      history: node.history?.reach,
      backups: await backupReport(local, api.client(), clock),
      fillingUp: (await fillingUp(api.client(), clock)).map(fillingText),
      alerts: await node.alerts(),
      manifests: manifestStatus(encryption.store.local),
      failedHelmCharts: failedHelmCharts(encryption.store.local),
      upgrade: upgradeReport(local),
      sharedAddress: vipStatus(state, shared, node.addressProblem()),
      consensus: await state.status(),
    }),
    'POST /why': (query, signal) => explain({ query: new URLSearchParams(query), client: rootClient('/why'), signal }),
    'POST /what-if': (query, signal) => whatIf({ query: new URLSearchParams(query), client: rootClient('/what-if'), signal }),
    'POST /usage': (query, signal) => api.usage(new URLSearchParams(query), signal),
  } satisfies Partial<Handlers>;
  return { handlers };
}
