/**
 * `npm run test:long -- lost-quorum [--minutes 10 --class mirrored]`: most voters lose power, the leader among them. The
 * survivors have PostgreSQL behind a LoadBalancer address, and a web server behind an Ingress. Their clients may lose no
 * request, and no container may restart, also when the quorum returns. Another web server has a pod on every node: its
 * Service and its Ingress may lose requests only in the first seconds.
 */
import assert from 'node:assert/strict';
import { setTimeout as passed } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { writeImageArchive } from '../../../scripts/image-archive.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { mirroredClassName } from '../../../src/machinery/volumes/mirrored.ts';
import { execute, Lab } from '../../support/lab.ts';
import { Node } from '../../support/lab-node.ts';
import { postgresImage, postgresSet } from './image.ts';
import { healed } from './mirrored-faults.ts';

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '10' }, class: { type: 'string', default: 'local' } },
});
const isMirrored = values.class === mirroredClassName;
const peers = isMirrored ? [1, 2, 3, 4, 5] : [1, 2, 3];
const databaseAddress = '10.77.0.230';
const requestIntervalMs = 500;
/** Longer than the delays after which the new leader would evict a pod. */
const aftermathMs = 60_000;
/** Requests for pods on all nodes may fail if they begin within this time after the outage. */
const detectionMs = 5_000;
const nodePort = 30_080;
const lab = new Lab();
/** From the first node's loss to the last one's. */
const cut = { fromMs: Number.POSITIVE_INFINITY, toMs: Number.POSITIVE_INFINITY };

const say = (text: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);

/** Runs a client in the nodes' LAN. */
const inLan = (command: string[]) =>
  execute('nsenter', [`--net=${new LabNetwork(lab.state.id).bridgeFile}`, ...command], { timeoutMs: 10_000 });
const sql = (statement: string) =>
  inLan(['/usr/lib/postgresql/15/bin/psql', '-h', databaseAddress, '-U', 'postgres', '-qAtX', '-c', statement]);
const curl = ['curl', '--noproxy', '*', '-fsS'];
const page = (peer: number) => inLan([...curl, '-H', 'Host: web.test', `http://10.77.0.${peer}/passwd`]);

/** The clients of the pods on all nodes. They give up before haproxy would try another pod. */
async function spreadClients(peer: number) {
  const clusterIp = (name: string) => lab.ok(['get', 'service', name, '-o', 'jsonpath={.spec.clusterIP}']);
  const [spreadIp, apiIp] = [await clusterIp('spread'), await clusterIp('kubernetes')];
  const { netnsFile, address } = new LabNetwork(lab.state.id).peer(peer);
  const onNode = (command: string[]) => execute('nsenter', [`--net=${netnsFile}`, ...command]);
  const impatient = [...curl, '--max-time', '1.9'];
  return Object.entries({
    'ClusterIP of all nodes': () => onNode([...impatient, `http://${spreadIp}:8080/passwd`]),
    'NodePort of all nodes': () => inLan([...impatient, `http://${address}:${nodePort}/passwd`]),
    'Ingress of all nodes': () => inLan([...impatient, '-H', 'Host: spread.test', `http://${address}/passwd`]),
    'Service kubernetes': () => onNode(['timeout', '2', 'bash', '-c', `</dev/tcp/${apiIp}/443`]),
  });
}

const spread = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: spread}
spec:
  selector: {matchLabels: {app: spread}}
  template:
    metadata: {labels: {app: spread}}
    spec:
      containers:
        - name: web
          image: postgres:test
          command: [httpd, -f, -p, '8080', -h, /etc]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}
`;

/** Changes when a pod is replaced or a container restarts. */
const containers = () =>
  lab.ok(['get', 'pods', '-l', 'app!=spread', '-o', 'jsonpath={.items[*].status.containerStatuses[*].containerID}']);

/** Nothing but their volume keeps the pods on the survivors afterwards. */
async function deploy(lost: readonly string[]): Promise<void> {
  writeImageArchive(`${lab.dir}/postgres.tar`, postgresImage('postgres:test'));
  await lab.kontiki('dev', 'image', 'import', `${lab.dir}/postgres.tar`);
  const pool = JSON.stringify({ spec: { loadBalancer: { addresses: [databaseAddress] } } });
  await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', pool]);

  await lab.ok(['cordon', ...lost]);
  await lab.ok(['apply', '-f', '-'], { input: postgresSet('db', 1, values.class) });
  await lab.ok(['create', 'service', 'loadbalancer', 'db', '--tcp=5432']);
  // Otherwise a lost node may have the address, and its failover would cost requests, as with MetalLB.
  await lab.ok(['patch', 'service', 'db', '-p', '{"spec": {"externalTrafficPolicy": "Local"}}']);
  await lab.ok(['create', 'deployment', 'web', '--image=postgres:test', '--', 'httpd', '-f', '-p', '8080', '-h', '/etc']);
  await lab.ok(['expose', 'deployment', 'web', '--port=8080']);
  await lab.ok(['create', 'ingress', 'web', '--rule=web.test/*=web:8080']);
  await lab.ok(['apply', '-f', '-'], { input: spread });
  await lab.ok(['create', 'service', 'nodeport', 'spread', '--tcp=8080', `--node-port=${nodePort}`]);
  await lab.ok(['create', 'ingress', 'spread', '--rule=spread.test/*=spread:8080']);

  for (const workload of ['statefulset/db', 'deployment/web', 'daemonset/spread']) await lab.ok(['rollout', 'status', workload]);
  if (isMirrored) await healed(lab);
  await lab.ok(['uncordon', ...lost]);
}

async function repeat(name: string, request: () => ReturnType<typeof inLan>, signal: AbortSignal) {
  const counts = { answered: 0, failed: 0, failedAtFirst: 0 };
  while (!signal.aborted) {
    const startMs = performance.now();
    const { code, stderr } = await request();
    counts[code === 0 ? 'answered' : 'failed'] += 1;
    if (code !== 0) {
      const afterMs = Math.round(startMs - cut.toMs);
      if (performance.now() > cut.fromMs && afterMs < detectionMs) counts.failedAtFirst += 1;
      say(`${name} failed with code ${code}, ${afterMs} ms into the outage: ${stderr.trim()}`);
    }
    await passed(requestIntervalMs);
  }

  say(`${name}: ${counts.answered} requests answered, ${counts.failed} failed`);
  return counts;
}

async function outage(lost: readonly string[], survivor: number): Promise<void> {
  cut.fromMs = performance.now();
  for (const name of lost) await new Node(lab, name).cutOff();
  cut.toMs = performance.now();
  for (const name of lost) await new Node(lab, name).die();
  say(`switched off ${lost.join(', ')}`);

  await passed(Number(values.minutes) * 60_000);
  const write = await lab.kubectl(['create', 'configmap', 'probe', '--request-timeout=10s'], { peer: survivor });
  assert.notEqual(write.code, 0, 'the cluster still had a quorum');

  await lab.kontiki('dev', 'up', '--no-ports');
  await lab.createConfigMap('back', survivor);
  say('the quorum is back');
  await passed(aftermathMs);
}

const clients = new AbortController();
try {
  await lab.up(peers.length);
  const leader = await lab.leader();
  const survivors = peers.filter((peer) => peer !== leader).slice(0, Math.floor(peers.length / 2));
  const survivor = survivors[0]!;
  const lost = peers.filter((peer) => !survivors.includes(peer)).map((peer) => `peer-${peer}`);

  await deploy(lost);
  await lab.eventually('the database', async () => (await sql('create table if not exists log (n int)')).code === 0 || undefined);
  await lab.eventually('the Ingress', async () => (await page(survivor)).code === 0 || undefined);
  const others = await spreadClients(survivor);
  for (const [name, request] of others) await lab.eventually(name, async () => (await request()).code === 0 || undefined);
  const before = await containers();

  const [commits, pages, spreadCounts] = await Promise.all([
    repeat('PostgreSQL', () => sql('insert into log values (1)'), clients.signal),
    repeat('Ingress', () => page(survivor), clients.signal),
    Promise.all(others.map(([name, request]) => repeat(name, request, clients.signal))),
    outage(lost, survivor).finally(() => clients.abort()),
  ]);

  assert.equal(commits.failed + pages.failed, 0, lab.logs(60));
  for (const { failed, failedAtFirst } of spreadCounts) assert.equal(failed, failedAtFirst, lab.logs(60));
  assert.equal(await containers(), before, 'a container was restarted');
  assert.equal(Number((await sql('select count(*) from log')).stdout), commits.answered);
  say('no request failed after the first seconds, and no container was restarted');
} finally {
  await lab.down();
}
