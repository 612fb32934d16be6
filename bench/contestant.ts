/** A local cluster of three members that speaks the messages of kv-wire.ts. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { poll } from '../src/lib/async/poll.ts';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { KvClient } from './kv-client.ts';
import { closedLoop, type Summary } from './measure.ts';

export interface Contestant {
  readonly name: string;
  /** The members' client ports. */
  readonly ports: readonly number[];
  /** A system call that both writes and syncs, if the members use one. They must use it for nothing else. */
  readonly syncedWrite?: string;
  pid(index: number): number;
  kill(index: number): void;
  /** Restarts the member that was killed, with its data. */
  restart(index: number): Promise<void>;
  close(): void;
}

export interface Figures {
  sequential: Summary;
  sequentialFollower: Summary;
  writers: Record<number, Summary>;
  sequentialRead: Summary;
  readers: Summary;
  watch: Summary;
  syncs: { one: number | undefined; many: number | undefined };
  failoverMs: number[];
}

/** The launcher's flags for the daemon. */
export const daemonFlags = ['--max-semi-space-size=4', '--heap-growing-percent=200', '--disable-warning=ExperimentalWarning'];

/**
 * The warm-up before measuring. Daemons run for months, and V8 optimizes a function after a number of calls, which one client
 * reaches later than many.
 */
export const warmUpMs = (clients: number): number => (clients === 1 ? 30_000 : 10_000);
const value = Buffer.alloc(1024, 'x');
const failoverMsMax = 30_000;

/** Waits until all members agree on a leader, and returns its index. */
export async function leaderOf({ ports }: Contestant): Promise<number> {
  for (;;) {
    for (const [index, port] of ports.entries()) {
      const client = new KvClient(port);
      const isLeader = await client.leads().catch(() => false);
      client.close();
      if (isLeader) return index;
    }
    await delay(systemClock, 20);
  }
}

/** Clients are spread over all members, with two connections to each. */
function clientsOf({ ports }: Contestant): KvClient[] {
  return [...ports, ...ports].map((port) => new KvClient(port));
}

export async function loaded(contestant: Contestant, durationMs: number): Promise<Omit<Figures, 'failoverMs' | 'syncs'>> {
  const leader = await leaderOf(contestant);
  const clients = clientsOf(contestant);
  const put = (name: string) => (number: number) =>
    (clients[number % clients.length] as KvClient).put(`/${name}/${number % 5_000}`, value);
  const through = (index: number, name: string) => (number: number) =>
    (clients[index] as KvClient).put(`/${name}/${number % 5_000}`, value);
  const follower = leader === 0 ? 1 : 0;
  const warmed = async (count: number, call: (number: number) => Promise<void>) => {
    await closedLoop(count, warmUpMs(count), call);
    return await closedLoop(count, durationMs, call);
  };
  try {
    await closedLoop(64, warmUpMs(64), put('warm'));
    const get = (index?: number) => async (number: number) => {
      const found = await (clients[index ?? number % clients.length] as KvClient).get(`/warm/${number % 100}`);
      if (found?.length !== value.length) throw new Error('a read did not give what was written');
    };
    return {
      sequential: await warmed(1, through(leader, 'leader')),
      sequentialFollower: await warmed(1, through(follower, 'follower')),
      writers: { 64: await warmed(64, put('w64')), 256: await warmed(256, put('w256')) },
      sequentialRead: await warmed(1, get(follower)),
      readers: await warmed(64, get()),
      watch: await warmed(1, await eventOfPut(clients[follower] as KvClient, clients[leader] as KvClient)),
    };
  } finally {
    for (const client of clients) client.close();
  }
}

/** The latency from a put through one member to its event at another. */
async function eventOfPut(watcher: KvClient, writer: KvClient): Promise<(number: number) => Promise<void>> {
  let arrived: () => void = () => undefined;
  await watcher.watch('/watched/', () => arrived());
  return async (number) => {
    const event = new Promise<void>((resolve) => {
      arrived = resolve;
    });
    await Promise.all([writer.put(`/watched/${number}`, value), event]);
  };
}

/** Sync system calls per write over all members, counted by strace. Undefined if strace cannot attach. */
export async function syncsPerWrite(contestant: Contestant, clientCount: number, writes: number): Promise<number | undefined> {
  const pids = contestant.ports.flatMap((_, index) => ['-p', String(contestant.pid(index))]);
  const calls = ['fdatasync', 'fsync', contestant.syncedWrite ?? []].flat();
  const tracer = spawn('strace', ['-f', '-c', '-e', `trace=${calls}`, ...pids], { stdio: ['ignore', 'ignore', 'pipe'] });
  const failed = once(tracer, 'error').then(() => undefined);
  let straceOutput = '';
  tracer.stderr.on('data', (chunk: Buffer) => {
    straceOutput += chunk;
  });
  const closed = once(tracer, 'close').then(() => straceOutput);
  const reported = poll(
    { clock: systemClock, intervalMs: 20, timeoutMs: 5_000 },
    () => straceOutput.split(' attached').length > 3,
  );
  const attached = Promise.race([failed, closed.then(() => undefined), reported]);
  if (!(await attached)) return undefined;
  const clients = clientsOf(contestant);
  let left = writes;
  await Promise.all(
    Array.from({ length: clientCount }, async (_, index) => {
      while (left-- > 0) await (clients[index % clients.length] as KvClient).put(`/traced/${left}`, value);
    }),
  );
  for (const client of clients) client.close();
  tracer.kill('SIGINT');
  const row = new RegExp(`^\\s*[\\d.]+\\s+[\\d.]+\\s+\\d+\\s+(\\d+)\\s+(?:\\d+\\s+)?(?:${calls.join('|')})$`, 'gm');
  const counts = [...(await closed).matchAll(row)];
  return counts.length === 0 ? undefined : counts.reduce((sum, [, count]) => sum + Number(count), 0) / writes;
}

/** The time from kill -9 of the leader to the first put that another member acknowledges. A new put starts every 10 ms. */
export async function failover(contestant: Contestant): Promise<number> {
  const leader = await leaderOf(contestant);
  const others = contestant.ports.filter((_, index) => index !== leader).map((port) => new KvClient(port));
  for (const other of others) await other.put('/failover/before', value);
  const over = new AbortController();
  const startedMs = performance.now();
  contestant.kill(leader);
  const tookMs = await new Promise<number>((resolve, reject) => {
    let count = 0;
    const timer = setInterval(() => {
      if (performance.now() - startedMs > failoverMsMax) reject(new Error(`${contestant.name}: no write after the leader died`));
      const signal = AbortSignal.any([over.signal, AbortSignal.timeout(3_000)]);
      const attempt = (others[count % others.length] as KvClient).put(`/failover/${count++}`, value, signal);
      attempt.then(
        () => resolve(performance.now() - startedMs),
        () => undefined, // Expected until there is a leader.
      );
    }, 10);
    over.signal.addEventListener('abort', () => clearInterval(timer));
  }).finally(() => over.abort());
  for (const other of others) other.close();
  await contestant.restart(leader);
  await caughtUp(contestant);
  return tookMs;
}

/** Waits until every member has acknowledged a write, and gives the rest a moment to catch up. */
async function caughtUp(contestant: Contestant): Promise<void> {
  for (const port of contestant.ports) {
    for (let done = false; !done;) {
      // A connection that was refused cannot be reused.
      const client = new KvClient(port);
      done = await client.put('/ready', value, AbortSignal.timeout(1_000)).then(
        () => true,
        () => false, // Not ready yet.
      );
      client.close();
      if (!done) await delay(systemClock, 20);
    }
  }
  await delay(systemClock, 300);
}

export const ready = caughtUp;
