/**
 * A registry dies while five nodes pull a new image, and before a worker of a large cluster needs an image that only another
 * worker has.
 */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { pathsOf } from '../../../src/config/config.ts';
import { bridgeAddress, LabNetwork } from '../../../src/local-cluster/network.ts';
import { peerOf, peerPort } from '../../../src/local-cluster/state/state.ts';
import type { KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import { daemonSets, deployments, nodes, pods } from '../../../src/machinery/resources/resources.ts';
import type { Member } from '../../../src/peer/peer-protocol.ts';
import { meshMax } from '../../../src/records/links.ts';
import { create, endPods, isReady, podsReady, when } from '../../support/api-objects.ts';
import { imageOrigins, sharedHost } from '../../support/image-origins.ts';
import { execute, Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('registry');
const lab = new Lab();
const { start, push, reportsOrigin } = imageOrigins(lab);

test.before(() => lab.up(5, { agent: { insecureRegistries: [sharedHost] } }));
test.after(() => lab.down());

test('a registry that dies during a roll-out stops no pod', async () => {
  const registry = await start(sharedHost, 'dying-registry');
  let isRunning = true;
  try {
    await push(registry, 'team/app:1');
    await push(registry, 'team/app:2');
    const labels = { app: 'rolled' };
    const container = {
      name: 'main',
      image: `${sharedHost}/team/app:1`,
      command: ['sleep', '1000'],
      imagePullPolicy: 'Always',
    };
    await create(lab, {
      ...{ apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { name: 'rolled' } },
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers: [container] } },
      },
    } as KubeObject);
    const updated = (wanted: number) =>
      when(lab, daemonSets, 'rolled', (found) => {
        const { numberReady = 0, updatedNumberScheduled = 0, observedGeneration = 0 } = found?.status ?? {};
        const isSeen = observedGeneration >= (found?.metadata.generation ?? 0);
        return isSeen && updatedNumberScheduled >= wanted && numberReady >= wanted;
      });
    const count = lab.state.peers.length;
    await updated(count);
    const image = `${sharedHost}/team/app:2`;
    const patch = { spec: { template: { spec: { containers: [{ name: 'main', image }] } } } };
    await lab.request((client) => client.patch(daemonSets, 'rolled', 'strategic', patch, { namespace: 'default' }));
    const list = () => lab.request((client) => client.list(pods, { namespace: 'default', labelSelector: 'app=rolled' }));
    const isNew = (pod: Pod) => pod.spec?.containers[0]?.image === image && isReady(pod);
    await lab.eventually('the first new pod', async () => ((await list()).items.some(isNew) ? true : undefined));
    await registry.stop();
    isRunning = false;
    await lab.eventually('all new pods', async () => ((await list()).items.filter(isNew).length === count ? true : undefined));
    await reportsOrigin('rolled-', /Pulled from peer-\d.*\. Could not check for a newer image: .*ECONNREFUSED/);
    await lab.request((client) => client.delete(daemonSets, 'rolled', { namespace: 'default' }));
  } finally {
    if (isRunning) await registry.stop();
  }
});

test('without a registry a restarted Deployment waits, while its old revision gets a pod on another node', async () => {
  const inDefault = { namespace: 'default' };
  const labels = { app: 'waits' };
  const container = { name: 'main', image: `${sharedHost}/team/waits:latest`, command: ['sleep', '1000'] };
  const podThat = (what: string, matches: (pod: Pod) => unknown) =>
    lab.eventually(what, async () =>
      (await lab.request((client) => client.list(pods, { ...inDefault, labelSelector: 'app=waits' }))).items.find(matches),
    );

  const registry = await start(sharedHost, 'restart-registry');
  let first: Pod;
  try {
    await push(registry, 'team/waits:latest');
    await create(lab, {
      ...{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'waits' } },
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers: [container] } },
      },
    } as KubeObject);
    await when(lab, deployments, 'waits', (found) => found?.status?.availableReplicas === 1);
    first = await podThat('the first pod', isReady);
  } finally {
    await registry.stop();
  }

  const restart = { spec: { template: { metadata: { annotations: { 'kubectl.kubernetes.io/restartedAt': 'now' } } } } };
  await lab.request((client) => client.patch(deployments, 'waits', 'merge', restart, inDefault));
  const isNew = ({ metadata }: Pod) => metadata.ownerReferences?.[0]?.uid !== first.metadata.ownerReferences?.[0]?.uid;
  const isPulling = ({ status }: Pod) => /Pull/.test(status?.containerStatuses?.[0]?.state?.waiting?.reason ?? '');
  assert.not.ok(isReady(await podThat('the new pod', (pod) => isNew(pod) && (isReady(pod) || isPulling(pod)))));

  const cordon = (unschedulable: boolean) =>
    lab.request((client) => client.patch(nodes, first.spec!.nodeName!, 'merge', { spec: { unschedulable } }));
  await cordon(true);
  await endPods(lab, first.metadata.name);
  await podThat('its replacement', (pod) => !isNew(pod) && isReady(pod) && pod.metadata.uid !== first.metadata.uid);
  await cordon(false);
  await lab.request((client) => client.delete(deployments, 'waits', inDefault));
});

/** Leaves the last two nodes as workers, and adds offline members so that these two have no direct link. */
async function makeLarge(workers: readonly string[]): Promise<void> {
  const { configFile } = peerOf(lab.state, '1');
  const kontiki = (...args: string[]) => lab.on('1', resolve('kontiki'), ...args, '--config', configFile);
  for (const name of workers) await kontiki('member', 'demote', name);
  const token = (await kontiki('token', 'create', '--worker')).trim();
  const net = new LabNetwork(lab.state.id);
  const script = resolve('test/support/absent-members.ts');
  const count = String(meshMax + 1 - lab.state.peers.length);
  const join = `${net.peer(1).address}:${peerPort}`;
  const program = [process.execPath, script, count, bridgeAddress, join, token];
  const { code, stderr } = await execute('nsenter', [`--net=${net.bridgeFile}`, ...program]);
  assert.is(code, 0, stderr);
  for (const name of workers) {
    const { members } = pathsOf(peerOf(lab.state, name).dataDir);
    await lab.eventually(`${name} with links to the control plane only`, async () => {
      const known = JSON.parse(readFileSync(members, 'utf8')) as Member[];
      const others = known.filter(({ nodeName }) => nodeName !== name);
      return others.length === lab.state.peers.length - workers.length || undefined;
    });
  }
}

test('in a large cluster a worker takes from another one what no registry gives', async () => {
  const [first = '', second = ''] = lab.state.peers.slice(-2).map(({ name }) => name);
  await makeLarge([first, second]);
  const pod = (name: string, nodeName: string, image: string): Pod => ({
    ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name } },
    spec: { nodeName, terminationGracePeriodSeconds: 0, containers: [{ name: 'main', image, command: ['sleep', '1000'] }] },
  });
  const registry = await start(sharedHost, 'registry-before');
  try {
    await push(registry, 'team/far:1');
    await create(lab, pod('near', first, `${sharedHost}/team/far:1`));
    await podsReady(lab, 'near');
    // The leader has the tag's digest from the registry. Otherwise a single worker would not be trusted.
    await lab.prints(/sha256:/, ['get', '--raw', `/kontiki/tag-digest?image=${sharedHost}/team/far:1`]);
  } finally {
    await registry.stop();
  }
  await create(lab, pod('far', second, `${sharedHost}/team/far:1`));
  await podsReady(lab, 'far');
  await reportsOrigin('far', new RegExp(`Pulled from ${first}\\.`));
  await endPods(lab, 'near', 'far');
});

test.run();
