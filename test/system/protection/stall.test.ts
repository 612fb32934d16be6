/** Three real peer threads under one main thread, which then stalls in the worst possible ways. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { ConsensusStatus, Entry } from '../../../src/consensus/types.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { threadRunner } from '../../../src/peer/linux/thread-runner.ts';
import { PeerThread } from '../../../src/peer/peer-thread-handle.ts';
import { encodeTransaction, Store } from '../../../src/store/index.ts';
import { generateIdentity } from '../../../src/transport/index.ts';
import { untilWith } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';

const stall = suite('a stall of the main thread');
const dir = mkdtempSync(join(tmpdir(), 'ktk-stall-'));
const stallMs = 10_000;
/** Reports come twice a second. A longer gap means that the host starved the peer threads. */
const gapMsMax = 800;
/** The number of rounds with unchanged peers that suffices if the host starved the threads in each. */
const roundsEnough = 3;
/** The limit of retries when the peers changed in a starved round. */
const roundsMax = 10;

interface Peer {
  id: string;
  thread: PeerThread;
  store: Store;
  /** While set, entries are not accepted. */
  held: Promise<void> | undefined;
  fatal: string[];
  /** The wall-clock times of the peer thread's health reports. */
  reportsMs: number[];
}

let peers: Peer[] = [];
let writes = 0;

async function startPeer(number: number): Promise<Peer> {
  const { id, privateKey } = await generateIdentity();
  const directory = join(dir, String(number));
  const store = await Store.open();
  const peer: Peer = { id, store, held: undefined, fatal: [], reportsMs: [] } as unknown as Peer;
  peer.thread = new PeerThread(
    {
      id,
      privateKey: Buffer.from(privateKey).toString('base64'),
      incarnation: 1,
      nodeName: `peer-${number}`,
      dataDir: directory,
      nodeIp: '127.0.0.1',
      peerPort: 0,
      raftDir: `${directory}-raft`,
      agentSocket: `${directory}-agent`,
      streamsSocket: `${directory}-streams`,
      leaseSocket: `${directory}-lease`,
      imagesSocket: `${directory}-images`,
      aloneFile: `${directory}-alone`,
      awayFile: `${directory}-away`,
      rpcSocket: `${directory}-rpc`,
      durable: store.durable(),
      logLevel: 'error',
    },
    store,
    {
      onEntries: async (entries: Entry[]) => {
        await peer.held;
        store.apply(entries);
      },
      beforeRestore: async () => undefined,
      onRestored: () => undefined,
      distrusted: () => undefined,
      onStateJudged: () => undefined,
      onChanged: () => undefined,
      onHealth: (views) => void peer.reportsMs.push(views[0]!.lastHeartbeatMs),
      onFatal: (message) => void peer.fatal.push(message),
      onRequest: async () => new Uint8Array(),
    },
    systemClock,
    threadRunner(),
  );
  return peer;
}

const statuses = (): Promise<ConsensusStatus[]> => Promise.all(peers.map(({ thread }) => thread.call('status', null)));

const until = untilWith({ timeoutMs: 120_000, intervalMs: 50, ignoresErrors: true });

const agreed = () =>
  until('one leader of three voters', async () => {
    const all = await statuses();
    const [first] = all;
    const same = all.every(
      ({ leader, term, membership }) => leader === first?.leader && term === first?.term && membership.voters.length === 3,
    );
    return same && first?.leader !== undefined ? { leader: first.leader, term: first.term } : undefined;
  });

stall.before(async () => {
  peers = await Promise.all([1, 2, 3].map(startPeer));
  const members = await Promise.all(
    peers.map(async ({ id, thread }, i) => ({ id, nodeName: `peer-${i + 1}`, addresses: await thread.call('addresses', null) })),
  );
  await Promise.all(peers.map(({ thread }, i) => thread.call('start', { members, bootstrap: i === 0, expectsLog: false })));
  const [first, ...others] = peers;
  for (const { id } of others) {
    for (const type of ['addLearner', 'promote'] as const) {
      await until(type, async () => {
        await first!.thread.changeMembership({ type, peer: id });
        return true;
      });
    }
  }
  await agreed();
});

stall.after(async () => {
  await Promise.all(peers.map(({ thread }) => thread.stop()));
  rmSync(dir, { recursive: true, force: true });
});

/** Whether no peer thread was starved. A starved round proves nothing about the main thread. */
function ranThroughout(fromMs: number, toMs: number): boolean {
  return peers.every(({ reportsMs }) => {
    const within = [fromMs, ...reportsMs.filter((atMs) => atMs > fromMs && atMs < toMs), toMs];
    return within.every((atMs, i) => i === 0 || atMs - within[i - 1]! <= gapMsMax);
  });
}

/** Asserts that leader and term are unchanged after `run`. Repeats if the reports show that the host starved the threads. */
async function assertStableLeader(run: () => Promise<void>): Promise<void> {
  for (let round = 1; ; round++) {
    const before = await agreed();
    const fromMs = Date.now();
    // Writes fail too when the leader changes.
    const failure = await run().then(
      () => undefined,
      (error: unknown) => error,
    );
    const toMs = Date.now();
    const after = await agreed();
    const isSame = failure === undefined && after.leader === before.leader && after.term === before.term;
    const counts = ranThroughout(fromMs, toMs);
    if (isSame && (counts || round >= roundsEnough)) return;
    if (isSame || (!counts && round < roundsMax)) continue;
    if (failure !== undefined) throw failure;
    assert.equal(after, before);
  }
}

const write = (key: string) =>
  encodeTransaction({
    requestId: key,
    conditions: [],
    operations: [{ type: 'put', key, value: Buffer.from('v') }],
  });

stall('ten seconds without any main thread cost the leader nothing: the same leader, the same term', async () => {
  await assertStableLeader(async () => {
    const inFlight = peers.map(({ thread }) => thread.propose(write(`/stalled/${++writes}`)));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stallMs);
    await Promise.all(inFlight);
  });
  for (const { fatal } of peers) assert.equal(fatal, []);
});

stall('a store that takes no entries holds up neither heartbeats nor commits, and takes them all afterwards', async () => {
  await assertStableLeader(async () => {
    const released = Promise.withResolvers<void>();
    for (const peer of peers) peer.held = released.promise;
    const started = performance.now();
    try {
      // Longer than any election timeout: a leader whose apply loop blocked its heartbeats would be replaced.
      while (performance.now() - started < 3_000) {
        await peers[writes % 3]!.thread.propose(write(`/held/${++writes}`));
        await delay(systemClock, 5);
      }
    } finally {
      released.resolve();
      for (const peer of peers) peer.held = undefined;
    }
    await until('all entries', async () =>
      peers.every(({ store }) => store.get(`/held/${writes}`) !== undefined) ? true : undefined,
    );
  });
  assert.is(new Set(peers.map(({ store }) => store.list('/held/').records.length)).size, 1);
});

stall.run();
