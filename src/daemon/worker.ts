/**
 * The daemon of a worker: a machine that holds no log and no state. It takes part in transport and gossip and runs its agent.
 * Everything else goes through a control-plane member (cluster-relay.ts), so nothing here grows with the cluster.
 */
import { createRelay } from '../api/index.ts';
import { backupKeeper } from '../cluster/backup/daemon-part.ts';
import { relayedBook } from '../cluster/backup/relayed-book.ts';
import { backupSettings } from '../cluster/backup/settings.ts';
import { clientsLeft } from '../cluster/membership/api-service.ts';
import { leaveOpenly } from '../cluster/membership/away.ts';
import { depart } from '../cluster/membership/leaving/departure.ts';
import { watchForRemoval } from '../cluster/membership/leaving/removal-watch.ts';
import { noteMembership } from '../cluster/membership/membership-note.ts';
import { multiaddrOf } from '../cluster/membership/multiaddr.ts';
import { ClusterRelay } from '../cluster/membership/workers/cluster-relay.ts';
import type { MemberUpdate, SettingsNews } from '../cluster/membership/workers/cluster-routes.ts';
import { MemberFeed } from '../cluster/membership/workers/feed.ts';
import { KnownMembers } from '../cluster/membership/workers/known-members.ts';
import { keepOwnCertificate } from '../cluster/membership/workers/own-certificate.ts';
import { workerReport } from '../cluster/settings/in-force.ts';
import { knownBackup, notePlace } from '../cluster/settings/place-note.ts';
import { showParts } from '../cluster/state/metrics.ts';
import { machineUpgrade } from '../cluster/upgrade/daemon-part.ts';
import { pathsOf } from '../config/config.ts';
import type { Identity } from '../data-dir/identity.ts';
import { OwnProgram } from '../data-dir/own-program.ts';
import { readIfExists } from '../host/linux/durable-file.ts';
import { secondNodeIp } from '../host/linux/network.ts';
import { daemonClock } from '../lib/aligned-clock.ts';
import { delay, systemClock } from '../lib/clock.ts';
import { errorMessage } from '../lib/errors.ts';
import { createLogger } from '../lib/logger.ts';
import { NodeError } from '../lib/node-error.ts';
import { commonPeerOptions } from '../peer/peer-options.ts';
import { PeerThread } from '../peer/peer-thread-handle.ts';
import type { MemberRecord, SettingsRecord } from '../records/cluster-records.ts';
import type { UpgradeOrder } from '../records/upgrade-record.ts';
import { ControlServer } from '../rpc/control-server.ts';
import { agentOptions } from './agent/agent-options.ts';
import { AgentProcess } from './agent/agent-process.ts';
import { ClientPassage } from './api-proxy.ts';
import { workerRoutes } from './control/worker-routes.ts';
import type { Daemon, DaemonOptions } from './control-plane.ts';
import { agentUser, servedNames } from './serving.ts';
import { WatchedParts } from './watched-parts.ts';

const retryMs = 500;
const farewellMs = 2_000;
/** How long a newcomer that asks this machine to join has to wait at most. */
const askMs = 8_000;

export interface WorkerOptions extends DaemonOptions {
  identity: Identity;
  /**
   * Called when the leader wants this machine to hold the log, and its record says so. The worker runs on until it is stopped.
   */
  onCalled(): void;
}

/**
 * The lock must be taken. Resolves when the agent runs and the control socket listens. The API listens as soon as another machine
 * is found.
 */
export async function startWorker({
  config,
  identity,
  join,
  peerThread,
  onFatal,
  onRemoved,
  onReplaced,
  onCalled,
}: WorkerOptions): Promise<Daemon> {
  const clock = systemClock;
  const logger = createLogger('node', config.log.level).child({ node: config.nodeName });
  const paths = pathsOf(config.dataDir);
  const { id, incarnation } = identity;
  const started = new AsyncDisposableStack();
  const stopping = new AbortController();
  const { signal } = stopping;
  const cluster = new ClusterRelay(paths.streamsSocket);
  const known = new KnownMembers(paths.members);
  noteMembership(config, identity, known.list, logger);

  const unused = () => Promise.reject(new NodeError('NoVoter', 'a worker node does not participate in Raft'));
  const peer = new PeerThread(
    {
      ...commonPeerOptions(config, identity, paths, Number(readIfExists(paths.awayFile) ?? 0)),
      raftDir: undefined,
      durable: { index: 0, term: 0 },
    },
    undefined,
    {
      onEntries: unused,
      beforeRestore: unused,
      onRestored: () => undefined,
      distrusted: () => 'a worker node stores no state',
      onChanged: () => undefined,
      onStateJudged: () => undefined,
      onHealth: () => undefined,
      onFatal,
      onAsk: (from, request) => cluster.answer(id, from, request, AbortSignal.any([signal, AbortSignal.timeout(askMs)])),
    },
    daemonClock(process.pid),
    peerThread?.(),
  );
  started.defer(() => peer.stop());
  const self: MemberRecord = {
    id,
    nodeName: config.nodeName,
    addresses: await peer.call('addresses', null),
    apiAddress: config.nodeIp,
    apiPort: config.api.port,
    incarnation,
    log: 'none',
    ownKeysOnly: true,
    followsKeys: true,
    program: new OwnProgram().facts,
    knowsWitness: true,
  };
  const hint = join && multiaddrOf(join.address);
  if (hint && !self.addresses.includes(hint)) peer.hintAddress(hint);
  await peer.call('start', { members: known.list, bootstrap: false, expectsLog: false });

  const relay = createRelay({
    connect: (stop) => cluster.connect('door-api', AbortSignal.any([stop, signal])),
    clock,
    logger: logger.child({ part: 'relay' }),
  });
  started.defer(() => relay.close());
  await relay.listenSocket(paths.apiSocket, agentUser(config));
  const agent = new AgentProcess({ agent: agentOptions(config, paths), clock: daemonClock(process.pid), logger });
  started.defer(() => agent.stop());
  agent.start();
  const watched = new WatchedParts(peer);
  watched.addAgent(agent);
  const parts = () => watched.list();
  showParts(parts);

  const standing = watchForRemoval({
    peer,
    clock,
    logger,
    members: () => known.list,
    async onRemoved() {
      // The daemon stops already. Its next start finds out again.
      if (signal.aborted) return;
      stopping.abort(new NodeError('Removed', 'this node was removed from the cluster'));
      onRemoved(await depart({ config, paths, identity, stop: () => started.disposeAsync(), clock, logger }));
    },
  });
  started.defer(() => standing.stop());

  let called = false;
  /** Does what the leader wants of this machine, unless it has been done. */
  const follow = async (log: MemberRecord['log']): Promise<void> => {
    if (log === 'dismissed') await cluster.setLogPlace(id, 'dismissed', 'none', signal);
    const taken = log === 'held' || (log === 'called' && (await cluster.setLogPlace(id, 'called', 'held', signal)));
    if (!taken || called) return;
    called = true;
    logger.info({ code: 'Promoted' }, 'this node is being promoted to a control-plane node');
    onCalled();
  };
  const second = secondNodeIp(config.nodeIp);
  const certificate = keepOwnCertificate({
    relay: cluster,
    nodeName: config.nodeName,
    addresses: [config.nodeIp, ...(second ? [second] : [])],
    onTls: (tls) => agent.renewTls(tls),
    clock,
    logger,
  });
  started.defer(() => certificate.stop());
  const backups = backupKeeper(
    { config, clock, logger },
    {
      book: relayedBook(cluster),
      clusterId: async (stop) => (await cluster.facts(stop)).settings.clusterId,
      // A worker passes on what it cannot read.
      snapshot: (stop) => cluster.stream('POST', '/snapshot', { encrypted: true }, stop),
    },
    knownBackup(config),
  );
  let authority: string | undefined;
  let shared: SettingsNews | undefined;
  let order: UpgradeOrder | undefined;
  const upgrade = machineUpgrade(
    { identity, paths, clock, logger },
    {
      order: async () => order,
      async tell(program, stop) {
        self.program = program;
        await cluster.putRecord(self, stop);
      },
      restart: onReplaced,
    },
  );
  const feed = new MemberFeed({
    relay: cluster,
    onUpdate: async (news: MemberUpdate) => {
      known.take(news.members, (members) => {
        peer.setMembers(members);
        noteMembership(config, identity, members, logger);
      });
      if (news.tokenKey !== undefined) agent.signTokensWith(news.tokenKey);
      if (news.settings) {
        shared = news.settings;
        const { now, held } = workerReport(config, shared);
        agent.balanceAt((now.loadBalancer ?? config.loadBalancer).addresses);
        const { backup } = now;
        backups.follow(backup && backupSettings({ backup }));
        notePlace(config, held.includes('backup') ? { backup, backupOfFiles: shared.backupOfFiles } : undefined, logger);
      }
      order = news.upgrade;
      upgrade.now();
      if (news.authority !== authority) certificate.now();
      authority = news.authority;
      await follow(news.members.find((member) => member.id === id)?.log);
    },
    clock,
    logger: logger.child({ part: 'feed' }),
  });
  started.defer(() => feed.stop());
  feed.start();

  let settings: SettingsRecord | undefined;
  const facts = { members: () => known.list, settings: () => settings, shared: () => shared };
  started.defer(() => backups.stop());
  backups.start();
  const routes = workerRoutes({ config, relay: cluster, peer, agent, parts, ...facts, backups });
  const control = new ControlServer(routes, logger);
  started.defer(() => control.close());
  await control.listen(paths.controlSocket);

  const passage = new ClientPassage(cluster, logger.child({ part: 'clients' }));
  started.defer(() => passage.close());
  const serving = serve().catch((error: unknown) => {
    if (!signal.aborted) onFatal(`failed to serve the API: ${errorMessage(error)}`);
  });
  started.defer(() => serving);
  started.defer(() => upgrade.stop());
  upgrade.start();
  logger.info({ peer: id, api: config.api.port }, 'the daemon is ready, as a worker node');

  async function serve(): Promise<void> {
    // First of all: it says that this machine needs no key of the cluster.
    await repeated("updating this node's member record", () => cluster.putRecord(self, signal));
    settings = (await repeated('reading the cluster settings', () => cluster.facts(signal))).settings;
    certificate.start();
    await passage.listen({ host: config.api.address, port: config.api.port, names: servedNames(config, settings) });
    // Machines of earlier releases do not know this call.
    await cluster.serves(config.nodeName, signal).catch((error: unknown) => {
      logger.debug({ error }, 'failed to add this node to the endpoints of the kubernetes Service');
    });
  }

  /** Retries until it succeeds or the daemon stops: the other machines may be down for long. */
  async function repeated<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        signal.throwIfAborted();
        logger.warn({ what, error: errorMessage(error) }, 'no control-plane node is reachable yet');
      }
      await delay(clock, retryMs, signal);
    }
  }

  return {
    endPods: () => agent.endPods(),
    async stop(openly = true) {
      logger.info({}, 'stopping; containers keep running');
      stopping.abort(new NodeError('Stopped', 'the daemon is stopping'));
      if (openly) {
        const announce = () => cluster.announceAway(config.nodeName, incarnation, AbortSignal.timeout(farewellMs));
        try {
          const left = await leaveOpenly(paths.awayFile, clock, announce);
          if (left !== undefined) await clientsLeft(paths, left);
        } catch (error) {
          logger.warn({ error }, 'failed to notify other nodes of the shutdown');
        }
      }
      await started.disposeAsync();
    },
  };
}
