/** The smoke test of tier 1: a real three-node cluster runs a workload and survives the loss of its leader. Needs only what `npm start` installs. */

import * as assert from 'uvu/assert';
import { busyboxImage, staticBusybox, writeImageArchive } from '../../scripts/image-archive.ts';
import type { Pod } from '../../src/machinery/kinds/types.ts';
import { configMaps, deployments, nodes, pods, services } from '../../src/machinery/resources/resources.ts';
import { Lab } from '../support/lab.ts';
import { suite } from '../support/uvu.ts';

const test = suite('smoke');
const lab = new Lab();
const inDefault = { namespace: 'default' };
const image = 'smoke:1';
const peers = [1, 2, 3];

const isReady = (conditions: { type: string; status: string }[] = []) =>
  conditions.some(({ type, status }) => type === 'Ready' && status === 'True');

/** Creates a Deployment and a Service. Each pod answers HTTP requests with its own name. */
async function deploy(name: string, replicas: number, peer: number): Promise<void> {
  const labels = { app: name };
  const command = ['sh', '-c', 'mkdir /www && hostname > /www/index.html && exec httpd -f -p 8080 -h /www'];
  const container = { name: 'web', image, command, readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 } };
  const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers: [container] } };
  const deployment = { metadata: { name }, spec: { replicas, selector: { matchLabels: labels }, template } };
  const service = { metadata: { name }, spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] } };
  await lab.request((client) => client.create(deployments, deployment, inDefault), peer);
  await lab.request((client) => client.create(services, service, inDefault), peer);
}

function readyPods(name: string, count: number, peer: number, exceptOn?: string): Promise<Pod[]> {
  return lab.eventually(`${count} ready pods of ${name}`, async () => {
    const { items } = await lab.request((client) => client.list(pods, { ...inDefault, labelSelector: `app=${name}` }), peer);
    const ready = items.filter(
      (pod) => !pod.metadata.deletionTimestamp && isReady(pod.status?.conditions) && pod.spec?.nodeName !== exceptOn,
    );
    return ready.length === count ? ready : undefined;
  });
}

/** Waits until one of `backends` answers a request from the node to the Service's cluster IP. */
async function respondsFrom(peer: number, name: string, backends: Pod[]): Promise<void> {
  const { spec } = await lab.request((client) => client.get(services, name, inDefault), peer);
  const wget = ['timeout', '5', staticBusybox, 'wget', '-qO-', `http://${spec?.clusterIP}/`];
  await lab.eventually(`an answer of ${name} on peer-${peer}`, async () => {
    const response = (await lab.on(String(peer), ...wget)).trim();
    assert.ok(
      backends.some((pod) => pod.metadata.name === response),
      `unexpected backend ${response}`,
    );
    return true;
  });
}

test.before(async () => {
  await lab.up(3);
  const archive = `${lab.dir}/image.tar`;
  writeImageArchive(archive, busyboxImage(image));
  await lab.dev('image', 'import', archive);
});

test.after(() => lab.down());

test('three nodes are Ready, and each reaches a Deployment through its Service', async () => {
  const { items } = await lab.request((client) => client.list(nodes));
  const ready = items.filter((node) => isReady(node.status?.conditions));
  assert.equal(ready.map((node) => node.metadata.name).sort(), ['peer-1', 'peer-2', 'peer-3']);
  await deploy('before', 3, 1);
  const backends = await readyPods('before', 3, 1);
  for (const peer of peers) await respondsFrom(peer, 'before', backends);
});

test('after the leader is killed, the others keep the data, replace its pods and accept new work; then it catches up', async () => {
  const leader = await lab.leader();
  const survivor = (leader % 3) + 1;
  await deploy('survives', 3, leader);
  await readyPods('survives', 3, leader);
  await lab.createConfigMap('acknowledged', leader);

  await lab.dev('kill', String(leader));
  assert.is.not(await lab.leader(), leader);
  await lab.createConfigMap('after-failover', survivor);
  assert.equal((await lab.request((client) => client.get(configMaps, 'acknowledged', inDefault), survivor)).data, { a: 'b' });
  await respondsFrom(survivor, 'survives', await readyPods('survives', 3, survivor, `peer-${leader}`));
  await deploy('after', 1, survivor);
  await respondsFrom(survivor, 'after', await readyPods('after', 1, survivor));

  await lab.startPeer(String(leader));
  const missed = await lab.eventually('the missed write on the old leader', () =>
    lab.request((client) => client.get(configMaps, 'after-failover', inDefault), leader),
  );
  assert.equal(missed.data, { a: 'b' });
});

test.run();
