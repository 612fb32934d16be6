/** The control socket's calls about this machine. */

import type { Api, Explain } from '../../api/types.ts';
import { alertBook } from '../../cluster/alerts/book.ts';
import { fillingText, fillingUp } from '../../cluster/alerts/filling-up.ts';
import type { BackupKeeper } from '../../cluster/backup/keeper.ts';
import type { SnapshotSource } from '../../cluster/backup/recovery/backup.ts';
import { backupReport } from '../../cluster/backup/report.ts';
import { manifestStatus } from '../../cluster/gitops/report.ts';
import type { JoinService } from '../../cluster/membership/entering/join.ts';
import { rangeProblems } from '../../cluster/membership/start-checks.ts';
import { rotationProgress } from '../../cluster/pki/rotation/progress.ts';
import type { KubeconfigIssuer } from '../../cluster/pki/users/issuer.ts';
import type { FollowedSettings } from '../../cluster/settings/followed-settings.ts';
import type { Encryption } from '../../cluster/state/encryption.ts';
import type { StateReplica } from '../../cluster/state/state-replica.ts';
import { upgradeReport } from '../../cluster/upgrade/orders.ts';
import { sharedAddressStatus } from '../../cluster/vip/status.ts';
import type { NodeConfig } from '../../config/config.ts';
import type { DiskSpace } from '../../data-dir/disk-space.ts';
import { ownNetworks } from '../../host/linux/network.ts';
import type { Clock } from '../../lib/clock.ts';
import type { WatchedPart } from '../../lib/watchdog.ts';
import type { AddressTrouble } from '../../machinery/settings/address-trouble.ts';
import { type AuthorityRecord, memberPrefix, type SettingsRecord } from '../../records/cluster-records.ts';
import { shownAuthorities } from '../../records/pki.ts';
import type { Handlers, ResponseOf } from '../../rpc/table.ts';
import { setAsideKeys } from '../leader/controller-stalls.ts';
import type { AgentHandle } from '../platform.ts';
import { serverUrl, usableVip } from './access-routes.ts';

const tokenTtlMs = 3_600_000;
const keyRotationMs = 10_000;

export interface MachineParts {
  state: StateReplica;
  disk: DiskSpace;
  api: Api;
  parts: () => WatchedPart[];
  issuer: KubeconfigIssuer;
  snapshots: SnapshotSource;
  backups: BackupKeeper;
  agent: AgentHandle;
  explain: Explain<ResponseOf<'POST /why'>>;
  whatIf: Explain<ResponseOf<'POST /what-if'>>;
  shared: FollowedSettings;
  addressTrouble: () => AddressTrouble | undefined;
}

interface MachineContext extends MachineParts {
  joinService: JoinService;
  authority: AuthorityRecord;
  settings: SettingsRecord;
  config: NodeConfig;
  encryption: Encryption;
  clock: Clock;
}

export function machineRoutes(context: MachineContext) {
  const {
    api,
    state,
    disk,
    parts,
    joinService,
    issuer,
    authority,
    settings,
    config,
    snapshots,
    backups,
    encryption,
    agent,
    clock,
    explain,
    whatIf,
    shared,
    addressTrouble,
  } = context;
  const { local } = state;
  return {
    'GET /status': async () => ({
      nodeName: config.nodeName,
      pid: process.pid,
      agentPid: agent.pid,
      apiPort: config.api.port,
      revision: local.revision,
      stateHash: { index: local.applied.index, hash: local.stateHash() },
      disk: { state: disk.state.low ? 'low' : 'ok', ...disk.state },
      ...(state.distrusted === undefined ? {} : { notServing: state.distrusted }),
      overlaps: rangeProblems(settings, config.nodeIp, ownNetworks()),
      sealingKeys: encryption.keys(),
      newKeys: await rotationProgress(encryption.store, api, clock.wallMs()),
      parts: parts(),
      setAside: setAsideKeys(local, clock).map(({ loop, key, untilMs }) => ({ loop, key, untilMs })),
      backups: await backupReport(local, api.client(), clock),
      fillingUp: (await fillingUp(api.client(), clock)).map(fillingText),
      alerts: alertBook(local),
      manifests: manifestStatus(encryption.store.local),
      upgrade: upgradeReport(local),
      sharedAddress: sharedAddressStatus(state, shared, addressTrouble()),
      consensus: await state.status(),
    }),
    'GET /authority': async () => ({ ca: shownAuthorities(authority) }),
    'GET /alerts': async () => alertBook(local),
    'POST /snapshot': ({ encrypted }) => snapshots.open({ mustBeEncrypted: encrypted === true }),
    'POST /backup': () => backups.now(),
    'POST /service-account-keys': async () => {
      await api.rotateServiceAccountKeys(AbortSignal.timeout(keyRotationMs));
      return { rotated: true };
    },
    'POST /sealing-keys': async () => ({ rotated: true, key: await encryption.rotate(AbortSignal.timeout(keyRotationMs)) }),
    'POST /tokens': async ({ ttlMs = tokenTtlMs, machines, forWorkers }) => ({
      token: await joinService.issueToken(ttlMs, machines, forWorkers),
    }),
    'POST /why': (query, signal) => explain({ query: new URLSearchParams(query), client: api.client(), signal }),
    'POST /what-if': (query, signal) => whatIf({ query: new URLSearchParams(query), client: api.client(), signal }),
    'POST /usage': (query, signal) => api.usage(new URLSearchParams(query), signal),
    'POST /kubeconfig': async ({ server: named }, signal) => {
      const vip = addressTrouble() ? undefined : usableVip(shared.sharedAddress);
      const server = named ?? serverUrl(config, vip);
      const kubeconfig = await issuer.administrator(server, 'kubeconfig', signal);
      const isOneOfMany =
        named === undefined && shared.sharedAddress === undefined && local.list(memberPrefix).records.length > 1;
      const unusedVip = named === undefined && vip === undefined ? shared.sharedAddress : undefined;
      return { kubeconfig, unusedVip, ...(isOneOfMany && { only: config.nodeName }) };
    },
  } satisfies Partial<Handlers>;
}
