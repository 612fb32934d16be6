/**
 * Measures real local clusters. Prints Markdown rows. Everything shares one host, so compare ratios, not absolute times.
 * `placing`: one peer with simulated nodes; scheduling throughput, its cost to the leader, and the time for a Deployment of 50.
 * `placing PODS/NODES …`: only these rounds, see placing.ts.
 * `peers`: three peers; memory, startup, pods, writes, failover.
 * Without an argument, both.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { pidOf } from '../src/local-cluster/state/state.ts';
import { createHttpClient } from '../src/machinery/client/http-client.ts';
import { configMaps, deployments, pods } from '../src/machinery/resources/resources.ts';
import { Lab } from '../test/support/lab.ts';
import { credentialsOf } from './credentials.ts';
import { EtcdCluster } from './etcd.ts';
import { KvClient } from './kv-client.ts';
import { closedLoop, median, percentile, type Summary } from './measure.ts';
import { importBusybox, podStartTimes } from './pod-starts.ts';
import { cpuNs, treeOf } from './process-usage.ts';

const lab = new Lab();
const value = 'x'.repeat(1024);
/** V8 is still compiling hot code during the first minute. */
const idle = { afterMs: 60_000, watchedMs: 30_000 };
const row = (what: string, figure: string) => console.log(`| ${what} | ${figure} |`);
const ms = (figure: number) => `${figure.toFixed(figure < 10 ? 2 : 0)} ms`;
const summary = ({ p50, p99, ratePerSecond }: Summary) => `p50 ${ms(p50)}, p99 ${ms(p99)}, ${ratePerSecond.toFixed(0)}/s`;

/** A process's memory in MB: its private pages, and shared file pages. */
function memoryMb(pid: number): { own: number; shared: number } {
  const text = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8');
  const field = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1] ?? Number.NaN) / 1024;
  return { own: field('Private_Dirty') + field('Private_Clean'), shared: field('Shared_Clean') + field('Shared_Dirty') };
}

function reportMemory(): void {
  for (const peer of lab.state.peers) {
    const daemon = pidOf(peer) as number;
    const parts = treeOf(daemon).map((pid) => {
      const name = readFileSync(`/proc/${pid}/cmdline`, 'utf8').match(/(main|agent|executor)(?=\.js)/)?.[1] ?? 'child';
      return { name: name === 'main' ? 'daemon' : name, ...memoryMb(pid) };
    });
    const list = parts
      .map(({ name, own, shared }) => `${name} ${(own + shared).toFixed(0)} (${own.toFixed(0)} its own)`)
      .join(', ');
    // The shared part is the binary, which a host holds in memory once.
    const once = parts.reduce((sum, part) => sum + part.own, 0) + Math.max(...parts.map((part) => part.shared));
    row(`idle memory of ${peer.name}, MB resident`, `${list}; all, shared pages counted once: ${once.toFixed(0)}`);
  }
}

/** The idle CPU time of all processes of each node. */
async function reportIdleCpu(): Promise<void> {
  await delay(systemClock, idle.afterMs);
  const used = () => lab.state.peers.map((peer) => treeOf(pidOf(peer)!).reduce((sum, pid) => sum + cpuNs(pid), 0));
  const before = used();
  await delay(systemClock, idle.watchedMs);
  const shares = used().map((ns, index) => `${((ns - before[index]!) / idle.watchedMs / 1e4).toFixed(1)} %`);
  row('CPU of idle nodes, of one core', shares.join(', '));
}

function clientOf(peer: number): ReturnType<typeof createHttpClient> {
  return createHttpClient({ url: `https://127.0.0.1:${lab.state.peers[peer - 1]?.localPort}`, ...credentialsOf(lab.dir) });
}

async function measurePods(): Promise<void> {
  const samples = await podStartTimes(lab, 20);
  row('pod, create to Running, 20 one after the other', `p50 ${ms(median(samples))}, max ${ms(Math.max(...samples))}`);
}

async function measureWrites(): Promise<void> {
  const leader = await lab.leader();
  const follower = leader === 1 ? 2 : 1;
  const create = (client: ReturnType<typeof createHttpClient>, prefix: string) => async (number: number) => {
    await client.create(configMaps, { metadata: { name: `${prefix}-${number}` }, data: { value } }, { namespace: 'default' });
  };
  for (const [title, peer] of [
    ['the leader', leader],
    ['a follower', follower],
  ] as const) {
    const client = clientOf(peer);
    const name = title.replace(' ', '-');
    row(`ConfigMap of 1 KiB, one client through ${title}`, summary(await closedLoop(1, 5_000, create(client, `${name}-one`))));
    row(`ConfigMap of 1 KiB, 64 clients through ${title}`, summary(await closedLoop(64, 8_000, create(client, `${name}-many`))));
    client.close();
  }
}

async function measureEtcd(): Promise<void> {
  const etcd = await EtcdCluster.start();
  const client = new KvClient(etcd.ports[0] as number);
  try {
    const put = (prefix: string) => (number: number) => client.put(`/${prefix}/${number}`, Buffer.from(value));
    row('etcd of three members, put of 1 KiB over gRPC, one client', summary(await closedLoop(1, 5_000, put('one'))));
    row('etcd of three members, the same with 64 clients', summary(await closedLoop(64, 8_000, put('many'))));
  } finally {
    client.close();
    etcd.close();
  }
}

/** The time from the kill to the first write that another peer acknowledges. */
async function measureFailover(): Promise<void> {
  const samples: number[] = [];
  for (let round = 0; round < 10; round++) {
    const leader = await lab.leader();
    const client = clientOf(leader === 1 ? 2 : 1);
    const peer = lab.state.peers[leader - 1];
    await client.create(configMaps, { metadata: { name: `before-${round}` } }, { namespace: 'default' });
    const startedMs = performance.now();
    process.kill(pidOf(peer as NonNullable<typeof peer>) as number, 'SIGKILL');
    await client.create(configMaps, { metadata: { name: `after-${round}` } }, { namespace: 'default' });
    samples.push(performance.now() - startedMs);
    client.close();
    await lab.kontiki('dev', 'start', String(leader));
    await lab.eventually('three voters that are up to date', async () =>
      (await lab.status()).every((one) => one.alive && one.role) ? true : undefined,
    );
  }
  samples.sort((a, b) => a - b);
  row(
    'no write possible after kill -9 of the leader, 10 runs',
    `p50 ${ms(percentile(samples, 0.5))}, most ${ms(samples.at(-1) ?? Number.NaN)}`,
  );
}

/** Pods/nodes, run in order on the same cluster. */
const allRounds = ['1000/100', '10000/100', '10000/100/waiting', '1000/1000', '10000/1000', '10000/1000/waiting'];

async function measurePlacing(): Promise<void> {
  await lab.up(1);
  try {
    await importBusybox(lab);
    await measureDeployment();
    const inBridge = [`--net=${new LabNetwork(lab.state.id).bridgeFile}`, process.execPath, ...process.execArgv];
    const load = [new URL('placing.ts', import.meta.url).pathname, lab.dir, ...(rounds.length > 0 ? rounds : allRounds)];
    const { status } = spawnSync('nsenter', [...inBridge, ...load], { stdio: 'inherit' });
    if (status !== 0) throw new Error('placing.ts failed');
  } finally {
    await lab.kontiki('dev', 'down');
  }
}

/** Real containers on the single node. */
async function measureDeployment(): Promise<void> {
  const client = lab.client();
  const labels = { app: 'fifty' };
  const containers = [{ name: 'a', image: 'busybox:1', command: ['sleep', '1000'] }];
  const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers } };
  const options = { namespace: 'default' };
  const startedMs = performance.now();
  const spec = { replicas: 50, selector: { matchLabels: labels }, template };
  await client.create(deployments, { metadata: { name: 'fifty' }, spec }, options);
  while ((await client.get(deployments, 'fifty', options)).status?.availableReplicas !== 50) await delay(systemClock, 50);
  const availableMs = performance.now() - startedMs;
  await client.patch(deployments, 'fifty', 'merge', { spec: { replicas: 0 } }, options);
  const scaledMs = performance.now();
  while ((await client.list(pods, { ...options, labelSelector: 'app=fifty' })).items.length > 0) await delay(systemClock, 50);
  row('Deployment of 50 available / gone after scaling to 0', `${ms(availableMs)} / ${ms(performance.now() - scaledMs)}`);
  await client.delete(deployments, 'fifty', options);
  client.close();
}

async function measurePeers(): Promise<void> {
  const startedMs = performance.now();
  await lab.up();
  row(
    '`dev up` of three peers to three Ready nodes, build included when needed',
    `${((performance.now() - startedMs) / 1000).toFixed(1)} s`,
  );
  await delay(systemClock, 10_000);
  reportMemory();
  await reportIdleCpu();
  await importBusybox(lab);
  await measurePods();
  await measureWrites();
  await measureFailover();
  await measureEtcd();
}

const [part, ...rounds] = process.argv.slice(2);
if (part !== undefined && part !== 'placing' && part !== 'peers') throw new Error('the parts are placing and peers');
console.log('| what | figure |\n|---|---|');
try {
  if (part !== 'peers') await measurePlacing();
  if (part !== 'placing') await measurePeers();
} finally {
  await lab.down();
}
