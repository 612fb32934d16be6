/**
 * The first process of the test's namespaces. An administrator at a workstation reboots three servers, adds a fourth and retires the
 * first; then another loses its power. No acknowledged commit may be lost, and in the planned steps no request to the site may fail.
 */
import { writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { nginxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import type { Node } from '../../../src/machinery/kinds/types.ts';
import { isReady } from '../../../src/machinery/objects/conditions.ts';
import { Cluster } from '../ordinary/cluster.ts';
import { eventually, say, shell } from '../ordinary/commands.ts';
import { exitAfter } from '../ordinary/isolation.ts';
import { addresses, dnsRecords, hub, startNetwork } from '../ordinary/lan.ts';
import type { Server } from '../ordinary/server.ts';
import { replicasInSync } from '../ordinary/steps/nodes.ts';
import { postgresImage } from '../postgres/image.ts';
import { Database, page, Visitor } from './clients.ts';

const cluster = new Cluster();
const { admin, servers } = cluster;
const visitor = new Visitor();
const databases = [new Database('mirrored', '10.0.0.201'), new Database('local', '10.0.0.202')];
const results: Record<string, Record<string, number>> = {};
const failedRequests: string[] = [];

async function type(command: string): Promise<string> {
  say(`$ ${command}`);
  const output = await admin.run(command);
  console.log(output);
  return output;
}

async function install(): Promise<void> {
  await startNetwork([]);
  for (const image of [postgresImage('postgres:test'), nginxImage('site:test', page)]) {
    writeImageArchive('image.tar', image);
    await shell(`SSL_CERT_FILE=ca.crt skopeo copy -q docker-archive:image.tar docker://${hub.host}/library/${image.reference}`);
  }
  dnsRecords.set('site.example.test', [addresses.ingress]).set('forgotten.example.test', ['10.0.0.1']);

  await cluster.deliver('kontiki');
  await cluster.onNode(`sh kontiki install --open-ports
    kontiki member add --open-ports root@10.0.0.2 root@10.0.0.3
    kontiki setup addresses --api ${addresses.api} --ingress ${addresses.ingress} --pool ${addresses.pool}
    kontiki access add ann --role cluster-admin -o ann.kubeconfig`);
  writeFileSync(admin.kubeconfig, await cluster.onNode('cat ann.kubeconfig'), { mode: 0o600 });

  writeFileSync('databases.yaml', databases.map(({ manifest }) => manifest).join('---\n'));
  await admin.run('kubectl apply -f databases.yaml');
  await admin.run(`kubectl apply -f ${import.meta.dirname}/workloads.yaml; kubectl rollout status deployment/site`);
  await eventually('the site answers', () => visitor.visit().then(() => true));
  await Promise.all(databases.map((database) => database.start()));
  await replicasInSync({ cluster });
  for (const database of databases) database.takeLongestGapMs();
  void visitor.keepVisiting();
}

async function rebootAll(): Promise<void> {
  const returned = new Set<Server>();
  // A host is a PID namespace, which a reboot only ends.
  const restarts = servers.map(async (server) => {
    await server.untilOff();
    assert.is(servers.filter(({ isOn }) => !isOn).length, 0, 'two servers are down at once');
    await server.unplug();
    await server.boot();
    returned.add(server);
    say(`   ${server.name} has rebooted`);
  });
  const command = type('kontiki member reboot --all --yes').then(() => assert.is(returned.size, 3, 'rebooted servers'));
  await Promise.all([command, ...restarts]);
  await assertNodes(['node-1', 'node-2', 'node-3']);
}

async function addFourth(): Promise<void> {
  const { address } = await cluster.addServer();
  await cluster.onNode(`kontiki member add root@${address}`);
  await assertNodes(['node-1', 'node-2', 'node-3', 'node-4']);
}

/** So that the retirement has the most to do. */
async function moveToFirst(): Promise<void> {
  for (const { name } of databases) await type(`kontiki volume move data-${name}-0 --to node-1`);
}

async function retireFirst(): Promise<void> {
  const output = await type('kontiki member remove node-1 --evacuate --yes');
  assert.match(output, 'forgotten.example.test');
  assert.not.match(output, 'site.example.test');
  await assertNodes(['node-2', 'node-3', 'node-4']);
  // Nothing may depend on it any more.
  await servers[0]!.unplug();
}

/** The server stays off until the replicated database has failed over. It may also have the other one. */
async function cutPower(): Promise<void> {
  const server = await cluster.serverOf('default', 'mirrored');
  await server.unplug();
  say(`   ${server.name} has lost its power`);
  await databases[0]!.untilCommit();
  await eventually('the site answers', () => visitor.visit().then(() => true));
  await server.boot();
}

async function assertNodes(names: string[]): Promise<void> {
  const nodes = await admin.list<Node>('/api/v1/nodes');
  assert.equal(
    nodes.map((node) => [node.metadata.name, isReady(node), node.spec?.unschedulable ?? false]),
    names.map((name) => [name, true, false]),
  );
}

async function step(name: string, work: () => Promise<void>): Promise<void> {
  say(`== ${name}`);
  const startMs = performance.now();
  await work();
  for (const database of databases) await database.untilCommit();
  await replicasInSync({ cluster });

  const result: Record<string, number> = { seconds: Math.round((performance.now() - startMs) / 1_000) };
  for (const database of databases) {
    result[`longest gap, ${database.name} (s)`] = Math.round(database.takeLongestGapMs() / 100) / 10;
    await database.checkCommits();
  }
  const { sent, failures } = await visitor.take();
  results[name] = { ...result, requests: sent, failed: failures.length };
  say(`   ${JSON.stringify(results[name])}`);
  if (work !== cutPower) failedRequests.push(...failures.map((failure) => `${name}: ${failure}`));
}

await exitAfter(servers, async () => {
  say('== install');
  await install();
  await step('reboot all three', rebootAll);
  await step('add a fourth', addFourth);
  await step('move both volumes', moveToFirst);
  await step('retire the first', retireFirst);
  await step('power cut', cutPower);

  console.table(results);
  for (const database of databases) say(`${database.name} has all its ${await database.checkCommits()} acknowledged commits`);
  assert.is(failedRequests.length, 0, `requests have failed:\n${failedRequests.join('\n')}`);
});
