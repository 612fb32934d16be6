/** The parts that make up the API server of a control-plane node. */

import { createApi } from '../api/index.ts';
import { kinds } from '../api/kinds/index.ts';
import type { Api, ApiOptions } from '../api/types.ts';
import { hasWrongClock } from '../cluster/alert-record.ts';
import { activeAlerts } from '../cluster/alerts/index.ts';
import type { BackupRoutes, SnapshotSource } from '../cluster/backup/index.ts';
import type { HistoryReconciler } from '../cluster/history/index.ts';
import type { OpenedCluster } from '../cluster/membership/bootstrap.ts';
import type { HealthTable } from '../cluster/membership/health-table.ts';
import type { OwnMembership } from '../cluster/membership/node.ts';
import type { PartContext } from '../cluster/part.ts';
import { adoptCa, isCaOld, lostSinceMs, renewedCa, serverUrl } from '../cluster/pki/index.ts';
import type { KubeconfigIssuer } from '../cluster/pki/users/issuer.ts';
import type { UserAdministration } from '../cluster/pki/users/users.ts';
import type { SettingsWatcher } from '../cluster/settings/node.ts';
import type { DecisionJournal } from '../cluster/state/decision-journal.ts';
import { diskPressure, voterDisks } from '../cluster/state/index.ts';
import type { StateReplica } from '../cluster/state/state-replica.ts';
import { previousRefusal } from '../cluster/upgrade/index.ts';
import type { DiskSpace } from '../data-dir/disk-space.ts';
import { historySource } from '../history/source.ts';
import { timeoutSignal } from '../lib/time/clock.ts';
import { whatIfCodec, whyCodec } from '../machinery/codecs.ts';
import { nodeNameKey } from '../records/cluster-records.ts';
import { acceptedCas, caMark } from '../records/pki.ts';
import type { AlertReport } from '../rpc/messages/alerts.ts';
import type { ControlPlaneHandlers } from '../rpc/table.ts';
import { StreamConnector } from './agent/agent-connector.ts';
import { openIdOf } from './apply-settings.ts';
import {
  agentUser,
  certificateRenewal,
  ensureKubeconfig,
  frontProxyOf,
  issueServerCertificate,
  servingCertificate,
} from './certificates.ts';
import { ownPathsOf } from './control/own-paths.ts';
import type { AgentHandle, Platform } from './platform.ts';
import type { whyPart } from './why-part.ts';

/** How long a start waits to record a new kubeconfig, which needs a quorum. */
const kubeconfigTimeoutMs = 10_000;

type Node = PartContext & Platform & { opened: OpenedCluster; shared: SettingsWatcher };

export function auditPart({
  config,
  openAudit,
  defer,
  later,
  clock,
  logger,
}: PartContext & Platform & { later: { state: StateReplica } }) {
  const audit = openAudit(config, clock, logger, () => hasWrongClock(later.state.local));
  defer(() => audit?.log.flush());
  return { audit };
}

interface ApiNeeds
  extends ReturnType<typeof auditPart>,
    ReturnType<typeof whyPart>,
    Pick<ApiOptions, 'parts' | 'threadMetrics' | 'crashGuard' | 'auditRecord'> {
  state: StateReplica;
  health: HealthTable;
  disk: DiskSpace;
  membership: OwnMembership;
  journal: DecisionJournal;
  snapshots: SnapshotSource;
  history: HistoryReconciler | undefined;
  stateUsage: ApiOptions['stateUsage'];
  checkAddress: ApiOptions['addressProblem'];
  later: {
    people: UserAdministration;
    routes: ControlPlaneHandlers;
    alerts: () => Promise<AlertReport>;
    backupRoutes?: BackupRoutes;
  };
}

export async function apiPart(node: Node & ApiNeeds) {
  const { config, paths, identity, state, health, disk, shared, audit, history, later, host, clock, logger } = node;
  const { settings, encryption, ca } = node.opened;
  const { local: store } = state;
  const voters = () => voterDisks({ status: state.lastStatus, store, health, ownId: identity.id, ownLow: disk.state.low });
  const frontProxy = await frontProxyOf(ca, node.host);
  const api: Api = createApi({
    kinds,
    store: encryption.store,
    undecrypted: store,
    nodeHealth: health,
    lostSinceMs: (id) => lostSinceMs(ca, id),
    isMember: (nodeName) => store.get(nodeNameKey(nodeName)) !== undefined,
    // Called for each write.
    diskPressure: () => (disk.state.low || health.hasLowDisk ? diskPressure(voters()) : undefined),
    stateUsage: node.stateUsage,
    agents: new StreamConnector({
      ownNodeName: config.nodeName,
      agentSocket: paths.agentSocket,
      streamsSocket: paths.streamsSocket,
      sockets: host.sockets,
      store,
    }),
    serviceCidr: settings.serviceCidr,
    nodePortRange: settings.nodePorts,
    frontProxy,
    addressProblem: node.checkAddress,
    previousRefusal: (spec) => previousRefusal(store, node.openProgram(), spec),
    audit: audit && { ...audit, confidential: () => shared.now.encryption.resources },
    auditRecord: node.auditRecord,
    openId: openIdOf(node.host.files, shared, logger),
    record: node.journal.record,
    explain: async (request) => whyCodec.encode(await node.explain(request)),
    alerts: async () => activeAlerts((await later.alerts()).alerts),
    own: ownPathsOf({
      config,
      joinService: node.membership.joinService,
      snapshots: node.snapshots,
      store: state.cluster,
      clock,
      people: () => later.people,
      backups: () => later.backupRoutes,
      server: () => serverUrl(node, shared.sharedAddress, shared.external),
      whatIf: {
        get: async (user, query, signal) =>
          whatIfCodec.encode(await node.whatIf({ query, client: api.client(user), userName: user.name, signal })),
        post: async (body, signal, { user }) => whatIfCodec.encode(await node.whatIfApplied(body, signal, user)),
      },
      routes: () => later.routes,
    }),
    crashGuard: node.crashGuard,
    parts: node.parts,
    threadMetrics: node.threadMetrics,
    history: history && historySource(history.reader, encryption.clusterKeys),
    clock,
    random: host.random,
    logger: logger.child({ part: 'api' }),
  });
  node.defer(() => api.close());
  return { api, frontProxy };
}

/** Opens the API's port and socket, writes the admin kubeconfig, and renews their certificates. */
export async function servePart(
  node: Node & Awaited<ReturnType<typeof apiPart>> & { agent: AgentHandle; issuer: KubeconfigIssuer },
) {
  const { config, paths, api, agent, opened, shared, issuer, frontProxy, host, clock, logger } = node;
  const { settings, encryption, ca } = opened;
  const externalNames = () => shared.external.api ?? [];
  const sharedNames = () => [...(shared.sharedAddress ? [shared.sharedAddress] : []), ...externalNames()];
  const tls = {
    ca: acceptedCas(ca),
    ...(await servingCertificate({ config, settings, ca, sharedNames, host })),
  };
  // For clients that have connected to a worker. The key stays here.
  const certificateFor = async (names: readonly string[]) => ({
    ca: acceptedCas(ca),
    ...(await issueServerCertificate(ca, [...names, ...externalNames()], node.host)),
  });
  await node.listenApi(api, { host: config.api.address, port: config.api.port, tls, certificateFor });
  agent.renewTls(tls);
  await node.listenApiSocket(api, paths.apiSocket, agentUser(config));
  try {
    await ensureKubeconfig(config, ca, paths, host, issuer, timeoutSignal(clock, kubeconfigTimeoutMs));
  } catch (error) {
    logger.warn({ error }, 'postponed writing the admin kubeconfig: other nodes are not reachable yet');
  }
  const signer = caMark(ca);
  const renewal = certificateRenewal({
    servers: [api, agent],
    frontProxy,
    issuer,
    config,
    sharedNames,
    paths,
    host,
    logger,
    isDue: (last = signer) => isCaOld(ca, clock) || last !== caMark(ca),
    async cluster(signal) {
      adoptCa(ca, await renewedCa({ store: encryption.store, host, logger }, signal));
      return opened;
    },
  });
  shared.onChange(() => renewal.now());
  return { renewal: node.run(renewal) };
}
