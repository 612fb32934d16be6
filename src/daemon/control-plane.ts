/**
 * The daemon of a control-plane member: a machine that holds the log and the state. Its parts start from top to bottom. Each
 * knows only those above it, and they are closed in reverse.
 */

import { alertBook } from '../cluster/alerts/book.ts';
import { alertKeeper } from '../cluster/alerts/daemon-part.ts';
import { machineTroubles } from '../cluster/alerts/slow-network.ts';
import { memberBackups } from '../cluster/backup/daemon-part.ts';
import { SnapshotSource } from '../cluster/backup/recovery/backup.ts';
import type { DaemonContext } from '../cluster/context.ts';
import { manifestsParts } from '../cluster/gitops/daemon-part.ts';
import { manifestStatus } from '../cluster/gitops/report.ts';
import { openPast } from '../cluster/history/open.ts';
import { pastSource } from '../cluster/history/source.ts';
import { clientsLeft, leaveService, returnToService } from '../cluster/membership/api-service.ts';
import { adoptAuthority, isAuthorityOld, youngAuthority } from '../cluster/membership/authority.ts';
import { announceAway, awayOf, leaveOpenly } from '../cluster/membership/away.ts';
import { openCluster, refreshMember } from '../cluster/membership/entering/founding.ts';
import { noteDamage } from '../cluster/membership/entering/log-damage.ts';
import { type Joining, OwnMembership } from '../cluster/membership/entering/own-membership.ts';
import { finishReplacement, openState } from '../cluster/membership/entering/replacement.ts';
import { HealthTable } from '../cluster/membership/health-table.ts';
import { depart } from '../cluster/membership/leaving/departure.ts';
import { MemberAdministration } from '../cluster/membership/voting/administration.ts';
import { workerCalls } from '../cluster/membership/workers/worker-calls.ts';
import { certificateSigner } from '../cluster/pki/certificate-requests.ts';
import { ClusterKeyKeeper } from '../cluster/pki/rotation/cluster-key-keeper.ts';
import { PresentKeys } from '../cluster/pki/rotation/present-keys.ts';
import { KubeconfigIssuer } from '../cluster/pki/users/issuer.ts';
import { People } from '../cluster/pki/users/people.ts';
import { FollowedSettings } from '../cluster/settings/followed-settings.ts';
import { notePlace } from '../cluster/settings/place-note.ts';
import { keepSettings } from '../cluster/settings/take-over.ts';
import { DecisionJournal } from '../cluster/state/decision-journal.ts';
import { watchDiskSpace } from '../cluster/state/disk-pressure.ts';
import { showParts } from '../cluster/state/metrics.ts';
import { StateReplica } from '../cluster/state/state-replica.ts';
import { memberUpgrade } from '../cluster/upgrade/daemon-part.ts';
import { troubleOf } from '../cluster/vip/check.ts';
import { shareAddress } from '../cluster/vip/daemon-part.ts';
import { Wire } from '../cluster/vip/wire.ts';
import { openAudit } from '../config/audit.ts';
import { type NodeConfig, pathsOf } from '../config/config.ts';
import type { DiskSpace } from '../data-dir/disk-space.ts';
import { openIdentity } from '../data-dir/identity.ts';
import { linuxHost } from '../host/linux/index.ts';
import { daemonClock } from '../lib/aligned-clock.ts';
import { systemClock } from '../lib/clock.ts';
import { knock } from '../lib/knock.ts';
import { createLogger } from '../lib/logger.ts';
import { NodeError } from '../lib/node-error.ts';
import { RepeatingTask } from '../lib/repeating-task.ts';
import { heapGrowthKeeper } from '../lib/v8-options.ts';
import { type LoadingThread, loadPeerThread } from '../peer/linux/loading-thread.ts';
import { commonPeerOptions } from '../peer/peer-options.ts';
import { authorityMark } from '../records/pki.ts';
import { membersIn } from '../records/recorded-members.ts';
import { ControlServer } from '../rpc/control-server.ts';
import { explainer } from '../why/index.ts';
import { agentOptions } from './agent/agent-options.ts';
import { AgentProcess } from './agent/agent-process.ts';
import { applySettings, openIdOf } from './apply-settings.ts';
import { serverUrl } from './control/access-routes.ts';
import { controlRoutes } from './control/control-routes.ts';
import { MemberDoor } from './control/member-door.ts';
import { ownPathsOf } from './control/orders.ts';
import { outlook } from './failure-impact.ts';
import { listed } from './leader/control-loops-handle.ts';
import { Leadership } from './leader/leadership.ts';
import { certificateRenewal, createMemberApi, frontProxyOf, openApi } from './serving.ts';
import { WatchedParts } from './watched-parts.ts';

const farewellMs = 2_000;
const heapLookMs = 3_000;
/** A certificate is not handed out without a record; the control loop tries again. */
const recordMsMax = 10_000;

export interface DaemonOptions {
  config: NodeConfig;
  join?: Joining;
  /** Founds a cluster whatever speaks for an older one. */
  newCluster?: boolean;
  /** Gives a peer thread that has not begun, another one at each call. Left out: each is started when it is needed. */
  peerThread?: () => LoadingThread;
  /** Called when something failed that only a restart can fix. */
  onFatal(message: string): void;
  /** Called when the cluster has removed this machine. Everything is stopped; the process should end. */
  onRemoved(message: string): void;
  /** Called when another version of the program is in its place: the daemon should stop, and the process end as after a failure. */
  onReplaced(): void;
}

export interface ControlPlaneOptions extends DaemonOptions {
  disk: DiskSpace;
  /** Aborted when the machine stops, which may be while this start still waits for other machines. */
  ending: AbortSignal;
  /** Called when this machine should no longer hold the log (see Forgotten). The daemon runs on until it is stopped. */
  onDismissed(index: number): void;
}

export interface Daemon {
  /** Ends the pods before the machine is switched off. Resolves when no pod runs any more, or when their time is over. The daemon runs on. */
  endPods(): Promise<void>;
  /** The other machines are not told if `openly` is false: the caller has already done that. */
  stop(openly?: boolean): Promise<void>;
}

/**
 * The lock must be taken. Resolves when the API answers and the agent has started. Closes everything again when it fails: with
 * NodeError 'BecomesWorker' when this machine should not hold the log.
 */
export async function startControlPlane(options: ControlPlaneOptions): Promise<Daemon> {
  const { config, join, disk, peerThread = loadPeerThread, onFatal, onRemoved, onReplaced, onDismissed } = options;
  const clock = systemClock;
  const aligned = daemonClock(process.pid);
  const logger = createLogger('node', config.log.level).child({ node: config.nodeName });
  const paths = pathsOf(config.dataDir);
  const audit = openAudit(config, clock, logger);
  const started = new AsyncDisposableStack();
  const stopping = new AbortController();
  const signal = AbortSignal.any([stopping.signal, options.ending]);
  let departure: Promise<void> | undefined;
  try {
    const identity = await openIdentity(config.dataDir, paths, config.nodeName);
    const context: DaemonContext = { config, paths, identity, host: linuxHost(), clock, logger };
    // It loads while this thread reads the state.
    const thread = peerThread();
    started.defer(async () => void (await thread.worker.terminate()));
    const agent = new AgentProcess({ agent: agentOptions(config, paths), clock: aligned, logger });
    started.defer(() => agent.stop());
    // Its program loads while this thread starts. A machine that is not admitted needs none.
    if (!join || identity.member) agent.prepare();

    const local = await openState(paths, config.dataDir, { onFailure: (error) => onFatal(error.message) }, clock, logger);
    const health = new HealthTable((nodeName, heard) => awayOf(local, nodeName, clock, heard));
    const away = awayOf(local, config.nodeName, clock);
    const past = await openPast(context, {
      store: local,
      disk,
      isTrusted: () => state.distrusted === undefined,
      status: () => state.lastStatus,
      clock,
    });
    const common = commonPeerOptions(config, identity, paths, away?.untilMs);
    const peerOptions = { ...common, raftDir: paths.raft, forgotten: identity.forgotten };
    const state = new StateReplica({
      local,
      peer: { ...peerOptions, durable: local.durable() },
      thread,
      onHealth: (views) => health.update(views),
      async onFatal(message, code) {
        try {
          if (code === 'LogSetBack') await noteDamage(paths, identity, message, clock);
        } finally {
          onFatal(message);
        }
      },
      clock,
      logger,
    });
    started.defer(() => state.close());
    const { peer, cluster } = state;
    started.defer(() => past?.close());

    const membership = new OwnMembership({
      ...context,
      state,
      onRemoved: async () => {
        // The daemon stops already. Its next start finds out again.
        if (signal.aborted) return;
        stopping.abort(new NodeError('Removed', 'this node was removed from the cluster'));
        departure = depart({ ...context, stop: () => started.disposeAsync() }).then(onRemoved);
        await departure;
      },
      onDismissed: (index) => {
        stopping.abort(new NodeError('BecomesWorker', 'this node is being demoted to a worker node'));
        onDismissed(index);
      },
    });
    started.defer(() => membership.close());
    const self = await membership.ownRecord();
    if ((await membership.enter(self, join)) === 'replaced') {
      await started.disposeAsync();
      finishReplacement(config.dataDir, paths, identity, logger);
      return await startControlPlane(options);
    }
    const diskWatch = watchDiskSpace(disk, { peer, clock: aligned, logger });
    started.defer(() => diskWatch.stop());
    diskWatch.start();
    const onError = (error: unknown) => logger.warn({ error }, 'failed to limit heap growth');
    const heapGrowth = new RepeatingTask({ clock: aligned, intervalMs: heapLookMs, run: heapGrowthKeeper(), onError });
    started.defer(() => heapGrowth.stop());
    heapGrowth.start();
    await state.check();
    past?.start();

    const opened = await openCluster(context, { state, membership, self, signal });
    const { settings, encryption, authority } = opened;
    started.defer(() => encryption.close());
    const shared = new FollowedSettings({
      file: config,
      store: encryption.store.local,
      notePlace: (note) => notePlace(config, note, logger),
      logger: logger.child({ part: 'settings' }),
    });
    started.defer(() => shared.close());

    const watched = new WatchedParts(peer);
    const parts = () => watched.list();
    showParts(parts);
    started.defer(() => audit?.log.flush());
    const journal = new DecisionJournal({ store: cluster, clock, logger });
    const { failures, whatIf, whatIfApplied } = outlook({
      api: () => api,
      administration: () => administration,
      shared,
      clock,
      logger,
    });
    const explain = explainer({
      decisions: () => journal.read(),
      knock,
      askAgent: (asked) => api.askAgent(asked),
      usage: (query, until) => api.usage(query, until),
      failures: () => failures.look(),
      machineTroubles: () => machineTroubles(alertBook(local)),
      namespacedResources: () => listed(api.kinds()).filter(({ namespaced }) => namespaced),
      clock,
    });
    const snapshots = new SnapshotSource({
      store: local,
      cluster,
      clusterKeys: encryption.clusterKeys,
      nodeName: config.nodeName,
      peer: identity.id,
      clock,
    });
    const frontProxy = await frontProxyOf(authority, clock);
    const wire = new Wire({ clock: aligned, logger });
    started.defer(() => wire.close());
    const members = () => membersIn(local);
    const api = await createMemberApi(context, {
      addressTrouble: (address) => troubleOf(address, { nodeName: config.nodeName, members, wire }),
      audit: audit && { ...audit, confidential: () => shared.now.encryption.resources },
      openId: openIdOf(shared, logger),
      record: journal.record,
      explain,
      own: ownPathsOf({
        config,
        joinService: membership.joinService,
        snapshots,
        store: cluster,
        clock,
        people: () => people,
        server: () => serverUrl(config, shared.sharedAddress),
        whatIf: {
          get: (user, query, until) => whatIf({ query, client: api.client(user), signal: until }),
          post: (body, until, { user }) => whatIfApplied(body, until, user),
        },
        routes: () => routes,
      }),
      parts,
      past: past && pastSource(past.reader, encryption.clusterKeys),
      state,
      opened,
      health,
      disk,
      frontProxy,
    });
    started.defer(() => api.close());
    applySettings(shared, { encryption, api, agent, past }, logger);
    const issuer = new KubeconfigIssuer({ authority, registry: api.certificates, machine: config.nodeName, clock });
    const people = new People({ api, issuer, clock });
    const sharedAddress = () => shared.sharedAddress;
    await openApi({ api, agent, config, settings, authority, sharedAddress, issuer, paths, clock, logger });
    const signer = authorityMark(authority);
    const renewal = certificateRenewal({
      servers: [api, agent],
      frontProxy,
      issuer,
      config,
      sharedAddress,
      paths,
      clock,
      logger,
      isDue: (last = signer) => isAuthorityOld(authority, clock) || last !== authorityMark(authority),
      cluster: async (stop) => {
        adoptAuthority(authority, await youngAuthority({ store: encryption.store, clock, logger }, stop));
        return opened;
      },
    });
    started.defer(() => renewal.stop());
    renewal.start();
    shared.onChange(() => renewal.now());
    const addressHolder = shareAddress(context, { members, state, api, shared, health, wire });
    started.defer(() => addressHolder.stop());
    const clusterKeyKeeper = new ClusterKeyKeeper({
      keys: opened.clusterKeys,
      store: cluster,
      ownId: identity.id,
      ask: membership.ask,
      clock,
      logger,
    });
    started.defer(() => clusterKeyKeeper.stop());
    clusterKeyKeeper.start();
    const keys = new PresentKeys({ store: encryption.store, authority, clock, logger });
    keys.onChange(() => {
      api.certificates.review();
      renewal.now();
      if (keys.credentials.tokenKey !== undefined) agent.signTokensWith(keys.credentials.tokenKey);
    });
    started.defer(() => keys.stop());
    keys.start();

    const manifests = manifestsParts(context, { api, store: encryption.store, shared });
    started.defer(() => manifests.folder.stop());
    manifests.folder.start();

    const upgrade = memberUpgrade(context, { store: cluster, api, health, self, onReplaced });
    const leadership = new Leadership({
      parts: () => [...manifests.leaderParts(), upgrade.leaderPart()],
      api,
      store: cluster,
      encryption,
      peer,
      health,
      journal,
      clock,
      logger,
      podCidr: settings.podCidr,
      certificates: certificateSigner(authority, clock, (cert, signer) =>
        api.certificates.add(
          cert,
          { purpose: 'request', machine: config.nodeName, authority: signer },
          AbortSignal.timeout(recordMsMax),
        ),
      ),
      keys,
      clusterKeys: opened.clusterKeys,
      ownId: identity.id,
      loopSettings: () => ({
        scheduler: shared.now.scheduler,
        balancerAddresses: shared.now.loadBalancer.addresses,
        trashRetention: shared.now.volumes.trashRetention,
      }),
      onSettings: (listener) => shared.onChange(listener),
      keepSettings: (stop) =>
        keepSettings({ client: api.client(), nodeName: config.nodeName, file: config, clock, logger }, shared, stop),
      nodeName: config.nodeName,
      logLevel: config.log.level,
      handOver: () => state.handOver(),
    });
    started.defer(() => leadership.stop());
    started.defer(state.onRole((status) => leadership.update(status)));
    watched.add(() => leadership.parts());

    started.defer(() => agent.stop());
    agent.start();
    watched.addAgent(agent);

    const { clusterId } = settings;
    const sources = { state, client: api.client(), settings: shared, snapshots, clusterId, signal };
    const { book, backups } = memberBackups(context, sources);
    started.defer(() => backups.stop());
    backups.start();

    const administration = new MemberAdministration({
      ownId: identity.id,
      store: cluster,
      nodeHealth: health,
      client: api.client(),
      clock,
      ask: (member, request) => peer.call('askMember', { peer: member, request }),
      status: () => state.status(),
      // The kubeconfig on its disk.
      onRemoved: async (nodeName, stop) => {
        const own = api.certificates.live().filter(({ machine, purpose }) => machine === nodeName && purpose === 'machine');
        if (own.length > 0)
          await api.certificates.revoke(
            own.map(({ id }) => id),
            stop,
          );
      },
    });
    const alerts = alertKeeper(context, {
      state,
      api,
      administration,
      health,
      explain,
      manifests: () => manifestStatus(encryption.store.local),
      settings: () => shared.now.alerts,
    });
    started.defer(() => alerts.stop());
    alerts.start();

    const routes = controlRoutes(context, {
      upgrade: upgrade.routes,
      state,
      membership,
      opened,
      disk,
      health,
      administration,
      api,
      agent,
      parts,
      explain,
      whatIf,
      snapshots,
      backups,
      book,
      past,
      issuer,
      people,
      shared,
      addressTrouble: () => addressHolder.trouble,
    });
    const control = new ControlServer(routes, logger);
    started.defer(() => control.close());
    const door = new MemberDoor({
      store: local,
      api,
      control,
      routes,
      workerRoutes: (worker) => workerCalls(worker, routes, { store: cluster, authority, clock }),
      logger,
    });
    started.defer(() => door.close());
    await door.listen(paths.doorSocket);
    await control.listen(paths.controlSocket);
    started.defer(() => upgrade.stop());
    upgrade.start();

    // Otherwise the leader does it, half a minute after the last stop.
    returnToService(api.client(), config.nodeIp, config.api.port, signal).catch((error: unknown) => {
      logger.debug({ error }, 'failed to add this node to the endpoints of the kubernetes Service');
    });
    refreshMember(cluster, self, clock, signal).catch((error: unknown) => {
      if (!signal.aborted)
        logger.warn({ error }, "failed to update this node's member record; other nodes keep using its known addresses");
    });
    logger.info({ peer: identity.id, api: config.api.port }, 'the daemon is ready');
    return {
      endPods: () => agent.endPods(),
      async stop(openly = true) {
        logger.info({}, 'stopping; containers keep running');
        stopping.abort(new NodeError('Stopped', 'the daemon is stopping'));
        if (openly) {
          const farewell = AbortSignal.timeout(farewellMs);
          const announce = () => announceAway(cluster, identity, clock, farewell);
          try {
            // Without a quorum nobody can be told: then the silence is judged as any other.
            await leaveOpenly(paths.awayFile, clock, announce);
            const left = await leaveService(api.client(), config.nodeIp, farewell);
            if (left !== undefined) await clientsLeft(paths, left);
          } catch (error) {
            logger.warn({ error }, 'failed to notify other nodes of the shutdown');
          }
        }
        await state.handOver();
        await started.disposeAsync();
      },
    };
  } catch (error) {
    // When the cluster has removed this machine, onRemoved ends the process.
    await departure;
    await started.disposeAsync().catch((cause: unknown) => logger.warn({ error: cause }, 'a component did not stop cleanly'));
    throw error;
  }
}
