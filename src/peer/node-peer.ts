/** The peer of a node: createPeer, the node's services, and the port over which the daemon's main thread calls it. */
import type { GossipLoopOptions } from '../gossip/gossip-loop.ts';
import type { Host } from '../host/host.ts';
import { errorCode, errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { timeoutSignal } from '../lib/time/clock.ts';
import type { StateHash } from '../store/types.ts';
import type { Transport } from '../transport/types.ts';
import { type LendableLog, LogLender } from './log/log-loan.ts';
import { startServices } from './node-services.ts';
import { createPeer, memberRequestTimeoutMs, type Peer, type RaftOptions } from './peer.ts';
import type { Handlers, MainCaller, MainNotices, PeerCalls, PeerNotices, PeerThreadData, Port } from './peer-protocol.ts';
import { quorumContact } from './quorum-contact.ts';
import { RaftMetrics } from './raft-metrics.ts';
import { RemoteStateMachine } from './remote-state-machine.ts';
import { SoleLeader } from './sole-leader.ts';

/** The log is lent to the main thread only while the median write is faster than this, because its clients wait meanwhile. */
const lendingWriteMs = 1;
const requestTimeoutMs = 10_000;

/** What a peer needs besides the Host. linux/peer-thread.ts passes the real ones. */
export interface PeerSystem extends Pick<GossipLoopOptions, 'callAgent' | 'counts'> {
  transport: Transport;
  openLog(directory: string, mayBlock: () => boolean): Promise<LendableLog>;
  /** Default: those of consensus. */
  logLimits?: RaftOptions['limits'];
  /** Called once, when the peer can take calls. Responses to the calls in `unhurried` may be batched with another message. */
  connect(handlers: Handlers<PeerCalls, PeerNotices>, unhurried: string[]): Port;
  onStarted?(): void;
  onStopping?(): void;
  logger: Logger;
}

export async function runNodePeer(host: Host, options: PeerThreadData, system: PeerSystem): Promise<{ peer: Peer; port: Port }> {
  const { raftDir, nodeName, incarnation, forgotten, aloneFile, awayFile } = options;
  const { transport, callAgent, counts, logger } = system;
  const state = { stateHashes: [] as readonly StateHash[], diskLow: false };
  const metrics = new RaftMetrics();
  let log: LendableLog | undefined;
  let lender: LogLender | undefined;

  const notify = <Name extends keyof MainNotices>(name: Name, argument: MainNotices[Name]) => port.notify(name, argument);
  const callMain: MainCaller = (method, argument) => {
    const response = port.call(method, argument);
    port.flush();
    return response as never;
  };
  const sole = new SoleLeader(options.sole);
  const onFatal = (error: unknown) => {
    sole.end();
    logger.error({ code: 'ConsensusStopped', error }, 'consensus stopped: this node no longer participates in Raft');
    notify('fatal', { message: errorMessage(error), code: errorCode(error) });
  };
  const stateMachine = new RemoteStateMachine(callMain, options.durable, onFatal);
  const openLog = (directory: string) => async (mayBlock: () => boolean) => {
    log = await system.openLog(directory, mayBlock);
    return log;
  };
  const raft = { stateMachine, forgotten, limits: system.logLimits, onLogWritten: (ms: number) => metrics.observeSync(ms) };
  const peer = createPeer(host, {
    nodeName,
    incarnation,
    transport,
    raft: raftDir === undefined ? undefined : { ...raft, openLog: openLog(raftDir) },
    node: {
      aloneFile,
      awayFile,
      sole,
      callAgent,
      counts,
      state: () => state,
      onHealth: (views) => notify('health', views),
      onStateJudged: (judgement) => notify('stateJudged', judgement),
    },
    onChanged(status) {
      metrics.observeStatus(status);
      notify('changed', status);
    },
    onFatal,
    logger,
  });
  const { consensus, gossip } = peer;
  const services = await startServices(host, peer, options, stateMachine, logger);

  const port: Port = system.connect(
    {
      async start(start) {
        await peer.start(start);
        const isFast = () => peer.isDiskFaster(lendingWriteMs);
        lender = log && new LogLender({ node: consensus(), storage: log, isFast, immediate: host.immediate });
        system.onStarted?.();
      },
      addresses: async () => transport.addresses(),
      propose: ([data, leaderTerm]) => metrics.observeProposal(consensus().propose(data, leaderTerm)),
      async proposeAndLend([data, leaderTerm]) {
        const proposed = metrics.observeProposal(consensus().propose(data, leaderTerm));
        const loan = await lender?.lend(proposed);
        // Only a loan is worth waking the main thread.
        if (loan) host.immediate(() => port.flush());
        return loan;
      },
      logReturned(returned) {
        lender?.takeBack(returned);
        for (const ms of returned?.writesMs ?? []) metrics.observeSync(ms);
      },
      readIndex: () => consensus().readIndex(),
      changeMembership: (change) => consensus().changeMembership(change),
      transferLeadership: (to) => consensus().transferLeadership(to),
      status: async () => consensus().status(),
      metrics: async () => metrics.text(consensus().status(), peer.members()),
      served: async () => ({ by: peer.relay.present, ...gossip.leader() }),
      contact: async () => quorumContact(gossip, transport.connected(), raftDir ? consensus().status() : undefined),
      request: ({ address, request, peer }) =>
        transport.request(address, request, timeoutSignal(host.clock, requestTimeoutMs), peer),
      requestFromMember: ({ peer, request }) =>
        transport.requestFromMember(peer, request, timeoutSignal(host.clock, memberRequestTimeoutMs)),
      isTooOldAt: (address) => transport.isTooOldAt(address, timeoutSignal(host.clock, memberRequestTimeoutMs)),
      loggedBy: async (member) => gossip.loggedBy(member),
      refusedBy: async () => transport.refusedBy(),
      neighbors: peer.neighbors,
      beginShutdown: async () => peer.shutdown.begin(),
      waitForShutdowns: (graceMs) => peer.shutdown.waitForOthers(graceMs),
      stop() {
        system.onStopping?.();
        services.close();
        return peer.stop();
      },
      durable: (position) => stateMachine.setDurable(position),
      diskLow(low) {
        state.diskLow = low;
      },
      stateHashes(hashes) {
        state.stateHashes = hashes;
      },
      members(members) {
        const present = new Set(members.map(({ id }) => id));
        const removed = peer.members().flatMap(({ id }) => (present.has(id) ? [] : id));
        peer.setMembers(members);
        // A worker's list shrinks for other reasons, too.
        if (raftDir !== undefined) services.introductions.removed(removed);
      },
      hint: peer.hint,
      holdStream: ({ from, id, isHeld }) => peer.resumable.hold(from, id, isHeld),
    },
    // The proposer sees in its own store that the entry was committed.
    ['propose', 'proposeAndLend'],
  );
  transport.onRequest((from, request) => callMain('respond', { from, request }));
  return { peer, port };
}
