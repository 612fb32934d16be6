/**
 * `npm run test:long -- service-faults [--minutes M] [--seed S] [--nodes N]`, as root: five nodes (or N), each with clients of
 * every kind of Service, and pods protected by a NetworkPolicy, while nodes are killed, frozen and partitioned and pods are
 * replaced. A client may fail only while it or a ready pod is cut off. Exits with 1 on any other failure.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { nginxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { Lab } from '../../support/lab.ts';

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '5' },
    minutes: { type: 'string', default: '3' },
    seed: { type: 'string', default: String(Date.now() % 100_000) },
  },
});
const [minutes, seed, nodeCount] = [values.minutes, values.seed, values.nodes].map(Number) as [number, number, number];
if (!(minutes > 0) || !Number.isInteger(seed) || !Number.isInteger(nodeCount) || nodeCount < 3) {
  console.error('usage: npm run test:long -- service-faults [--minutes M] [--seed S] [--nodes N], with three nodes at least');
  process.exit(2);
}

const image = 'nginx:1';
/** The time for the other nodes to detect a dead node and update their rules; longer under load. */
const noticeMs = 6_000;
/** Servers on a busy host may take seconds to respond. A request to a pod that is gone is never answered. */
const timeoutMs = 10_000;

const neighbour = "neighbour's port";
const nextTo = (node: number) => (node % nodeCount) + 1;

/** A failed client attempt. */
interface Failure {
  nodeIndex: number;
  name: string;
  problem: string;
  fromMs: number;
  toMs: number;
}

/** On a busy host, pods without a CPU request may wait for seconds. */
const resources = { requests: { cpu: '100m' } };
const podOf = (app: string, command: string, more: object = {}) => ({
  metadata: { labels: { app } },
  spec: {
    terminationGracePeriodSeconds: 25,
    containers: [{ name: 'a', image, resources, command: ['sh', '-c', command], ...more }],
  },
});
/** Terminating pods keep serving until no node routes to them, which takes seconds under load. */
const answering = {
  lifecycle: { preStop: { exec: { command: ['sleep', '20'] } } },
  readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 },
};
/** A long accept queue: when a slow server's queue is full, the kernel drops packets as a bad network would. */
const serve = "exec nginx -g 'daemon off;'";
const workload = (name: string, replicas: number, template: object) => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name },
  spec: { replicas, selector: { matchLabels: { app: name } }, template, strategy: { rollingUpdate: { maxUnavailable: 0 } } },
});
const service = (name: string, app: string, spec: object = {}) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name },
  spec: { selector: { app }, ports: [{ port: 80 }], ...spec },
});
/** Logs whenever it reaches the protected pod. */
const probeVault = 'while :; do wget -q -O /dev/null http://vault && echo reached; sleep 0.5; done';

async function prepare(lab: Lab): Promise<void> {
  const file = `${lab.dir}/image.tar`;
  writeImageArchive(file, nginxImage(image, 'here'));
  await lab.kontiki('dev', 'image', 'import', file);
  const onlyFriends = {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: 'vault' },
    spec: {
      podSelector: { matchLabels: { app: 'vault' } },
      ingress: [{ from: [{ podSelector: { matchLabels: { app: 'friend' } } }] }],
    },
  };
  const items = [
    onlyFriends,
    workload('web', nodeCount, podOf('web', serve, answering)),
    workload('vault', 2, podOf('vault', serve, answering)),
    workload('friend', 2, podOf('friend', probeVault)),
    workload('stranger', nodeCount, podOf('stranger', probeVault)),
    service('web', 'web'),
    service('open', 'web', { type: 'NodePort', ports: [{ port: 80, nodePort: 30_080 }] }),
    service('headless', 'web', { clusterIP: 'None' }),
    service('sticky', 'web', { sessionAffinity: 'ClientIP' }),
    service('vault', 'vault'),
  ];
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  for (const name of ['web', 'vault', 'friend', 'stranger'])
    await lab.ok(['rollout', 'status', `deployment/${name}`, '--timeout=120s'], { timeoutMs: 130_000 });
}

/** Starts one node's clients. Resolves when each has got a response. */
async function watchFrom(lab: Lab, node: number, ips: Record<string, string>, failures: Failure[]): Promise<ChildProcess> {
  const network = new LabNetwork(lab.state.id);
  const next = network.peer(nextTo(node)).address;
  const targets = [
    `cluster IP=${ips.web}:80`,
    `sticky=${ips.sticky}:80`,
    'name=web.default.svc.cluster.local:80',
    'headless=headless.default.svc.cluster.local:80',
    `own port=${network.peer(node).address}:30080`,
    `${neighbour}=${next}:30080`,
  ];
  const program = new URL('prober.ts', import.meta.url).pathname;
  const args = [`--net=${network.peer(node).netnsFile}`, process.execPath, ...process.execArgv, program, ips.dns as string];
  const child = spawn('nsenter', [...args, String(timeoutMs), ...targets], { stdio: ['ignore', 'pipe', 'inherit'] });
  const reached = new Set<string>();
  const ready = Promise.withResolvers<void>();
  createInterface({ input: child.stdout }).on('line', (line) => {
    const attempt = JSON.parse(line) as Omit<Failure, 'nodeIndex' | 'problem'> & { problem?: string };
    const { name, problem } = attempt;
    // Until all targets have been reached, they are still being set up.
    if (problem === undefined) reached.add(name);
    else if (reached.size === targets.length) failures.push({ ...attempt, nodeIndex: node, problem });
    if (reached.size === targets.length) ready.resolve();
  });
  await Promise.race([ready.promise, once(child, 'exit').then(() => Promise.reject(new Error('the clients ended')))]);
  return child;
}

/** When a node was unreachable. Node 0: all pods were being replaced, which no client may notice. */
type Cut = { nodeIndex: number; fromMs: number; toMs: number };

async function breakThings(lab: Lab, endMs: number): Promise<Cut[]> {
  const random = seededRandom(seed);
  const cuts: Cut[] = [];
  const began = Date.now();
  for (let round = 0; Date.now() < endMs; round++) {
    const node = 1 + random.int(nodeCount);
    const holdMs = 3_000 + random.int(8_000);
    const kind = (['replace', 'kill', 'cut', 'pause'] as const)[round % 4] as string;
    console.log(
      `${((Date.now() - began) / 1000).toFixed(1).padStart(6)} s  ${kind}${kind === 'replace' ? ' all pods' : ` peer-${node}`}`,
    );
    if (kind === 'replace') {
      await lab.ok(['rollout', 'restart', 'deployment/web']);
      await lab.ok(['rollout', 'status', 'deployment/web', '--timeout=120s'], { timeoutMs: 130_000 });
    } else if (kind === 'cut') {
      const fromMs = Date.now();
      await lab.kontiki('dev', 'cut', String(node));
      await delay(systemClock, holdMs);
      await lab.kontiki('dev', 'heal');
      cuts.push({ nodeIndex: node, fromMs, toMs: Date.now() });
    } else {
      await lab.kontiki('dev', kind, String(node));
      await delay(systemClock, holdMs);
      await lab.kontiki('dev', kind === 'kill' ? 'start' : 'resume', String(node));
    }
    await delay(systemClock, noticeMs);
  }
  return cuts;
}

function isExcused({ nodeIndex, name, fromMs, toMs }: Failure, cuts: readonly Cut[]): boolean {
  const used = name === neighbour ? [nodeIndex, nextTo(nodeIndex)] : [nodeIndex];
  return cuts.some((cut) => {
    const untilMs = (used.includes(cut.nodeIndex) ? cut.toMs : cut.fromMs) + noticeMs;
    return fromMs <= untilMs && toMs >= cut.fromMs;
  });
}

const lab = new Lab();
const children: ChildProcess[] = [];
const failures: Failure[] = [];
const problems: string[] = [];
try {
  await lab.up(nodeCount);
  await prepare(lab);
  const ipOf = (name: string, namespace = 'default') =>
    lab.ok(['get', 'service', name, '-n', namespace, '-o', 'jsonpath={.spec.clusterIP}']);
  const ips = { web: await ipOf('web'), sticky: await ipOf('sticky'), dns: await ipOf('kube-dns', 'kube-system') };
  for (let node = 1; node <= nodeCount; node++) children.push(await watchFrom(lab, node, ips, failures));
  const cuts = await breakThings(lab, Date.now() + minutes * 60_000);
  // The last attempts may still fail.
  await delay(systemClock, timeoutMs);
  const unexcused = failures.filter((each) => !isExcused(each, cuts));
  console.log(`${failures.length} connections failed, ${failures.length - unexcused.length} of them because a node was cut off`);
  for (const { nodeIndex, name, problem, fromMs, toMs } of unexcused) {
    problems.push(`peer-${nodeIndex}, ${name}: "${problem}" after ${toMs - fromMs} ms at ${new Date(fromMs).toISOString()}`);
  }
  const logs = (app: string) => lab.ok(['logs', '-l', `app=${app}`, '--tail=5', '--prefix']);
  if ((await logs('stranger')).includes('reached')) problems.push('a stranger has reached the protected pods');
  if (!(await logs('friend')).includes('reached')) problems.push('no friend has reached the protected pods');
} finally {
  for (const child of children) child.kill();
  await lab.down();
}
for (const problem of problems) console.log(`  ${problem}`);
console.log(`seed ${seed}: ${problems.length === 0 ? 'passed' : 'FAILED'}`);
process.exitCode = problems.length === 0 ? 0 : 1;
