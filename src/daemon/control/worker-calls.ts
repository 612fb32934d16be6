/** The control socket's calls on a worker. `workerRoot` in src/rpc/table.ts says which it serves, relays or refuses. */

import {
  agentSettings,
  type BackupScheduler,
  backupSettings,
  refuseIfPaused,
  remoteBackupRecords,
} from '../../cluster/backup/index.ts';
import { type GitopsPlatform, scanDirectory } from '../../cluster/gitops/index.ts';
import { hostOverlaps } from '../../cluster/membership/index.ts';
import type { ClusterRelay } from '../../cluster/membership/workers/cluster-relay.ts';
import type { QuorumMonitor } from '../../cluster/quorum/node.ts';
import { workerReport } from '../../cluster/settings/index.ts';
import type { NodeConfig } from '../../config/config.ts';
import type { Host } from '../../host/host.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import { ignoring } from '../../lib/errors.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { WatchedPart } from '../../lib/process/watchdog.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { Member } from '../../peer/peer-protocol.ts';
import type { PeerThread } from '../../peer/peer-thread-handle.ts';
import { holdsState, type SettingsRecord } from '../../records/cluster-records.ts';
import { needsControlPlaneCodec } from '../../rpc/codecs.ts';
import type { SettingsUpdate } from '../../rpc/messages/settings.ts';
import { type CallName, calls, type Handlers, type JsonCall } from '../../rpc/table.ts';
import type { AgentHandle } from '../platform.ts';

/** The status leaves out what the control plane does not report within this time. */
const relayTimeoutMs = 2_000;
const onWorker = (what: 'relay' | 'refuse') =>
  (Object.keys(calls) as CallName[]).filter((name) => calls[name].workerRoot === what);

export interface WorkerRoutesOptions {
  config: NodeConfig;
  host: Host;
  pid: number;
  relay: ClusterRelay;
  peer: PeerThread;
  quorum: QuorumMonitor;
  agent: AgentHandle;
  parts: () => WatchedPart[];
  members: () => Member[];
  /** Undefined until the control plane has responded. */
  settings: () => SettingsRecord | undefined;
  /** The latest ClusterSettings; undefined until the control plane has responded. */
  shared: () => SettingsUpdate | undefined;
  backups: BackupScheduler;
  gitops: GitopsPlatform['gitops'];
}

export function workerRoutes({
  config,
  host,
  pid,
  relay,
  peer,
  quorum,
  agent,
  parts,
  members,
  settings,
  shared,
  gitops,
  backups,
}: WorkerRoutesOptions): Partial<Handlers> {
  const nameOf = (id: string | undefined) => members().find((member) => member.id === id)?.nodeName ?? null;
  const refuse = async () => {
    const able = members().filter(holdsState);
    const fields = needsControlPlaneCodec.encode({ nodes: able.map(({ nodeName }) => nodeName) });
    throw new NodeError('NeedsControlPlane', `${config.nodeName} is a worker node and may not make this request`, { ...fields });
  };
  return {
    ...Object.fromEntries(
      onWorker('relay').map((name) => [
        name,
        (_: unknown, signal: AbortSignal) => relay.call(name as JsonCall, undefined, signal),
      ]),
    ),
    ...Object.fromEntries(onWorker('refuse').map((name) => [name, refuse])),
    'GET /status': async () => {
      const { by, term, leader } = await peer.call('served', null);
      const known = settings();
      const relayedReport = <Name extends 'GET /cluster/backups' | 'GET /alerts' | 'GET /upgrade'>(name: Name) =>
        relay.call(name, undefined, timeoutSignal(host.clock, relayTimeoutMs)).catch(() => undefined);
      const [received, alerts, ordered, manifests] = await Promise.all([
        relayedReport('GET /cluster/backups'),
        relayedReport('GET /alerts'),
        relayedReport('GET /upgrade'),
        // Only for a hint, which a hung directory must not turn into a failure.
        waitAtMost(
          host.clock,
          relayTimeoutMs,
          scanDirectory(gitops.fs, config.manifestsPath).catch(ignoring('MountUnresponsive')),
        ),
      ]);
      const upgrade = ordered?.upgrade;
      const idleManifests = manifests?.files.size ?? 0;
      return {
        noQuorum: await quorum.check(),
        nodeName: config.nodeName,
        pid,
        agentPid: agent.pid,
        apiPort: config.api.port,
        servedBy: nameOf(by),
        overlaps: known ? hostOverlaps(known, config, host.network) : [],
        parts: parts(),
        ...(received ? { backups: received } : {}),
        ...(alerts ? { alerts } : {}),
        ...(upgrade ? { upgrade } : {}),
        ...(idleManifests > 0 ? { idleManifests } : {}),
        consensus: { role: 'client', term, leader: leader ?? null },
      };
    },
    'GET /settings': async () => workerReport(config, shared()),
    'GET /backup-settings': async (_body, signal) => {
      const backupState = await remoteBackupRecords(relay).read(signal);
      refuseIfPaused(backupState);
      const known = workerReport(config, shared()).now;
      const received = known.backup ? known : await relay.call('POST /cluster/backup-settings', undefined, signal);
      const own = received.backup && backupSettings({ backup: received.backup });
      if (!own) return { settings: undefined };

      const { clusterId } = (await relay.facts(signal)).settings;
      return { settings: agentSettings(own, backupState, config.nodeName, clusterId) };
    },
    'GET /authority': async (_body, signal) => ({ ca: (await relay.facts(signal)).ca }),
    'POST /backup': () => (workerReport(config, shared()).now.backup ? backups.now() : refuse()),
  };
}
