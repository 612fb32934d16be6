/** Wires consensus, gossip and the transport into one peer. Control-plane nodes, workers and witnesses all run this. */
import {
  ConsensusNode,
  type ConsensusNodeOptions,
  type ConsensusStatus,
  type LogStorage,
  type StateMachine,
} from '../consensus/index.ts';
import {
  FencingLease,
  frameTypes,
  GossipLoop,
  type GossipLoopOptions,
  type Member,
  type OwnState,
  type QuorumReport,
} from '../gossip/index.ts';
import type { Host } from '../host/host.ts';
import { KontikiError } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { timeoutSignal } from '../lib/time/clock.ts';
import type { FrameHandler, Transport } from '../transport/types.ts';
import { type DowntimeFiles, downtimeEnder } from './downtime.ts';
import { HostShutdown } from './host-shutdown.ts';
import { yieldLeadership } from './leader-transfer/before-stop.ts';
import { transferOnLostLink } from './leader-transfer/lost-link.ts';
import { MeasuredLogStorage, transferOnSlowDisk } from './leader-transfer/slow-disk.ts';
import { LearnedAddresses, transportMembers } from './learned-addresses.ts';
import { nameOwnerSearch } from './name-owner.ts';
import type { StartOptions } from './peer-protocol.ts';
import { ResumableServices } from './resumable-services.ts';
import { isAlone, markAlone, type SoleLeader } from './sole-leader.ts';
import { holdsRequest, holdsResponse, StateHolders } from './state-holders.ts';
import { VoterRelay } from './voter-relay.ts';

/** An election starts after ten to twenty ticks without a leader, so the cluster has a new leader within a second. */
const tickMs = 50;
/** A peer without other members writes its log synchronously while the median write is faster than this. */
const blockingWriteMs = 2;
export const memberRequestTimeoutMs = 3_000;

export interface PeerOptions {
  nodeName: string;
  incarnation: number;
  /** The peer closes it. */
  transport: Transport;
  /** Unset on a worker. */
  raft?: RaftOptions | undefined;
  /** Unset on a witness, which has no agent, no state and no lease. */
  node?: NodeOptions;
  /** Sent in heartbeats. Only a witness needs it, because it has no Node. */
  version?: string;
  onChanged(status: ConsensusStatus): void;
  /** Called when consensus has stopped permanently. */
  onFatal(error: unknown): void;
  logger: Logger;
}

export interface RaftOptions {
  /** Called by `start`. The peer closes the log. `mayBlock`: whether a write may block the thread at present. */
  openLog(mayBlock: () => boolean): Promise<LogStorage & { close(): Promise<void> }>;
  onLogWritten?: (tookMs: number) => void;
  stateMachine: StateMachine;
  forgotten?: ConsensusNodeOptions['forgotten'];
  limits?: Pick<ConsensusNodeOptions, 'logEntriesMax' | 'logBytesMax' | 'logFullBytes'> | undefined;
}

export interface NodeOptions
  extends Pick<GossipLoopOptions, 'callAgent' | 'counts' | 'onHealth' | 'onStateJudged'>,
    DowntimeFiles {
  sole: SoleLeader;
  state(): Pick<OwnState, 'stateHashes' | 'diskLow'>;
}

export type Peer = ReturnType<typeof createPeer>;

export function createPeer(host: Host, options: PeerOptions) {
  const { nodeName, incarnation, transport, raft, node, version, logger } = options;
  const { id } = transport;
  const { alignedClock: clock, random } = host;
  const learned = new LearnedAddresses();
  const frameHandlers = new Map<number | undefined, FrameHandler>();
  let members: Member[] = [];
  /** The members, with the addresses that were learned since their records were written. */
  let reachable: Member[] = [];
  /** These three are undefined before the start, and on a worker. */
  let storage: Awaited<ReturnType<RaftOptions['openLog']>> | undefined;
  let measured: MeasuredLogStorage | undefined;
  let consensus: ConsensusNode | undefined;

  const send = (to: string, frame: Uint8Array) => transport.send(to, 'gossip', frame);
  const isMember = (peer: string) => members.some((member) => member.id === peer);
  const takesPart = (peer: string) => (!node || holders.takesPart(peer)) && !gossip.isTooOld(peer);
  const isDiskFaster = (ms: number) => measured?.isFaster(ms) === true;
  const diskMedianMs = () => measured?.medianMs() ?? 0;
  const holders = new StateHolders({
    connected: () => transport.connected(),
    request: async (peer, about) =>
      holdsResponse(
        await transport.requestFromMember(peer, holdsRequest(about), timeoutSignal(host.clock, memberRequestTimeoutMs)),
      ),
    clock,
  });

  const nameSearch = nameOwnerSearch({ learned, transport, onFound: updateTransport, clock, logger });
  const shutdown: HostShutdown = new HostShutdown({
    id,
    clock,
    others: () => gossip.others(),
    voters: () => consensus?.status().membership.voters ?? [],
    isWitness: (peer) => holders.isWitness(peer),
  });

  const endDowntime = node && downtimeEnder(host, node, logger);
  function leaseToReport(): number {
    const leaseMs = Math.round(lease.remainingMs());
    endDowntime?.(leaseMs);
    return leaseMs;
  }

  const gossip: GossipLoop = new GossipLoop({
    options: { id, nodeName, incarnation },
    transport,
    clock,
    logger: logger.child({ part: 'gossip' }),
    own: () => ({
      ...(node?.state() ?? { stateHashes: [], diskLow: false }),
      leaseMs: leaseToReport(),
      syncMs: node ? Math.round(diskMedianMs()) : 0,
      quorum: consensus && quorumReport(consensus),
      ...(version !== undefined && { version }),
      ...(shutdown.phase && { shutdown: shutdown.phase }),
      ...cloneReport(transport),
    }),
    callAgent: node?.callAgent,
    counts: node?.counts,
    onStateJudged: node?.onStateJudged,
    fencedAtMs: (peer) => lease.fencedAtMs(peer),
    onRound: () => consensus?.piggybackHeartbeat(),
    onHeartbeat: (to) => lease.withHeartbeat(to),
    prepareResponses: () => {
      const granted = lease.grantGathered();
      // The quorum round travels with the next Raft heartbeat.
      consensus?.piggybackHeartbeat();
      return granted;
    },
    onHealth: (views) => {
      if (!raft) relay.review();
      node?.onHealth(views);
    },
    onRevived: (peer) => lease.revived(peer),
    onAddresses: (peer, addresses) => {
      if (learned.learn(peer, addresses) && isMember(peer)) updateTransport();
    },
    // A witness knows only members that hold the log.
    holdsLog: node ? (peer) => holders.holdsLog(peer) : isMember,
  });

  const lease: FencingLease = new FencingLease({
    id,
    consensus: {
      // A worker learns the leader from heartbeats.
      status: () => (raft ? started().status() : { role: 'client', ...gossip.leader() }),
      confirmLeadership: (signal) => started().confirmLeadership(signal),
    },
    send,
    isDead: (peer) => gossip.isDead(peer),
    formerLeaderAtMs: (peer, term) =>
      peer === id ? clock.monotonicMs() - started().formerLeaderMs() : gossip.formerLeaderAtMs(peer, term),
    isAlone: () => consensus !== undefined && isAlone(consensus.status().membership, id),
    heartbeatMs: () => gossip.everyMs(),
    getsResponses: (peer) => gossip.getsResponses(peer),
    clock,
    leaseClock: host.bootClock,
    onError: (error) => logger.warn({ error }, 'lease renewal failed; retrying'),
  });

  const resumable = new ResumableServices({ transport, clock: host.clock, random, logger });
  const relay = new VoterRelay({
    linked: () => {
      const serving = new Set(members.filter(({ log = 'held' }) => !node || log === 'held').map((member) => member.id));
      return transport.connected().filter((peer) => serving.has(peer));
    },
    voters: () => gossip.voters(),
    openStream: (peer, service, signal) =>
      service === 'door-clients' ? resumable.open(peer, service, signal) : transport.openStream(peer, service, signal),
    clock: host.clock,
    random,
    logger: logger.child({ part: 'relay' }),
  });

  const leadership = {
    status: () => started().status(),
    // A witness would transfer leadership again at once.
    health: (peer: string) => (holders.isWitness(peer) ? { alive: false, syncMs: undefined } : gossip.voterHealth(peer)),
    transfer: (to: string, signal: AbortSignal) => started().transferLeadership(to, signal),
    clock,
  };
  const slowDisk = transferOnSlowDisk({ ...leadership, medianMs: diskMedianMs, logger: logger.child({ part: 'disk' }) });
  const lostLink = transferOnLostLink({
    ...leadership,
    reachesAll: (peer) => gossip.reachesAll(peer),
    endsLease: () => gossip.endsLease(),
    logger: logger.child({ part: 'links' }),
  });

  transport.onFrame('gossip', (from, frame) => frameHandlers.get(frame[0])?.(from, frame));
  receive(gossip, frameTypes.heartbeat, frameTypes.livenessReport);
  if (node) {
    if (!raft) markAlone(host.files, node.aloneFile, false);
    receive(lease, frameTypes.leaseRequest, frameTypes.leaseGrant);
    transport.onConnection((peer, connected) => {
      if (!connected) return lostLink.now();
      lease.revived(peer);
      // Only a possible leader is urgent: there may be a thousand other members.
      if (!lease.mayNeed(peer, gossip.votes(peer))) return;
      gossip.greet(peer);
      lease.requestNow(peer);
    });
  }

  /** Routes frames of these types to `receiver`. */
  function receive(receiver: { receive: FrameHandler }, ...types: number[]): void {
    for (const type of types) frameHandlers.set(type, (from, frame) => receiver.receive(from, frame));
  }

  function started(): ConsensusNode {
    if (!consensus) throw new KontikiError('NoLeader', 'this node does not participate in Raft yet');
    return consensus;
  }

  function setMembers(next: Member[]): void {
    members = next;
    holders.setMembers(members);
    updateTransport();
    gossip.setMembers(members);
  }

  function updateTransport(): void {
    reachable = learned.merge(members);
    transport.setMembers(transportMembers(reachable));
  }

  async function startRaft({ openLog, stateMachine, forgotten, limits }: RaftOptions, start: Omit<StartOptions, 'members'>) {
    storage = await openLog(() => members.length === 1 && isDiskFaster(blockingWriteMs));
    measured = new MeasuredLogStorage(storage, host.clock, raft?.onLogWritten);
    const starting = new ConsensusNode({
      id,
      ...start,
      ...limits,
      forgotten,
      isWitness: !node,
      storage: measured,
      network: {
        send: (to, frame) => {
          node?.sole.beforeSending();
          return transport.send(to, 'consensus', frame);
        },
        // Raft resends what was dropped because the sender was not known yet.
        onFrame: (handler) => transport.onFrame('consensus', (from, frame) => takesPart(from) && handler(from, frame)),
        onDisconnect: (handler) => transport.onConnection((peer, connected) => connected || handler(peer)),
      },
      stateMachine,
      clock: host.clock,
      random,
      logger: logger.child({ part: 'consensus' }),
      tickMs,
      beforeMembership: (membership) => node && markAlone(host.files, node.aloneFile, isAlone(membership, id)),
      onFatal: options.onFatal,
    });
    starting.onChange((status) => {
      node?.sole.changed(status);
      lease.leaderChanged();
      options.onChanged(status);
    });
    await starting.start();
    consensus = starting;
    if (node) for (const task of [slowDisk, lostLink]) task.start();
  }

  return {
    transport,
    gossip,
    lease,
    holders,
    resumable,
    relay,
    shutdown,
    /** Throws KontikiError 'NoLeader' before the start, and on a worker. */
    consensus: started,
    members: () => members,
    reachable: () => reachable,
    neighbors: async () => ({ connected: transport.connected(), strangers: transport.takeStrangers() }),
    isDiskFaster,
    send,
    receive,
    setMembers,
    /** Some member, it is unknown which, can be reached at this multiaddr. */
    hint(address: string): void {
      learned.hint(address);
      setMembers(members);
    },
    /** Starts Raft, then connects to the members. */
    async start({ members: initial, ...start }: StartOptions): Promise<void> {
      if (raft) await startRaft(raft, start);
      setMembers(initial);
      gossip.start();
      if (learned.name) nameSearch.start();
      if (node) lease.start();
    },
    async yieldLeadership(): Promise<void> {
      if (!consensus) return;
      const status = async () => started().status();
      const isWitness = (peer: string) => holders.isWitness(peer);
      await yieldLeadership({ status, transferLeadership: leadership.transfer, isWitness }, host.clock, logger);
    },
    async stop(): Promise<void> {
      resumable.close();
      await lease.stop();
      await Promise.all([slowDisk.stop(), lostLink.stop(), nameSearch.stop()]);
      await gossip.stop();
      node?.sole.end();
      await consensus?.stop();
      await storage?.close();
      await transport.close();
    },
  };
}

function cloneReport(transport: Transport): Pick<OwnState, 'clone'> {
  const clone = transport.cloneSighting();
  return clone ? { clone } : {};
}

function quorumReport(consensus: ConsensusNode): QuorumReport {
  const { id, term, leader, membership, applied: logged } = consensus.status();
  const votes = membership.voters.includes(id) || membership.votersOutgoing.includes(id);
  const formerLeaderMs = Math.floor(consensus.formerLeaderMs());
  return { votes, term, logged, formerLeaderMs, ...(leader === undefined ? {} : { leader }) };
}
