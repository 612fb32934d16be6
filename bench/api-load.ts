/**
 * The load generator of api.ts. Runs in the network of a one-peer local cluster whose directory is the first argument. Prints
 * Markdown rows.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import http2 from 'node:http2';
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Pool } from 'undici';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { peerApiPort, pidOf, readLab } from '../src/local-cluster/state/state.ts';
import { credentialsOf } from './credentials.ts';
import { LeanClient } from './lean-client.ts';
import { closedLoop, percentile, runConcurrently, type Summary } from './measure.ts';
import { Stalls } from './stalls.ts';
import { writtenBytes } from './written-bytes.ts';

const { values: request, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    tool: { type: 'string' },
    objects: { type: 'string', default: '50000' },
    pods: { type: 'string', default: '10000' },
    watchers: { type: 'string', default: '1000' },
  },
});
const [objectCount, podCount, watcherCount] = [request.objects, request.pods, request.watchers].map(Number) as [
  number,
  number,
  number,
];
const namespace = 'default';
const value = 'x'.repeat(1024);
const typed = { apiVersion: 'v1', kind: 'ConfigMap' };
const lab = readLab(positionals[0] as string);
const peer = lab.peers[0] as (typeof lab.peers)[0];
const url = `https://${new LabNetwork(lab.id).peer(peer.number).address}:${peerApiPort}`;
const kubeconfig = readFileSync(`${lab.dir}/kubeconfig`, 'utf8');
const row = (what: string, figure: string) => console.log(`| ${what} | ${figure} |`);
const ms = (figure: number) => `${figure.toFixed(figure < 10 ? 2 : 0)} ms`;
const latency = ({ p50, p99 }: Summary) => `p50 ${ms(p50)}, p99 ${ms(p99)}`;

const tls = credentialsOf(lab.dir);
// undici needs half the CPU time of Node's own client, which matters on a host shared with the daemon.
const client = new Pool(url, { connect: tls, allowH2: false });
const creator = await LeanClient.open(url, tls, 32);
const headers = { 'content-type': 'application/json', accept: 'application/json' };
const send = async (method: 'GET' | 'POST' | 'PUT', path: string, object?: object) => {
  const { statusCode, body } = await client.request({ method, path, headers, body: object ? JSON.stringify(object) : null });
  const response = await body.text();
  if (statusCode >= 300) throw new Error(`${method} ${path} was answered ${statusCode}: ${response}`);
};
// The window sizes of Go's client, as in kubectl and operators. Node's smaller ones would stall long lists.
const sessions = [0, 1, 2, 3].map(() => http2.connect(url, { ...tls, settings: { initialWindowSize: 4 << 20 } }));
for (const session of sessions) {
  session.setMaxListeners(0);
  session.once('connect', () => session.setLocalWindowSize(1 << 30));
}

/** Reads the whole response and returns its length in bytes. */
const read = (path: string, accept: string, take: (chunk: Buffer) => void = () => undefined) =>
  new Promise<number>((resolve, reject) => {
    const stream = (sessions[0] as http2.ClientHttp2Session).request({ ':path': path, accept });
    let bytes = 0;
    stream.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      take(chunk);
    });
    stream.on('error', reject);
    stream.on('end', () => resolve(bytes));
  });
const sendRequest = async (path: string) => {
  const chunks: Buffer[] = [];
  await read(path, 'application/json', (chunk) => chunks.push(chunk));
  return Buffer.concat(chunks).toString();
};
const stalls = new Stalls(() => sendRequest('/metrics'));
const memoryMb = () => {
  return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pidOf(peer)}/status`, 'utf8'))?.[1]) / 1024;
};
const createMap = (prefix: string) => (number: number) =>
  creator.create(pathOf('configmaps'), { ...typed, metadata: { name: `${prefix}-${number}` }, data: { value } });

console.log('| what | figure |\n|---|---|');
await closedLoop(16, 4_000, createMap('warm'));
await stalls.longest();
const writtenBefore = writtenBytes(lab.dir);
const one = await closedLoop(1, 3_000, createMap('one'));
row('create of a 1 KiB ConfigMap, one client', latency(one));
// The state lags the log by two seconds.
await wait(3_000);
row('written to the disk for each of them', `${((writtenBytes(lab.dir) - writtenBefore) / one.count / 1e3).toFixed(1)} KB`);
const get = () => send('GET', `${pathOf('configmaps')}/one-0`);
row('get, one client', latency(await closedLoop(1, 3_000, get)));
const update = async (number: number) => {
  const data = { value, number: String(number) };
  await send('PUT', `${pathOf('configmaps')}/one-1`, { ...typed, metadata: { name: 'one-1' }, data });
};
row('update, one client', latency(await closedLoop(1, 3_000, update)));
row(
  'list of 100, one client',
  latency(await closedLoop(1, 2_000, async () => void (await sendRequest(pathOf('configmaps', 100))))),
);
const rate = ({ ratePerSecond, p50, p99 }: Summary) => `${ratePerSecond.toFixed(0)} per s (p50 ${ms(p50)}, p99 ${ms(p99)})`;
row('creates, 32 clients', rate(await closedLoop(32, 5_000, createMap('many'))));
row('gets, 32 clients', rate(await closedLoop(32, 3_000, get)));
row('longest stall of the event loop in all that', await stalls.longest());

const latencies: number[] = [];
let arrived: () => void = () => undefined;
let left = 0;
await Promise.all(
  Array.from({ length: watcherCount }, (_, index) => {
    const stream = (sessions[index % sessions.length] as http2.ClientHttp2Session).request({
      ':path': `/api/v1/namespaces/${namespace}/configmaps?watch=1&fieldSelector=metadata.name%3Dfan`,
    });
    stream.on('error', () => undefined); // The streams end with the sessions.
    stream.on('data', () => {
      if (--left === 0) arrived();
    });
    return new Promise((resolve) => stream.on('response', resolve));
  }),
);
row(`longest stall of the event loop while ${watcherCount} watches begin at once`, await stalls.longest());
for (let number = 0; number < 50; number++) {
  left = watcherCount;
  const all = new Promise<void>((resolve) => {
    arrived = resolve;
  });
  const object = { ...typed, metadata: { name: 'fan' }, data: { value, number: String(number) } };
  const startedMs = performance.now();
  if (number === 0) await send('POST', pathOf('configmaps'), object);
  else await send('PUT', `${pathOf('configmaps')}/fan`, object);
  await all;
  latencies.push(performance.now() - startedMs);
}
latencies.sort((a, b) => a - b);
row(`write to the last of ${watcherCount} watchers`, `p50 ${ms(percentile(latencies, 0.5))}, most ${ms(latencies.at(-1) ?? 0)}`);
row('longest stall of the event loop meanwhile', await stalls.longest());
for (const session of sessions.slice(1)) {
  const closed = once(session, 'close');
  session.destroy();
  await closed;
}
row('longest stall of the event loop while their connections end, one after the other', await stalls.longest());

const spec = { nodeSelector: { 'bench/none': 'true' }, containers: [{ name: 'a', image: 'busybox:1' }] };
await runConcurrently(32, podCount, async (number) => {
  const metadata = { name: `pod-${number}`, labels: { app: 'bench' } };
  await send('POST', pathOf('pods'), { apiVersion: 'v1', kind: 'Pod', metadata, spec });
});
await settled();
row(`longest stall of the event loop while ${podCount} pods are created`, await stalls.longest());
const table = 'application/json;as=Table;v=v1;g=meta.k8s.io,application/json';
for (const [name, accept] of [
  ['JSON', 'application/json'],
  ['Table', table],
] as const) {
  const bytes = await read(pathOf('pods'), accept);
  const list = await closedLoop(1, 3_000, async () => void (await read(pathOf('pods'), accept)));
  row(`list of ${podCount} pods as ${name}, ${(bytes / 1e6).toFixed(1)} MB`, latency(list));
  row('longest stall of the event loop meanwhile', await stalls.longest());
}
await runConcurrently(32, Math.max(0, objectCount - podCount), createMap('fill'));
row(`memory of the daemon with ${objectCount} objects of 1 KiB and more`, `${memoryMb().toFixed(0)} MB resident`);
row('longest stall of the event loop while the others of them are created', await stalls.longest());
stalls.close();
await client.close();
creator.close();
for (const session of sessions) session.destroy();
if (request.tool) runTool(request.tool);

function pathOf(resource: string, limit?: number): string {
  return `/api/v1/namespaces/${namespace}/${resource}${limit === undefined ? '' : `?limit=${limit}`}`;
}

/** Resolves after half a second without writes: the scheduler handles pods long after their creation. */
async function settled(): Promise<void> {
  let before: string | undefined;
  for (;;) {
    const { metadata } = JSON.parse(await sendRequest(pathOf('pods', 1))) as { metadata: { resourceVersion: string } };
    if (metadata.resourceVersion === before) return;
    before = metadata.resourceVersion;
    await wait(500);
  }
}

function runTool(tool: string): void {
  const file = `${lab.dir}/kubeconfig.direct`;
  writeFileSync(file, kubeconfig.replace(/server: .*/, `server: ${url}`), { mode: 0o600 });
  for (const words of [
    ['latency'],
    ['throughput', '--clients', '32', '--n', '3000'],
    ['watch', '--watchers', '20', '--n', '200'],
  ]) {
    const { stdout, stderr } = spawnSync(process.execPath, [tool, ...words, '--kubeconfig', file], { encoding: 'utf8' });
    console.log(`\n${words.join(' ')}:\n${stdout}${stderr}`);
  }
}
