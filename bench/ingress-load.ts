/**
 * `npm run bench -- ingress-load`: HTTP/1.1, HTTP/2, WebSocket and TLS requests through an Ingress, while its Deployment rolls
 * and scales, pods are deleted and crash, the certificate changes, and nodes are drained and partitioned. Prints each kind of
 * response, and exits with 1 if a client saw an error or a body arrived twice. `--minutes N` (3).
 * Two failures are tolerated: a mutating request in flight at a pod that crashed or whose node was partitioned, since it must not
 * be retried; and a request that a node accepted just before its partition and never answered (504).
 */
import { spawn } from 'node:child_process';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { busyboxImage, writeImageArchive } from '../scripts/image-archive.ts';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { LabNetwork } from '../src/local-cluster/network.ts';
import type { Pod } from '../src/machinery/kinds/types.ts';
import { Lab } from '../test/support/lab.ts';
import { testCa } from '../test/unit/api/certificates.ts';
import type { LoadReport } from './ingress-load-client.ts';

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '3' } } });
const minutes = Number(values.minutes);
if (!(minutes > 0 && minutes <= 60)) throw new Error('--minutes must be a number up to 60');

/**
 * Records the name of each body received. When asked to stop, it accepts no more connections and finishes its requests. SIGUSR2
 * crashes it.
 */
const serverProgram = `
const http = require('node:http'), fs = require('node:fs'), crypto = require('node:crypto');
const server = http.createServer((request, response) => {
  let size = 0;
  request.on('data', (data) => (size += data.length)).on('end', () => {
    if (request.method === 'POST') fs.appendFileSync(process.argv[1] + '/' + process.env.HOSTNAME, request.headers['x-name'] + '\\n');
    response.end(String(size));
  });
});
server.on('upgrade', (request, socket) => {
  const accept = crypto.createHash('sha1').update(request.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11').digest('base64');
  socket.write(['HTTP/1.1 101 Switching Protocols', 'Connection: Upgrade', 'Upgrade: websocket', 'Sec-WebSocket-Accept: ' + accept, '', ''].join('\\r\\n'));
  socket.on('error', () => {}).pipe(socket);
});
process.on('SIGUSR2', () => process.exit(1)).on('SIGTERM', () => { server.close(() => process.exit()); setTimeout(() => process.exit(), 2000); });
server.listen(8080);`;

const ca = await testCa();
const lab = new Lab();
/** When pods ended abruptly. */
const losses: { of: 'pod' | 'node'; atMs: number; untilMs: number }[] = [];
await lab.up(3);
let failed = false;
try {
  failed = !(await run());
} finally {
  await lab.down();
}
process.exitCode = failed ? 1 : 0;

async function run(): Promise<boolean> {
  const archive = join(lab.dir, 'busybox.tar');
  writeImageArchive(archive, busyboxImage('busybox:1'));
  await lab.kontiki('dev', 'image', 'import', archive);
  const bodies = join(lab.dir, 'bodies');
  mkdirSync(bodies);
  chmodSync(bodies, 0o777);
  await setCertificate();
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects(bodies) }) });
  await lab.ok(['rollout', 'status', 'deployment/load', '--timeout=90s']);
  const net = new LabNetwork(lab.state.id);
  const [served, outside] = [net.peer(1), net.peer(2)];
  const request = ['busybox', 'wget', '-q', '-O', '-', '--header', 'Host: load.test', `http://${served.address}/`];
  await lab.eventually('the first answer', async () =>
    (await inside(outside.netnsFile, request)).includes('0') ? true : undefined,
  );
  const caFile = join(lab.dir, 'authority.pem');
  writeFileSync(caFile, ca.ca);
  const program = fileURLToPath(new URL('ingress-load-client.ts', import.meta.url));
  const args = [`--net=${outside.netnsFile}`, process.execPath, ...process.execArgv, program, served.address, caFile];
  const client = spawn('nsenter', args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const clientOutput = readAll(client.stdout);
  const steps = await disturb(performance.now() + minutes * 60_000);
  client.stdin.end();
  const report = JSON.parse(await clientOutput) as LoadReport;
  const names = (await inside(outside.netnsFile, ['sh', '-c', `cat ${bodies}/*`])).trim().split('\n');
  const twice = names.length - new Set(names).size;
  const counts = [...Map.groupBy(steps, ({ name }) => name)].map(([name, all]) => `${all.length} ${name}`);
  console.log(`${minutes} minutes; ${counts.join(', ')}`);
  for (const [what, count] of Object.entries(report.counts).sort()) console.log(`| ${what} | ${count} |`);
  console.log(`| certificates | ${report.certificates} |`);
  console.log(`| bodies that arrived twice | ${twice} |`);
  // Pods respond at once, so only a silent one makes haproxy time out with 504.
  const isExcused = ({ what, begunMs, endedMs }: LoadReport['failures'][number]) =>
    losses.some(
      ({ of, atMs, untilMs }) =>
        (what.includes('POST') || (of === 'node' && what.endsWith(' 504'))) && begunMs < untilMs && endedMs > atMs,
    );
  const [excused = [], wrong = []] = [true, false].map((is) => report.failures.filter((one) => isExcused(one) === is));
  for (const [how, all] of Object.entries({ excused, error: wrong })) {
    for (const { what, begunMs, endedMs } of all.slice(0, 30)) {
      const during = steps.findLast(({ atMs }) => atMs <= begunMs);
      const sinceMs = begunMs - (during?.atMs ?? begunMs);
      console.log(`${how}: ${what} after ${endedMs - begunMs} ms, begun ${sinceMs} ms after "${during?.name ?? 'the start'}"`);
    }
  }
  console.log(`${wrong.length === 0 ? 'no client saw an error' : `${wrong.length} errors`}; ${excused.length} excused`);
  return wrong.length + twice === 0 && report.certificates > 1;
}

async function setCertificate(): Promise<void> {
  const { cert, key } = await ca.issue('CN=load.test', ['load.test']);
  const secret = {
    ...{ apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/tls', metadata: { name: 'load' } },
    stringData: { 'tls.crt': cert, 'tls.key': key },
  };
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify(secret) });
}

async function inside(netnsFile: string, command: string[]): Promise<string> {
  return readAll(spawn('nsenter', [`--net=${netnsFile}`, ...command], { stdio: ['ignore', 'pipe', 'ignore'] }).stdout);
}

/** Cycles through all pod disruptions until `untilMs`. */
async function disturb(untilMs: number): Promise<{ name: string; atMs: number }[]> {
  const steps: [name: string, run: () => Promise<unknown>][] = [
    ['rollouts', () => lab.ok(['rollout', 'restart', 'deployment/load'])],
    ['changes of scale', () => lab.ok(['scale', 'deployment/load', '--replicas=6'])],
    ['new certificates', setCertificate],
    ['deleted pods', async () => lab.ok(['delete', 'pod', '--wait=false', await aPod()])],
    ['crashes', crash],
    ['nodes cut off', cutOff],
    ['changes of scale', () => lab.ok(['scale', 'deployment/load', '--replicas=3'])],
    ['drained nodes', () => lab.ok(['drain', 'peer-2', '--ignore-daemonsets', '--delete-emptydir-data', '--timeout=60s'])],
    ['rollouts', () => lab.ok(['uncordon', 'peer-2']).then(() => lab.ok(['rollout', 'restart', 'deployment/load']))],
  ];
  const done: { name: string; atMs: number }[] = [];
  for (let index = 0; performance.now() < untilMs; index++) {
    const [name, step] = steps[index % steps.length]!;
    done.push({ name, atMs: Date.now() });
    await step();
    await lab.ok(['rollout', 'status', 'deployment/load', '--timeout=90s']);
    await delay(systemClock, 500);
  }
  return done;
}

async function crash(): Promise<void> {
  const atMs = Date.now();
  await lab.ok(['exec', await aPod(), '--', 'busybox', 'kill', '-USR2', '1']);
  losses.push({ of: 'pod', atMs, untilMs: Date.now() });
}

/** Partitions a node until the others have replaced its pods. */
async function cutOff(): Promise<void> {
  const atMs = Date.now();
  await lab.kontiki('dev', 'cut', '3');
  await lab.ok(['wait', 'node/peer-3', '--for=condition=Ready=Unknown', '--timeout=60s']);
  losses.push({ of: 'node', atMs, untilMs: Date.now() });
  await lab.ok(['rollout', 'status', 'deployment/load', '--timeout=90s']);
  await lab.kontiki('dev', 'heal');
  await lab.ok(['wait', 'node/peer-3', '--for=condition=Ready', '--timeout=60s']);
}

/** The name of a serving pod. */
async function aPod(): Promise<string> {
  const { items } = JSON.parse(await lab.ok(['get', 'pods', '-l', 'app=load', '-o', 'json'])) as { items: Pod[] };
  const serves = ({ metadata, status }: Pod) =>
    !metadata.deletionTimestamp && status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');
  return items.find(serves)!.metadata.name!;
}

/** The pods run the host's Node.js. */
function objects(bodies: string): object[] {
  const labels = { app: 'load' };
  const container = {
    name: 'main',
    image: 'busybox:1',
    command: ['busybox', 'chroot', '/host', process.execPath, '-e', serverProgram, bodies],
    ports: [{ name: 'http', containerPort: 8080 }],
    readinessProbe: { httpGet: { path: '/', port: 'http' }, periodSeconds: 1 },
    volumeMounts: [{ name: 'host', mountPath: '/host' }],
  };
  const spec = {
    terminationGracePeriodSeconds: 5,
    containers: [container],
    volumes: [{ name: 'host', hostPath: { path: '/' } }],
  };
  const backend = { service: { name: 'load', port: { name: 'http' } } };
  const rule = { host: 'load.test', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } };
  return [
    {
      ...{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'load' } },
      spec: { replicas: 3, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    },
    // Without it, a drain may stop the last ready pod.
    {
      ...{ apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata: { name: 'load' } },
      spec: { selector: { matchLabels: labels }, maxUnavailable: 1 },
    },
    {
      ...{ apiVersion: 'v1', kind: 'Service', metadata: { name: 'load' } },
      spec: { selector: labels, ports: [{ name: 'http', port: 80, targetPort: 'http' }] },
    },
    {
      ...{ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' },
      metadata: { name: 'load', annotations: { 'nginx.ingress.kubernetes.io/ssl-redirect': 'false' } },
      spec: { rules: [rule], tls: [{ hosts: ['load.test'], secretName: 'load' }] },
    },
  ];
}
