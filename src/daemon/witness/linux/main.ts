/**
 * The daemon of a witness: a machine that votes and holds the log, but has neither state nor API nor pods. It is one thread that loads only what
 * it needs, so that it fits on the smallest computers. enter.ts starts it in place of `kontiki up`, by start.ts.
 */

import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { RemovalWatch } from '../../../cluster/membership/leave/removal-watch.ts';
import { askConfirmed } from '../../../cluster/membership/replace/confirmed-index.ts';
import { logDamage, noteDamage } from '../../../cluster/membership/replace/log-damage.ts';
import { pollingChannel } from '../../../cluster/upgrade/channels.ts';
import { OwnProgram, replacedCode } from '../../../cluster/upgrade/linux/own-program.ts';
import { NodeUpgrade } from '../../../cluster/upgrade/node.ts';
import { AddressWatch } from '../../../config/address-watch.ts';
import { pathsOf } from '../../../config/paths.ts';
import { ConsensusNode, FileLogStorage } from '../../../consensus/index.ts';
import { readIdentity, removedMessage, saveIdentity } from '../../../data-dir/identity.ts';
import { releaseLock, takeLock } from '../../../data-dir/linux/lock.ts';
import { GossipLoop } from '../../../gossip/gossip-loop.ts';
import { readIfExists, writeDurably } from '../../../host/linux/durable-file.ts';
import { linuxFiles, linuxHost } from '../../../host/linux/index.ts';
import { peerAddress } from '../../../lib/addresses.ts';
import { daemonClock } from '../../../lib/aligned-clock.ts';
import { systemClock } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { createLogger } from '../../../lib/logger.ts';
import { systemRandom } from '../../../lib/random.ts';
import { RepeatingTask } from '../../../lib/repeating-task.ts';
import { version } from '../../../lib/version.ts';
import { LearnedAddresses } from '../../../peer/learned-addresses.ts';
import { readOffered } from '../../../peer/log/snapshot-head.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import { takenByte, VoterRelay } from '../../../peer/voter-relay.ts';
import { type AskPeer, decodeAnswer, encodeQuestion, readQuestion } from '../../../rpc/questions.ts';
import { createTransport } from '../../../transport/index.ts';
import { witnessClient } from '../calls.ts';
import { serveControl } from '../control.ts';
import { OpaqueSnapshot } from '../opaque-snapshot.ts';
import type { WitnessOptions } from '../witness-options.ts';
import { returnPages } from './return-pages.ts';

/** The tick is as in peer-thread.ts. */
const tickMs = 50;
/** Its log is in memory, too. */
const limits = { logEntriesMax: 4_000, logBytesMax: 4 << 20, logFullBytes: 32 << 20 };
const membersEveryMs = 10_000;
const askMs = 3_000;
/** How long a question that is passed on may take. Whoever has asked waits for 10 s. */
const forwardMs = 8_000;
/** The status comes without what another machine does not tell within this time. */
const newsMsMax = 2_000;
const settledMs = 5_000;
const thriftMs = 3_600_000;

const options = JSON.parse(process.argv.at(-1) ?? '') as WitnessOptions;
const paths = pathsOf(options.dataDir);
const clock = daemonClock(process.pid);
const identity = readIdentity(linuxFiles, paths);
if (!identity?.witness) throw new Error(`${options.dataDir} is not a witness's data directory`);
const { id, nodeName, incarnation } = identity;
const logger = createLogger('witness', options.logLevel).child({ node: nodeName });
takeLock(paths);

const transport = await createTransport({
  privateKey: Buffer.from(identity.privateKey, 'base64'),
  listen: [peerAddress(options.nodeIp, options.peerPort)],
  announce: options.externalIp ? [peerAddress(options.externalIp, options.peerPort)] : [],
  logger: logger.child({ part: 'transport' }),
  clock,
});
const learned = new LearnedAddresses();
if (options.hint) learned.hint(options.hint);
/** Machines that hold the log. */
let members = JSON.parse(readIfExists(paths.members) ?? '[]') as Member[];

let fetches = 0;
mkdirSync(paths.store, { recursive: true, mode: 0o700 });
const snapshot = new OpaqueSnapshot({
  file: `${paths.store}/snapshot`,
  async fetch() {
    const { leader } = node.status();
    const able = transport.connected().filter((peer) => members.some((member) => member.id === peer && member.log !== 'called'));
    // The leader has more to do than others, but another one may have a damaged state, and give none.
    able.sort((a, b) => Number(a === leader) - Number(b === leader));
    const from = able[fetches++ % able.length];
    if (from === undefined) throw new Error('no other node is connected');
    return await readOffered(from, await transport.openStream(from, 'state', AbortSignal.timeout(askMs)));
  },
  clock,
  logger,
});
const storage = await FileLogStorage.open(paths.raft);
const ask: AskPeer = (address, request, peer) => transport.ask(address, request, AbortSignal.timeout(askMs), peer);
const expectsLog = identity.logged === true;
const node = new ConsensusNode({
  id,
  bootstrap: false,
  expectsLog,
  confirmed: expectsLog ? await askConfirmed(id, members, ask, systemClock) : undefined,
  isWitness: true,
  storage,
  network: {
    send: (to, frame) => transport.send(to, 'consensus', frame),
    onFrame: (handler) => transport.onFrame('consensus', handler),
    onDisconnect: (handler) => transport.onConnection((peer, connected) => connected || handler(peer)),
  },
  stateMachine: snapshot,
  clock: systemClock,
  random: systemRandom,
  logger: logger.child({ part: 'consensus' }),
  tickMs,
  ...limits,
  onFatal: (error) => void fail(error),
});

const gossip = new GossipLoop({
  options: { id, nodeName, incarnation },
  transport,
  clock,
  logger: logger.child({ part: 'gossip' }),
  own: () => {
    const { term, leader, membership, applied: logged } = node.status();
    const votes = [...membership.voters, ...membership.votersOutgoing].includes(id);
    const formerLeaderMs = Math.floor(node.formerLeaderMs());
    const quorum = { votes, term, logged, formerLeaderMs, ...(leader === undefined ? {} : { leader }) };
    return { stateHashes: [], leaseMs: 0, syncMs: 0, diskLow: false, quorum, version };
  },
  fencedAtMs: () => undefined,
  counts: async () => new Map(),
  onStateJudged: () => undefined,
  onHealth: () => undefined,
  onRevived: () => undefined,
  onAddresses: (peer, addresses) => {
    if (learned.learn(peer, addresses)) transport.setMembers(learned.merge(members));
  },
  holdsLog: (peer) => members.some((member) => member.id === peer),
});
transport.onFrame('gossip', (from, frame) => gossip.receive(from, frame));

function setMembers(next: Member[]): void {
  members = next;
  transport.setMembers(learned.merge(members));
  gossip.setMembers(members);
}

/** Who holds the log by now. Each of them knows. */
const follow = new RepeatingTask({
  clock,
  intervalMs: membersEveryMs,
  async run() {
    for (const peer of transport.connected()) {
      const reply = await transport
        .askMember(peer, encodeQuestion({ type: 'log-members' }), AbortSignal.timeout(askMs))
        .catch(() => undefined);
      const next = reply && decodeAnswer('log-members', reply)?.members;
      if (!next) continue;
      const text = JSON.stringify(next);
      if (text === readIfExists(paths.members)) return;
      writeDurably(paths.members, text);
      return setMembers(next);
    }
  },
  onError: (error) => logger.warn({ error }, 'failed to read the member list; retrying'),
});
node.onChange(() => follow.now());

const removal = new RemovalWatch({
  clock,
  logger,
  refusers: async () => members.filter((member) => transport.refusedBy().includes(member.id)),
  ask,
  onRemoved: (toldBy) => {
    saveIdentity(linuxFiles, paths, { ...identity, removed: true });
    logger.error({ toldBy }, removedMessage(nodeName));
    void stop(0);
  },
});

/** What a machine asks that joins, or has been away. Others know all else. */
transport.onAsk(async (from, request) => {
  const answer = (value: object) => Buffer.from(JSON.stringify(value));
  const refusal = (why: string) =>
    answer({ type: 'refused', message: `${nodeName} is a witness, which ${why}: use another node of the cluster` });
  switch (readQuestion(request)?.type) {
    case 'hello':
      return answer({ type: 'hello', knowsWitness: true });
    case 'logged':
      return answer({ type: 'logged', index: gossip.loggedBy(from) });
    case 'progress': {
      const { role, lastIndex, progress } = node.status();
      return answer({ type: 'progress', ...(role === 'leader' && { leader: { lastIndex, progress } }) });
    }
    case 'join':
    case 'standing':
      return forward(from, request).catch((error: unknown) => refusal(`could not ask a node (${errorMessage(error)})`));
    default:
      return refusal('only votes');
  }
});

/** Passes a question on to a node, as a worker does. The witness may be the only member that another site can reach. */
async function forward(from: string, request: Uint8Array): Promise<Uint8Array> {
  const signal = AbortSignal.timeout(forwardMs);
  const body = { asked: id, from, request: Buffer.from(request).toString('base64') };
  const { answer } = await witnessClient((stop) => relay.open('door-control', stop)).call('POST /cluster/ask', body, signal);
  follow.now();
  return Buffer.from(answer, 'base64');
}

const relay = new VoterRelay({
  linked: () => transport.connected(),
  voters: () => gossip.voters(),
  openStream: (peer, service, signal) => transport.openStream(peer, service, signal),
  clock: systemClock,
  random: systemRandom,
  logger: logger.child({ part: 'relay' }),
});
const remote = (peer?: string) =>
  witnessClient(async (signal) => {
    if (peer === undefined) return relay.open('door-control', signal);
    const stream = await transport.openStream(peer, 'door-control', signal);
    await takenByte(stream, signal);
    return stream;
  });
const upgrade = new NodeUpgrade({
  id,
  program: new OwnProgram(),
  channel: pollingChannel(remote, clock),
  restart: () => void stop(replacedCode),
  clock,
  logger: logger.child({ part: 'upgrade' }),
});
const control = await serveControl({
  host: linuxHost(),
  path: paths.controlSocket,
  async status() {
    const told =
      transport.connected().length > 0
        ? remote()
            .call('GET /upgrade', undefined, AbortSignal.timeout(newsMsMax))
            .then((told) => told.upgrade)
        : undefined;
    const latest = await told?.catch(() => undefined);
    return { nodeName, pid: process.pid, witness: true, consensus: node.status(), ...(latest ? { upgrade: latest } : {}) };
  },
  open: () => relay.open('door-control', AbortSignal.timeout(askMs)),
  onBroken: (error) => logger.debug({ error: errorMessage(error) }, 'control API request aborted'),
});

const addresses = options.isNodeIpGiven
  ? undefined
  : new AddressWatch({
      network: linuxHost().network,
      address: options.nodeIp,
      device: options.nodeInterface,
      onMoved: () => void startAnew("the node's IP address changed"),
      clock,
      logger,
    });

/** Much of what a start has read of Node.js is not needed any more. */
const thrift = new RepeatingTask({
  clock,
  intervalMs: thriftMs,
  run: returnPages,
  onError: (error) => logger.debug({ error: errorMessage(error) }, 'failed to release unused memory'),
});
clock.setTimer(settledMs, () => ending || thrift.start());

let ending: Promise<void> | undefined;

/** Closes everything, once. */
function close(): Promise<void> {
  ending ??= (async () => {
    control.close();
    await Promise.all([addresses?.stop(), follow.stop(), removal.stop(), upgrade.stop(), gossip.stop(), thrift.stop()]);
    await node.stop();
    await storage.close();
    await transport.close();
    releaseLock(paths);
  })();
  return ending;
}

async function stop(code: number): Promise<void> {
  await close().catch((error: unknown) => logger.error({ error }, 'failed to stop cleanly'));
  process.exit(code);
}

async function startAnew(reason: string): Promise<void> {
  if (ending) return;
  logger.warn({ reason }, 'restarting the witness');
  await close();
  const command = [...options.program, ...process.argv.slice(2, -1)];
  process.execve?.(command[0]!, command, process.env as Record<string, string>);
}

/** A witness whose log is lost or damaged must not vote any more under its name. Its next start asks for another one. */
async function fail(error: unknown): Promise<void> {
  logger.error({ error }, 'this witness cannot continue');
  const damage = logDamage(error);
  if (damage === undefined) return stop(70);
  await noteDamage(linuxHost(), paths, identity!, damage);
  await startAnew(damage);
}

for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => void stop(0));
setMembers(members);
try {
  await node.start();
  if (!identity.logged) saveIdentity(linuxFiles, paths, Object.assign(identity, { logged: true }));
  gossip.start();
  follow.start();
  removal.start();
  addresses?.start();
  upgrade.start();
  logger.info({ peer: id }, 'the witness is ready');
  if (process.env.NOTIFY_SOCKET) execFile('systemd-notify', ['--ready'], () => undefined);
} catch (error) {
  await fail(error);
}
