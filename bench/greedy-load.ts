/**
 * The load generator of greedy.ts. Runs in the network of a one-peer local cluster whose directory is the first argument. The
 * operator is a service account in its own thread, with `--clients N` connections (200) and `--objects N` ConfigMaps (3,000);
 * each load lasts `--seconds N` (10). Besides the latency, which other processes inflate, it reports the CPU time of the daemon's
 * main thread until the response.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { Pool } from 'undici';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { peerApiPort, pidOf, readLab } from '../src/local-cluster/state/state.ts';
import { credentialsOf } from './credentials.ts';
import { closedLoop, percentile } from './measure.ts';

interface Flood {
  url: string;
  connect: ReturnType<typeof credentialsOf>;
  load: keyof typeof loads;
  clients: number;
  objects: number;
  seconds: number;
}

const maps = '/api/v1/namespaces/default/configmaps';
/** The request of `kubectl get configmaps -n kube-system`. */
const kubectlGet = '/api/v1/namespaces/kube-system/configmaps?limit=500';
const asTable = { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io,application/json' };
const merge = { 'content-type': 'application/merge-patch+json' };
type Send = ReturnType<typeof sender>['send'];
const loads = {
  'lists everything': (send: Send) => send('GET', maps),
  // Expensive requests with small responses, so that the operator itself is not the bottleneck.
  'searches by label': (send: Send) => send('GET', `${maps}?labelSelector=app%3Dnone`),
  'reads single objects': (send: Send) => send('GET', `${maps}/map-1`),
  'changes objects': (send: Send, number: number, objects: number) =>
    send('PATCH', `${maps}/map-${number % objects}`, { data: { number: String(number) } }, merge),
};

/** Sends requests with these headers; reads each response fully and returns its status code. */
function sender(
  { url, connect }: Pick<Flood, 'url' | 'connect'>,
  connections: number,
  headers: Record<string, string | string[]>,
) {
  const pool = new Pool(url, { connect, connections, allowH2: false });
  const json = { 'content-type': 'application/json' };
  const send = async (method: 'GET' | 'POST' | 'PATCH', path: string, object?: object, type: Record<string, string> = json) => {
    const body = object ? JSON.stringify(object) : null;
    const response = await pool.request({ method, path, headers: { ...type, ...headers }, body });
    for await (const _ of response.body);
    return response.statusCode;
  };
  return { send, close: () => pool.destroy() };
}

if (isMainThread) await main();
else parentPort?.postMessage(await flood(workerData as Flood));

/** The operator's load. */
async function flood({ load, clients, objects, seconds, ...server }: Flood): Promise<{ answers: number; refused: number }> {
  const operator = sender(server, clients, {
    'impersonate-user': 'system:serviceaccount:default:operator',
    'impersonate-group': ['system:serviceaccounts', 'system:authenticated'],
  });
  let [answers, refused] = [0, 0];
  await closedLoop(clients, seconds * 1_000, async (number) => {
    const code = await loads[load](operator.send, number, objects);
    if (answers + refused === 0) parentPort?.postMessage('begun');
    if (code !== 429) answers++;
    else {
      refused++;
      // As Retry-After requests.
      await wait(1_000);
    }
  });
  await operator.close();
  return { answers, refused };
}

async function main(): Promise<void> {
  const { values: request, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      clients: { type: 'string', default: '200' },
      objects: { type: 'string', default: '3000' },
      seconds: { type: 'string', default: '10' },
    },
  });
  const [clients, objects, seconds] = [request.clients, request.objects, request.seconds].map(Number) as [number, number, number];
  const lab = readLab(positionals[0] as string);
  const peer = lab.peers[0] as (typeof lab.peers)[0];
  const server = {
    url: `https://${new LabNetwork(lab.id).peer(peer.number).address}:${peerApiPort}`,
    connect: credentialsOf(lab.dir),
  };
  const admin = sender(server, 16, {});
  await admin.send('POST', '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'bench' },
    subjects: [{ kind: 'Group', name: 'system:authenticated', apiGroup: 'rbac.authorization.k8s.io' }],
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin', apiGroup: 'rbac.authorization.k8s.io' },
  });
  let next = 0;
  const fill = async () => {
    while (next < objects)
      await admin.send('POST', maps, { metadata: { name: `map-${next++}` }, data: { value: 'x'.repeat(1024) } });
  };
  await Promise.all(Array.from({ length: 16 }, fill));
  await admin.close();

  const pid = pidOf(peer);
  const workedMs = () => Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8').split(' ')[0]) / 1e6;
  const ms = (figure: number) => `${figure.toFixed(figure < 10 ? 1 : 0)} ms`;
  console.log(
    `| an operator with ${clients} connections | a person's kubectl get, p50 / p99 | the daemon worked meanwhile | operator's answers, refusals |`,
  );
  console.log('|---|---|---|---|');
  for (const load of [undefined, ...(Object.keys(loads) as Flood['load'][])]) {
    const worker = load && new Worker(new URL(import.meta.url), { workerData: { ...server, load, clients, objects, seconds } });
    if (worker) await once(worker, 'message');
    const flooded = worker && once(worker, 'message');
    const ann = sender(server, 1, { ...asTable, 'impersonate-user': 'ann', 'impersonate-group': 'system:authenticated' });
    const worked: number[] = [];
    const { p50, p99 } = await closedLoop(1, (seconds - 2) * 1_000, async () => {
      const beforeMs = workedMs();
      const code = await ann.send('GET', kubectlGet);
      if (code !== 200) throw new Error(`a person was answered ${code}`);
      worked.push(workedMs() - beforeMs);
    });
    worked.sort((a, b) => a - b);
    const [{ answers, refused }] = (await flooded) ?? [{ answers: 0, refused: 0 }];
    const both = (a: number, b: number) => `${ms(a)} / ${ms(b)}`;
    console.log(
      `| ${load ?? 'does nothing'} | ${both(p50, p99)} | ${both(percentile(worked, 0.5), percentile(worked, 0.99))} | ${answers}, ${refused} |`,
    );
    await ann.close();
  }
}
