/** The parts of a witness. */

import { RemovalWatch } from '../../cluster/membership/leave/removal-watch.ts';
import { membershipFileWriter } from '../../cluster/membership/membership-file.ts';
import { memberSearch } from '../../cluster/membership/rejoin/member-search.ts';
import { requestConfirmed } from '../../cluster/membership/replace/confirmed-index.ts';
import { logDamage, noteDamage } from '../../cluster/membership/replace/log-damage.ts';
import { Reconciler } from '../../cluster/part.ts';
import { loopReporter } from '../../cluster/problems/loop-reporter.ts';
import { QuorumMonitor } from '../../cluster/quorum/node.ts';
import { nodeReboot, type OwnHost } from '../../cluster/reboot/node.ts';
import { pollingChannel } from '../../cluster/upgrade/channels.ts';
import type { Program } from '../../cluster/upgrade/linux/own-program.ts';
import { NodeUpgrade } from '../../cluster/upgrade/node.ts';
import { AddressWatch } from '../../config/address-watch.ts';
import type { NodePaths } from '../../config/config.ts';
import { type Identity, removedMessage, saveIdentity } from '../../data-dir/identity.ts';
import { readSavedMembers } from '../../data-dir/members.ts';
import type { Host } from '../../host/host.ts';
import { FailingLoops } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import { version } from '../../lib/version.ts';
import { lastingFailures } from '../../machinery/diagnosis/failing-loops.ts';
import { readOffered } from '../../peer/log/snapshot-head.ts';
import { createPeer, type Peer, type RaftOptions } from '../../peer/peer.ts';
import type { Member } from '../../peer/peer-protocol.ts';
import { quorumContact } from '../../peer/quorum-contact.ts';
import { readAck } from '../../peer/voter-relay.ts';
import {
  decodePeerResponse,
  encodePeerRequest,
  helloResponse,
  readPeerMessage,
  type SendPeerRequest,
} from '../../rpc/peer-requests.ts';
import type { RpcClient } from '../../rpc/table.ts';
import type { Transport } from '../../transport/types.ts';
import type { Scope } from '../role.ts';
import { witnessClient } from './calls.ts';
import { serveControl } from './control.ts';
import { OpaqueSnapshot, type SnapshotFiles } from './opaque-snapshot.ts';
import type { WitnessOptions } from './witness-options.ts';

/** The log is in memory, too. */
const limits = { logEntriesMax: 4_000, logBytesMax: 4 << 20, logFullBytes: 32 << 20 };
const membersIntervalMs = 10_000;
const rebootPollMs = 10_000;
const requestTimeoutMs = 3_000;
/** For a forwarded request. The caller waits for 10 s. */
const forwardTimeoutMs = 8_000;
/** After this, the status is returned without the latest upgrade. */
const upgradeReportTimeoutMs = 2_000;
const releaseMemoryMs = { first: 5_000, interval: 3_600_000 };

export interface WitnessContext extends Scope {
  options: WitnessOptions;
  paths: NodePaths;
  identity: Identity;
  host: Host;
  logger: Logger;
  pid: number;
  /** The witness closes it. */
  transport: Transport;
  openLog(): ReturnType<RaftOptions['openLog']>;
  /** After this many entries it downloads a snapshot and compacts its log. Default: 4,000. */
  logEntriesMax?: number | undefined;
  snapshotFiles: SnapshotFiles;
  program: Program;
  ownHost: OwnHost;
  releaseMemory(): Promise<void>;
  /** Stops all parts and exits the process. */
  exit(cause: 'removed' | 'replaced' | 'failed'): Promise<void>;
  /** Stops all parts and runs `kontiki up` again. */
  restart(reason: string): Promise<void>;
}

export interface WitnessLater {
  memberList?: Reconciler;
}

type Node = WitnessContext & { later: WitnessLater; peer: Peer; sendRequest: SendPeerRequest; remote(id?: string): RpcClient };

/** The loops of the later parts report through this logger. */
export function loopHealthPart({ host, logger }: WitnessContext) {
  const failingLoops = new FailingLoops(host.clock);
  return { failingLoops, logger: failingLoops.attach(logger) };
}

/** Starts Raft and gossip. */
export async function peerPart(node: Omit<Node, 'peer' | 'sendRequest' | 'remote'>) {
  const { options, paths, identity, transport, later, host, logger, logEntriesMax = limits.logEntriesMax } = node;
  const { clock, files } = host;
  const members = readSavedMembers(files, paths.members) ?? [];
  let fetches = 0;
  files.makeDirectory(paths.store);
  const stateMachine: OpaqueSnapshot = new OpaqueSnapshot({
    file: `${paths.store}/snapshot`,
    async download() {
      const { leader } = peer.consensus().status();
      const sources = transport.connected().filter((id) => peer.members().some((one) => one.id === id && one.log !== 'called'));
      // The leader comes last because it is busy. It is needed when another node's state is damaged.
      sources.sort((a, b) => Number(a === leader) - Number(b === leader));
      const from = sources[fetches++ % sources.length];
      if (from === undefined) throw new Error('no other node is connected');
      return await readOffered(from, await transport.openStream(from, 'state', timeoutSignal(clock, requestTimeoutMs)));
    },
    snapshotFiles: node.snapshotFiles,
    limits: { entriesMax: logEntriesMax },
    host,
    logger,
  });
  const log = await node.openLog();
  const sendRequest: SendPeerRequest = (address, request, id) =>
    transport.request(address, request, timeoutSignal(clock, requestTimeoutMs), id);
  const expectsLog = identity.logged === true;
  const confirmed = expectsLog ? await requestConfirmed(identity.id, members, sendRequest, clock) : undefined;

  /** A witness whose log is lost or damaged must no longer vote under its identity. Its next start requests a new one. */
  async function fail(error: unknown): Promise<void> {
    logger.error({ error }, 'this witness cannot continue');
    const damage = logDamage(error);
    if (damage === undefined) return node.exit('failed');
    await noteDamage(host, paths, identity, damage);
    await node.restart(damage);
  }
  const peer = createPeer(host, {
    nodeName: identity.nodeName,
    incarnation: identity.incarnation,
    transport,
    version,
    raft: { openLog: async () => log, stateMachine, limits: { ...limits, logEntriesMax } },
    onChanged: () => later.memberList?.now(),
    onFatal: (error) => void fail(error),
    logger,
  });
  node.defer(() => peer.stop());
  if (options.hint) peer.hint(options.hint);
  try {
    await peer.start({ members, bootstrap: false, expectsLog, confirmed });
    if (!identity.logged) saveIdentity(files, paths, Object.assign(identity, { logged: true }));
  } catch (error) {
    await fail(error);
    throw error;
  }
  /** Calls that node, or any control-plane node. */
  const remote = (id?: string) =>
    witnessClient(async (signal) => {
      if (id === undefined) return peer.relay.open('door-control', signal);
      const stream = await transport.openStream(id, 'door-control', signal);
      await readAck(stream, signal);
      return stream;
    });
  return { peer, sendRequest, remote };
}

/** A witness cannot read the state, so it polls other nodes for the members that hold the log. */
export function memberListPart({ options, paths, identity, transport, peer, host, logger, signal, run }: Node) {
  const writeNote = membershipFileWriter({ host, clock: host.clock, config: options, identity, logger, signal });

  async function queryMembers(id: string): Promise<Member[]> {
    const reply = await transport.requestFromMember(
      id,
      encodePeerRequest({ type: 'log-members' }),
      timeoutSignal(host.clock, requestTimeoutMs),
    );
    const members = decodePeerResponse('log-members', reply)?.members;
    if (!members) throw new Error(`${id} has no member list`);
    return members;
  }

  /** A dead node may still count as connected, and waiting for it would keep its replacement out. */
  function firstResponse(ids: readonly string[]): Promise<Member[] | undefined> {
    // Without a response, the next run queries again.
    return Promise.any(ids.map(queryMembers)).catch(() => undefined);
  }

  async function reconcile(): Promise<void> {
    // Another node's list may be outdated.
    const { leader } = peer.consensus().status();
    const ofLeader = await firstResponse(transport.connected().filter((id) => id === leader));
    const members = ofLeader ?? (await firstResponse(transport.connected()));
    if (!members) return;

    const text = JSON.stringify(members);
    if (text === host.files.read(paths.members)) return;

    // The transport needs the members even if the disk is full. The next run retries the write.
    peer.setMembers(members);
    writeNote(members);
    return host.files.write(paths.members, text);
  }

  const failure = 'failed to read the member list; retrying';
  return {
    memberList: run(
      new Reconciler({
        name: 'the member list',
        clock: host.alignedClock,
        logger,
        intervalMs: membersIntervalMs,
        reconcile,
        failure,
      }),
    ),
  };
}

/** Serves nodes that join or restart. */
export function peerRequestsPart({
  identity,
  transport,
  peer,
  remote,
  memberList,
  host,
}: Node & { memberList: Reconciler }): void {
  const encode = (value: object) => Buffer.from(JSON.stringify(value));
  const refusal = (why: string) =>
    encode({ type: 'refused', message: `${identity.nodeName} is a witness, which ${why}: use another node of the cluster` });

  /** Forwards as a worker does. The witness may be the only member that another site can reach. */
  async function forward(from: string, request: Uint8Array): Promise<Uint8Array> {
    const body = { asked: identity.id, from, request: Buffer.from(request).toString('base64') };
    const { answer } = await remote().call('POST /cluster/ask', body, timeoutSignal(host.clock, forwardTimeoutMs));
    memberList.now();
    return Buffer.from(answer, 'base64');
  }

  transport.onRequest(async (from, request) => {
    switch (readPeerMessage(request)?.type) {
      case 'hello':
        return encode(helloResponse);
      case 'logged':
        return encode({ type: 'logged', index: peer.gossip.loggedBy(from) });
      case 'progress': {
        const { role, lastIndex, progress } = peer.consensus().status();
        return encode({ type: 'progress', ...(role === 'leader' && { leader: { lastIndex, progress } }) });
      }
      case 'join':
      case 'standing':
        return forward(from, request).catch((error: unknown) => refusal(`could not ask a node (${errorMessage(error)})`));
      default:
        return refusal('only votes');
    }
  });
}

export function removalPart({ paths, identity, transport, peer, sendRequest, host, logger, run, exit }: Node): void {
  const refusers = async () => peer.members().filter(({ id }) => transport.refusedBy().includes(id));
  function onRemoved(reportedBy: string): void {
    try {
      saveIdentity(host.files, paths, { ...identity, removed: true });
    } catch (error) {
      // The members report the removal again after the next start.
      logger.warn({ code: 'FileWriteFailed', file: paths.identity, error }, 'failed to record that this node was removed');
    }
    logger.error({ toldBy: reportedBy }, removedMessage(identity.nodeName));
    void exit('removed');
  }
  run(new RemovalWatch({ clock: host.alignedClock, logger, refusers, sendRequest, onRemoved }));
}

export function memberSearchPart(node: Node): void {
  const { members, neighbors, setMembers } = node.peer;
  node.run(memberSearch({ ...node, config: node.options, members, neighbors, onFound: setMembers }));
}

export function addressPart({ options, host, logger, run, restart }: Node): void {
  if (options.isNodeIpGiven) return;
  const { nodeIp: address, nodeInterface: device } = options;
  const onMoved = () => void restart("the node's IP address changed");
  run(new AddressWatch({ network: host.network, address, device, onMoved, clock: host.alignedClock, logger }));
}

export function quorumPart(node: Node) {
  const { peer, transport } = node;
  const contact = async () => quorumContact(peer.gossip, transport.connected(), peer.consensus().status());
  return { quorum: node.run(new QuorumMonitor(node, contact)) };
}

export function loopReportPart(node: Node & { quorum: QuorumMonitor; failingLoops: FailingLoops }): void {
  const { identity, failingLoops, quorum, remote, host, logger, run } = node;
  const { nodeName, incarnation } = identity;
  run(
    loopReporter({
      failures: () => lastingFailures(failingLoops),
      hasQuorum: () => !quorum.loss,
      send: (failures, signal) => remote().call('POST /cluster/failing-loops', { nodeName, incarnation, failures }, signal),
      clock: host.alignedClock,
      logger,
    }),
  );
}

export async function controlPart(node: Node & { quorum: QuorumMonitor }): Promise<void> {
  const { paths, identity, transport, peer, remote, quorum, pid, host, logger, defer } = node;
  const control = await serveControl({
    host,
    path: paths.controlSocket,
    async status() {
      const isConnected = transport.connected().length > 0;
      const report = isConnected
        ? remote().call('GET /upgrade', undefined, timeoutSignal(host.clock, upgradeReportTimeoutMs))
        : undefined;
      const upgrade = (await report?.catch(() => undefined))?.upgrade;
      return {
        noQuorum: await quorum.check(),
        nodeName: identity.nodeName,
        pid,
        witness: true,
        consensus: peer.consensus().status(),
        ...(upgrade && { upgrade }),
      };
    },
    open: () => peer.relay.open('door-control', timeoutSignal(host.clock, requestTimeoutMs)),
    onBroken: (error) => logger.debug({ error: errorMessage(error) }, 'control API request aborted'),
  });
  defer(() => control.close());
}

export function upgradePart({ identity: { id }, program, remote, host: { alignedClock: clock }, logger, run, exit }: Node): void {
  const channel = pollingChannel(remote, clock);
  const restart = () => void exit('replaced');
  run(new NodeUpgrade({ id, program, channel, restart, clock, logger: logger.child({ part: 'upgrade' }) }));
}

export function rebootPart({ identity, ownHost, remote, host, logger, run }: Node): void {
  run(
    nodeReboot({
      identity,
      ownHost,
      exchange: (report, signal) => remote().call('POST /cluster/host', report, signal),
      pollMs: rebootPollMs,
      clock: host.alignedClock,
      logger: logger.child({ part: 'reboot' }),
    }),
  );
}

/** Much of Node.js that startup has paged in is not needed again. */
export function memoryPart({ releaseMemory, host: { alignedClock: clock }, logger, defer }: Node): void {
  const onError = (error: unknown) => logger.debug({ error: errorMessage(error) }, 'failed to release unused memory');
  const task = new RepeatingTask({ health: undefined, clock, intervalMs: releaseMemoryMs.interval, run: releaseMemory, onError });
  const timer = clock.setTimer(releaseMemoryMs.first, () => task.start());
  defer(() => task.stop());
  defer(() => timer.cancel());
}
