/**
 * The peer thread: transport, consensus and gossip, protected from everything that may stall the main thread. Its options come over the port in
 * workerData, as it starts before they are known. It talks to the main thread by peer-protocol.ts.
 */

import { once } from 'node:events';
import { connect as connectSocket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { ConsensusNode, type ConsensusNodeOptions, FileLogStorage } from '../../consensus/index.ts';
import { GossipLoop } from '../../gossip/gossip-loop.ts';
import type { QuorumReport } from '../../gossip/index.ts';
import { FencingLease } from '../../gossip/lease.ts';
import { peerAddress } from '../../lib/addresses.ts';
import { daemonClock } from '../../lib/aligned-clock.ts';
import { assert } from '../../lib/assert.ts';
import { systemClock, withSleep } from '../../lib/clock.ts';
import { errorCode, errorMessage, KontikiError } from '../../lib/errors.ts';
import { createLogger } from '../../lib/logger.ts';
import { describeProcess } from '../../lib/process-state.ts';
import { systemRandom } from '../../lib/random.ts';
import { runFirst } from '../../lib/real-time.ts';
import { ThreadRpc } from '../../lib/thread-rpc.ts';
import { mainThreadStack } from '../../lib/thread-stack.ts';
import { answeredFor } from '../../records/links.ts';
import type { StateHash } from '../../store/types.ts';
import { createTransport } from '../../transport/index.ts';
import { isAlone, markAlone } from '../alone.ts';
import { askAgent, EndpointSyncBarrier } from '../endpoint-sync-barrier.ts';
import { holdsAnswer, holdsQuestion } from '../holds-question.ts';
import { hasImage, machinesToAsk, serveImages } from '../images/image-streams.ts';
import { Introductions } from '../images/introductions.ts';
import { join as joinStreams } from '../joined.ts';
import { handOver } from '../leader-transfer/before-stop.ts';
import { transferOnLostLink } from '../leader-transfer/lost-link.ts';
import { MeasuredLogStorage, transferOnSlowDisk } from '../leader-transfer/slow-disk.ts';
import { LearnedAddresses } from '../learned-addresses.ts';
import { serveLease } from '../lease-server.ts';
import { LogLender } from '../log/log-loan.ts';
import { farTimeoutMs, sendState } from '../log/peer-snapshot.ts';
import { watchMainThread } from '../main-watch.ts';
import type { MainCalls, MainNotices, Member, PeerCalls, PeerNotices, PeerThreadData } from '../peer-protocol.ts';
import { RemoteStateMachine } from '../remote-state-machine.ts';
import { serveReplication } from '../replication-streams.ts';
import { SoleLeader } from '../sole-leader.ts';
import { StateHolders } from '../state-holders.ts';
import { serveStreams } from '../streams-server.ts';
import { transportMembers } from '../transport-members.ts';
import { type RelayedService, relayedServices, VoterRelay } from '../voter-relay.ts';
import { askSummary } from './ask-summary.ts';
import { tcpStats } from './tcp-stats.ts';

assert(parentPort, 'the peer thread must be a worker thread');
/** An election starts after ten to twenty ticks without a leader, so the cluster has a new leader within a second. */
const tickMs = 50;
/** A disk writes the log as fast as this if the thread may wait for it. It may when no other machine hears from this one. */
const fastMs = 2;
/** The same for the main thread, whose clients wait meanwhile. */
const fastForMainMs = 1;
/** What repeats every quarter of a second or more seldom is done together. */
const clock = daemonClock(process.pid);

// Each connection keeps a few small buffers for life, and with each the whole pool from which Node has cut it: 64 KiB by default.
Buffer.poolSize = 8 * 1024;

const given = workerData as MessagePort;
const [options] = (await once(given, 'message')) as [PeerThreadData];
given.close();
const logger = createLogger('peer', options.logLevel);

const transport = await createTransport({
  privateKey: Buffer.from(options.privateKey, 'base64'),
  listen: [peerAddress(options.nodeIp, options.peerPort)],
  announce: options.externalIp ? [peerAddress(options.externalIp, options.peerPort)] : [],
  logger: logger.child({ part: 'transport' }),
  clock,
});
assert(transport.id === options.id, "the transport must use this node's identity");

const ending = new AbortController();
const isWorker = options.raftDir === undefined;
if (isWorker) markAlone(options.aloneFile, false);
/** Undefined before the start, and on a worker. */
let storage: FileLogStorage | undefined;
let lender: LogLender | undefined;
let measuredStorage: MeasuredLogStorage | undefined;
const diskMedianMs = () => measuredStorage?.medianMs() ?? 0;
const isFaster = (ms: number) => measuredStorage?.isFaster(ms) === true;
let stateHashes: readonly StateHash[] = [];
let diskLow = false;

const handlers: PeerCalls & { [Notice in keyof PeerNotices]: (argument: PeerNotices[Notice]) => void } = {
  async start({ members, bootstrap, expectsLog, confirmed }) {
    if (options.raftDir !== undefined) {
      const mayBlock = () => recorded.length === 1 && isFaster(fastMs);
      storage = await FileLogStorage.open(options.raftDir, { mayBlock });
      measuredStorage = new MeasuredLogStorage(storage, systemClock);
      const node = newConsensus(measuredStorage, { bootstrap, expectsLog, confirmed });
      await node.start();
      consensus = node;
      lender = new LogLender({ node, storage, isFast: () => isFaster(fastForMainMs) });
      for (const task of handovers) task.start();
    }
    setMembers(members);
    gossip.start();
    lease.start();
    runFirst(clock, ending.signal).catch((error: unknown) => {
      if (!ending.signal.aborted)
        logger.info({ error }, "failed to raise the peer thread's priority; high CPU load may delay it");
    });
  },
  addresses: async () => transport.addresses(),
  propose: (data) => started().propose(data),
  async proposeAndLend(data) {
    const proposed = started().propose(data);
    const loan = await lender?.lend(proposed);
    // Only a loan is worth waking the main thread.
    if (loan) setImmediate(() => rpc.flush());
    return loan;
  },
  logReturned: (returned) => lender?.takeBack(returned),
  readIndex: () => started().readIndex(),
  changeMembership: (change) => started().changeMembership(change),
  transferLeadership: (to) => started().transferLeadership(to),
  status: async () => started().status(),
  served: async () => ({ by: voterRelay.present, ...gossip.leader() }),
  ask: ({ address, request, peer }) => transport.ask(address, request, AbortSignal.timeout(10_000), peer),
  askMember: ({ peer, request }) => transport.askMember(peer, request, AbortSignal.timeout(3_000)),
  loggedBy: async (peer) => gossip.loggedBy(peer),
  refusedBy: async () => transport.refusedBy(),
  stop,
  durable: (position) => stateMachine.setDurable(position),
  diskLow: (low) => {
    diskLow = low;
  },
  stateHashes: (hashes) => {
    stateHashes = hashes;
  },
  members: setMembers,
  hint: (address) => {
    learned.hint(address);
    setMembers(recorded);
  },
};
// Proposals need no answer: the proposer sees in its own store that the entry was committed.
const rpc: ThreadRpc = new ThreadRpc(parentPort, handlers as unknown as Record<string, (argument: never) => unknown>, [
  'propose',
  'proposeAndLend',
]);
const tell = <Name extends keyof MainNotices>(name: Name, argument: MainNotices[Name]) => rpc.notify(name, argument);
const ask: MainCaller = (method, argument) => {
  const answer = rpc.call(method, argument);
  rpc.flush();
  return answer as never;
};
type MainCaller = <Method extends keyof MainCalls>(
  method: Method,
  argument: Parameters<MainCalls[Method]>[0],
) => ReturnType<MainCalls[Method]>;

const sole = new SoleLeader(options.sole);
const stateMachine = new RemoteStateMachine(ask, options.durable, stopped);

function stopped(error: unknown): void {
  sole.end();
  logger.error({ code: 'ConsensusStopped', error }, 'consensus stopped: this node no longer participates in Raft');
  tell('fatal', { message: errorMessage(error), code: errorCode(error) });
}

const learned = new LearnedAddresses();
let recorded: Member[] = [];
/** The same with the addresses that they were heard of since. */
let reachable: Member[] = [];

const holders = new StateHolders({
  connected: () => transport.connected(),
  ask: async (peer, about) => holdsAnswer(await transport.askMember(peer, holdsQuestion(about), AbortSignal.timeout(3_000))),
  clock,
});

function setMembers(members: Member[]): void {
  const present = new Set(members.map(({ id }) => id));
  const removed = recorded.flatMap(({ id }) => (present.has(id) ? [] : id));
  recorded = members;
  holders.setMembers(members);
  reach();
  gossip.setMembers(members);
  // A worker's list shrinks for other reasons, too.
  if (!isWorker) introductions.removed(removed);
}

function reach(): void {
  reachable = learned.merge(recorded);
  transport.setMembers(transportMembers(reachable));
}

function learnAddresses(peer: string, addresses: readonly string[]): void {
  if (learned.learn(peer, addresses) && recorded.some(({ id }) => id === peer)) reach();
}

let consensus: ConsensusNode | undefined;

function started(): ConsensusNode {
  if (!consensus) throw new KontikiError('NoLeader', 'this node does not participate in Raft yet');
  return consensus;
}

function newConsensus(
  log: MeasuredLogStorage,
  known: Pick<ConsensusNodeOptions, 'bootstrap' | 'expectsLog' | 'confirmed'>,
): ConsensusNode {
  const node = new ConsensusNode({
    id: options.id,
    ...known,
    forgotten: options.forgotten,
    storage: log,
    network: {
      send: (to, frame) => {
        sole.beforeSending();
        return transport.send(to, 'consensus', frame);
      },
      // Consensus repeats what was dropped because the sender was not known yet.
      onFrame: (handler) => transport.onFrame('consensus', (from, frame) => holders.takesPart(from) && handler(from, frame)),
      onDisconnect: (handler) => transport.onConnection((peer, connected) => connected || handler(peer)),
    },
    stateMachine,
    clock: systemClock,
    random: systemRandom,
    logger: logger.child({ part: 'consensus' }),
    tickMs,
    beforeMembership: (membership) => markAlone(options.aloneFile, isAlone(membership, options.id)),
    onFatal: stopped,
  });
  node.onChange((status) => {
    sole.changed(status);
    lease.leaderChanged();
    tell('changed', status);
  });
  return node;
}

const gossip = new GossipLoop({
  options,
  transport,
  clock,
  logger: logger.child({ part: 'gossip' }),
  own: () => ({
    stateHashes,
    leaseMs: Math.round(lease.remainingMs()),
    syncMs: Math.round(diskMedianMs()),
    diskLow,
    quorum: quorumReport(),
  }),
  askAgent: () => askSummary(options.agentSocket),
  fencedAtMs: (peer) => lease.fencedAtMs(peer),
  counts: () => tcpStats(options.peerPort),
  onRound: () => consensus?.hurryHeartbeat(),
  onHeartbeat: (to) => lease.withHeartbeat(to),
  prepareAnswers: () => {
    const granted = lease.grantGathered();
    // The round of the quorum goes with the next heartbeat of consensus.
    consensus?.hurryHeartbeat();
    return granted;
  },
  onStateJudged: (judgement) => tell('stateJudged', judgement),
  onHealth: (views) => {
    if (isWorker) voterRelay.review();
    tell('health', views);
  },
  onRevived: (peer) => lease.revived(peer),
  onAddresses: learnAddresses,
  holdsLog: (peer) => holders.holdsLog(peer),
});

function quorumReport(): QuorumReport | undefined {
  if (!consensus) return undefined;
  const { id, term, leader, membership, applied: logged } = consensus.status();
  const votes = membership.voters.includes(id) || membership.votersOutgoing.includes(id);
  const formerLeaderMs = Math.floor(consensus.formerLeaderMs());
  return { votes, term, logged, formerLeaderMs, ...(leader === undefined ? {} : { leader }) };
}

const lease = new FencingLease({
  id: options.id,
  consensus: { status: leaseStatus, confirmLeadership: (signal) => started().confirmLeadership(signal) },
  send: (to, frame) => transport.send(to, 'gossip', frame),
  isDead: (peer) => gossip.isDead(peer),
  othersWaitMs: () => gossip.shortestWaitMs(othersThatMayLead()),
  formerLeaderAtMs: (peer, term) =>
    peer === options.id ? clock.monotonicMs() - started().formerLeaderMs() : gossip.formerLeaderAtMs(peer, term),
  isAlone: () => consensus !== undefined && isAlone(consensus.status().membership, options.id),
  heartbeatMs: () => gossip.everyMs(),
  isAnswered: (peer) => gossip.isAnswered(peer),
  clock,
  leaseClock: withSleep(clock),
  onError: (error) => logger.warn({ error }, 'lease renewal failed; retrying'),
});
const clientsLed = new EndpointSyncBarrier({
  // A witness leads nobody.
  living: () => recorded.flatMap(({ id }) => (id === options.id || holders.isWitness(id) || gossip.isDead(id) ? [] : id)),
  answersFor: () => answeredFor(options.id, recorded, (id) => !gossip.isDead(id)),
  send: (to, frame) => transport.send(to, 'gossip', frame),
  ownAgent: (revision) => askAgent(options.agentSocket, revision),
  clock: systemClock,
});
const introductions = new Introductions({
  nodeName: options.nodeName,
  transport,
  send: (to, frame) => transport.send(to, 'gossip', frame),
  members: () => reachable,
  holdsState: (peer) => holders.holdsState(peer),
  hasImage: (image, from) => hasImage(options.imagesSocket, { from, to: options.id, speaksForCluster: true }, image),
  clock: systemClock,
  random: systemRandom,
});
transport.onFrame('gossip', (from, frame) => {
  lease.receive(from, frame);
  clientsLed.receive(from, frame);
  introductions.receive(from, frame);
  gossip.receive(from, frame);
});
/** The other voters, with those who are about to vote. A witness calls no machine fenced before it hands over. */
function othersThatMayLead(): string[] {
  const { voters, votersOutgoing, learners } = started().status().membership;
  return [...voters, ...votersOutgoing, ...learners].filter((peer) => peer !== options.id && !holders.isWitness(peer));
}

/** A worker follows the leader that heartbeats name. */
function leaseStatus() {
  return isWorker ? { role: 'client', ...gossip.leader() } : started().status();
}

const leaseServer = await serveLease(options.leaseSocket, lease, clientsLed);

const leading = {
  status: () => started().status(),
  // A witness would hand over again at once.
  health: (peer: string) => (holders.isWitness(peer) ? { alive: false, syncMs: undefined } : gossip.voterHealth(peer)),
  transfer: (to: string, signal: AbortSignal) => started().transferLeadership(to, signal),
  clock,
};
const linked = transferOnLostLink({
  ...leading,
  reachesAll: (peer) => gossip.reachesAll(peer),
  endsLease: () => gossip.endsLease(),
  logger: logger.child({ part: 'links' }),
});
transport.onConnection((peer, connected) => {
  if (!connected) return linked.now();
  lease.revived(peer);
  // With the others there is no hurry, and there may be a thousand of them.
  if (!lease.mayNeed(peer, gossip.votes(peer))) return;
  gossip.greet(peer);
  lease.askNow(peer);
});
const handovers = [transferOnSlowDisk({ ...leading, medianMs: diskMedianMs, logger: logger.child({ part: 'disk' }) }), linked];

transport.onAsk((from, request) => ask('answerAsk', { from, request }));

function join(left: Duplex, right: Duplex): void {
  joinStreams(left, right, (error) => logger.debug({ error: errorMessage(error) }, 'stream between nodes failed'));
}

/** Serves members that hold the state. A worker has no business with what only they ask for. */
function serveHolders(service: string, serve: (stream: Duplex, from: string) => void, alsoWitness = false): void {
  transport.handleStream(service, async (from, stream) => {
    if ((alsoWitness && holders.isWitness(from)) || (await holders.confirm(from))) return serve(stream, from);
    logger.warn({ from, service }, 'rejected a control-plane-only request from a worker node');
    stream.destroy();
  });
}

serveHolders('agent', (stream) => join(stream, connectSocket({ path: options.agentSocket, allowHalfOpen: true })));

const images = {
  transport,
  imagesSocket: options.imagesSocket,
  members: () => recorded,
  holdsState: (peer: string) => holders.holdsState(peer),
  introductions,
  join,
};
serveImages(images);
const { replicationSocket } = options;
if (replicationSocket) serveReplication({ transport, replicationSocket, members: () => reachable, join });

if (!isWorker) {
  // A member that must replace its state asks for ours, and a witness for one from which its log can go on.
  const send = (stream: Duplex, from: string) => {
    const timeoutMs = holders.isWitness(from) ? farTimeoutMs : undefined;
    sendState(stateMachine, stream, timeoutMs).catch((error: unknown) =>
      logger.warn({ error, from }, 'failed to send a complete snapshot'),
    );
  };
  serveHolders('state', send, true);
  for (const service of relayedServices) {
    transport.handleStream(service, (from, stream) => serveRelayed(stream, service, from));
  }
}

/** Sends one byte when this machine's daemon has accepted the stream. While the daemon starts or stops, nobody does. */
function serveRelayed(stream: Duplex, service: RelayedService, from: string): void {
  const socket = connectSocket({ path: options.doorSocket, allowHalfOpen: true });
  socket.write(`${service} ${from}\n`);
  socket.once('connect', () => stream.write('\n'));
  join(stream, socket);
}

const voterRelay = new VoterRelay({
  linked: () => {
    const withState = new Set(recorded.filter(({ log = 'held' }) => log === 'held').map(({ id }) => id));
    return transport.connected().filter((peer) => withState.has(peer));
  },
  voters: () => gossip.voters(),
  openStream: (peer, service, signal) => transport.openStream(peer, service, signal),
  clock: systemClock,
  random: systemRandom,
  logger: logger.child({ part: 'relay' }),
});

const streamsServer = serveStreams({
  socketPath: options.streamsSocket,
  machines: (names, image) => machinesToAsk(images, names, image),
  openRelayed: (service, signal, except) => voterRelay.open(service, signal, except),
  openStream: (peer, service, signal) =>
    transport.openStream(peer, service, signal).catch((error: unknown) => {
      introductions.missed(peer);
      throw error;
    }),
  join,
  logger,
});

const mainWatch = watchMainThread({
  ask: () => rpc.call('alive', null),
  look: () => mainThreadStack(systemClock),
  state: () => describeProcess(process.pid),
  async handOver() {
    const node = consensus;
    const transferLeadership = async (to: string, signal: AbortSignal) => node?.transferLeadership(to, signal);
    if (!node) return;
    const isWitness = (peer: string) => holders.isWitness(peer);
    await handOver({ status: async () => node.status(), transferLeadership, isWitness }, logger);
  },
  // process.exit in a thread does not end the process while the main thread hangs.
  endProcess: () => process.kill(process.pid, 'SIGKILL'),
  clock,
  logger,
});

async function stop(): Promise<void> {
  ending.abort();
  mainWatch.stop();
  streamsServer.close();
  leaseServer.close();
  await lease.stop();
  await Promise.all(handovers.map((task) => task.stop()));
  await gossip.stop();
  sole.end();
  await consensus?.stop();
  await storage?.close();
  await transport.close();
}
