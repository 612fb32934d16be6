/** Deployments as the tutorials use them: apply, spread, scale, roll, undo, pause. */
import * as assert from 'uvu/assert';
import type { Endpoints, Pod } from '../../../src/machinery/kinds/types.ts';
import { deployments, endpoints, nodes, pods, replicaSets } from '../../../src/machinery/resources/resources.ts';
import { create, endPods, podsReady, rolledOut, when } from '../../support/api-objects.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';
import { getPod } from './pods.ts';

const nginx = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx-deployment
  labels:
    app: nginx
spec:
  replicas: 3
  selector:
    matchLabels:
      app: nginx
  template:
    metadata:
      labels:
        app: nginx
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: nginx
        image: nginx:1.7.9
        ports:
        - containerPort: 80
---
apiVersion: v1
kind: Service
metadata:
  name: nginx
spec:
  selector:
    app: nginx
  ports:
  - port: 80
`;

/** Exits on SIGTERM, to avoid the 30 s grace period. */
const obedient = ['sh', '-c', 'trap exit TERM; sleep 1000 & wait'];

async function podsOf(lab: Lab, labelSelector: string): Promise<Pod[]> {
  return (await lab.request((client) => client.list(pods, { namespace: 'default', labelSelector }))).items;
}

const rollout = (lab: Lab) => rolledOut(lab, 'nginx-deployment');
const revisions = async (lab: Lab) =>
  (await lab.request((client) => client.list(replicaSets, { namespace: 'default', labelSelector: 'app=nginx' }))).items.length;

/** The pods' responses, requested from another pod's node. */
async function responses(lab: Lab): Promise<string[]> {
  const live = (await podsOf(lab, 'app=nginx')).filter((pod) => !pod.metadata.deletionTimestamp);
  return Promise.all(
    live.map(async (pod) => {
      const requester = lab.state.peers.find((peer) => peer.name !== pod.spec?.nodeName);
      const url = `http://${pod.status?.podIP}/`;
      const request = () => lab.on(String(requester?.number), 'busybox', 'wget', '-q', '-O', '-', url);
      // The server listens a moment after it has started.
      return (await lab.eventually(`an answer of ${pod.metadata.name}`, request)).trim();
    }),
  );
}

export function addWorkloadTests(test: AddTest, lab: Lab): void {
  test('a Deployment of three results in three pods on three nodes that respond across nodes', async () => {
    await lab.ok(['apply', '-f', '-'], { input: nginx });
    await lab.ok(['rollout', 'status', 'deployment/nginx-deployment', '--timeout=180s']);
    const pods = await podsOf(lab, 'app=nginx');
    assert.is(pods.length, 3);
    assert.equal(new Set(pods.map((pod) => pod.spec?.nodeName)).size, 3);
    assert.equal(await responses(lab), ['one', 'one', 'one']);
  });

  test('its Service has the endpoints of its pods', async () => {
    const ips = (await podsOf(lab, 'app=nginx')).map((pod) => pod.status?.podIP).sort();
    const addresses = (found: Endpoints | undefined) =>
      (found?.subsets ?? []).flatMap((subset) => subset.addresses ?? []).map(({ ip }) => ip);
    assert.equal(addresses(await when(lab, endpoints, 'nginx', (found) => addresses(found).length === 3)).sort(), ips);
    const first = new RegExp(ips[0]?.replaceAll('.', '\\.') as string);
    await lab.prints(first, ['get', 'endpointslices', '-l', 'kubernetes.io/service-name=nginx']);
    await lab.prints(first, ['describe', 'service', 'nginx']);
  });

  test('it scales up and down', async () => {
    await lab.ok(['scale', 'deployment.v1.apps/nginx-deployment', '--replicas=4']);
    await rollout(lab);
    assert.is((await podsOf(lab, 'app=nginx')).length, 4);
    await lab.ok(['scale', 'deployment', 'nginx-deployment', '--replicas=2']);
    await lab.eventually('two pods', async () => ((await podsOf(lab, 'app=nginx')).length === 2 ? true : undefined));
  });

  test('it rolls to a new image, shows its history, and goes back', async () => {
    await lab.ok(['set', 'image', 'deployment.v1.apps/nginx-deployment', 'nginx=nginx:1.9.1', '--record=true']);
    await rollout(lab);
    assert.ok((await responses(lab)).every((response) => response === 'two'));
    const history = await lab.ok(['rollout', 'history', 'deployment.v1.apps/nginx-deployment']);
    assert.match(history, /REVISION\s+CHANGE-CAUSE/);
    assert.match(history, /2\s+kubectl.* set image/);
    assert.match(await lab.ok(['rollout', 'history', 'deployment/nginx-deployment', '--revision=2']), 'nginx:1.9.1');
    assert.is(await revisions(lab), 2);

    await lab.ok(['rollout', 'undo', 'deployment.v1.apps/nginx-deployment']);
    await rollout(lab);
    assert.ok((await responses(lab)).every((response) => response === 'one'));
    await lab.ok(['rollout', 'undo', 'deployment.v1.apps/nginx-deployment', '--to-revision=2']);
    await rollout(lab);
    assert.ok((await responses(lab)).every((response) => response === 'two'));
  });

  test('a paused Deployment gathers changes and rolls them out once resumed', async () => {
    const before = await revisions(lab);
    await lab.ok(['rollout', 'pause', 'deployment.v1.apps/nginx-deployment']);
    await lab.ok(['set', 'image', 'deployment/nginx-deployment', 'nginx=nginx:1.91']);
    await lab.ok(['set', 'resources', 'deployment.v1.apps/nginx-deployment', '-c=nginx', '--limits=cpu=200m,memory=64Mi']);
    assert.is(await revisions(lab), before);
    await lab.ok(['rollout', 'resume', 'deployment.v1.apps/nginx-deployment']);
    await rollout(lab);
    assert.is(await revisions(lab), before + 1);
    assert.ok((await responses(lab)).every((response) => response === 'three'));
  });

  test('a rollout to an image that cannot be had stops short and keeps the old pods serving', async () => {
    await lab.ok(['set', 'image', 'deployment/nginx-deployment', 'nginx=127.0.0.1:1/nothing:1']);
    const bad = await lab.eventually('a pod that waits for its image', async () => {
      const pods = await podsOf(lab, 'app=nginx');
      const reason = (pod: Pod) => pod.status?.containerStatuses?.[0]?.state?.waiting?.reason ?? '';
      return pods.find((pod) => ['ErrImagePull', 'ImagePullBackOff'].includes(reason(pod)));
    });
    await lab.eventually(
      'why it waits',
      async () => /Failed to pull image/.test(await lab.ok(['describe', 'pod', bad.metadata.name])) || undefined,
    );
    const { status } = await lab.request((client) => client.get(deployments, 'nginx-deployment', { namespace: 'default' }));
    assert.ok((status?.availableReplicas ?? 0) >= 2, 'the old pods are still there');
    await lab.ok(['rollout', 'undo', 'deployment/nginx-deployment']);
    await rollout(lab);
  });

  test('an unschedulable pod reports the reason, and is scheduled when that changes', async () => {
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'picky' } };
    const spec = {
      nodeSelector: { disk: 'ssd' },
      containers: [{ name: 'a', image: 'busybox:1', command: ['sleep', '1000'] }],
      terminationGracePeriodSeconds: 0,
    };
    await create(lab, { ...pod, ...{ spec } });
    await lab.eventually('the reason', async () => {
      const text = await lab.ok(['describe', 'pod', 'picky']);
      return /0\/3 nodes are available: 3 node\(s\) didn't match Pod's node affinity\/selector/.test(text) ? true : undefined;
    });
    const label = (disk: string | null) =>
      lab.request((client) => client.patch(nodes, 'peer-2', 'merge', { metadata: { labels: { disk } } }));
    await label('ssd');
    await podsReady(lab, 'picky');
    assert.is((await getPod(lab, 'picky')).spec?.nodeName, 'peer-2');
    await endPods(lab, 'picky');
    await label(null);
  });

  test('deleting with --cascade=orphan leaves the pods, in the background takes them', async () => {
    await lab.ok(['delete', 'deployment', 'nginx-deployment', '--cascade=orphan']);
    assert.match(await lab.ok(['get', 'rs', '-l', 'app=nginx', '-o', 'name']), 'replicaset.apps/');
    await lab.ok(['delete', 'rs', '-l', 'app=nginx', '--cascade=foreground']);
    await lab.eventually('no pods', async () => ((await podsOf(lab, 'app=nginx')).length === 0 ? true : undefined));
  });

  test('a namespace takes everything in it along', async () => {
    await lab.ok(['create', 'namespace', 'passing']);
    await lab.ok(['-n', 'passing', 'create', 'deployment', 'web', '--image=busybox:1', '--', ...obedient]);
    await rolledOut(lab, 'web', 'passing');
    await lab.ok(['delete', 'namespace', 'passing', '--timeout=180s']);
    assert.match((await lab.kubectl(['get', 'namespace', 'passing'])).stderr, /namespaces "passing" not found/);
  });
}

/** While these run, few nodes accept pods. */
export function addTaintTests(test: AddTest, lab: Lab): void {
  test('a tainted node gets no pod, a cordoned one neither', async () => {
    await lab.ok(['taint', 'node', 'peer-1', 'dedicated=db:NoSchedule']);
    await lab.ok(['cordon', 'peer-2']);
    await lab.ok(['create', 'deployment', 'shy', '--image=busybox:1', '--replicas=3', '--', ...obedient]);
    await rolledOut(lab, 'shy');
    assert.equal([...new Set((await podsOf(lab, 'app=shy')).map((pod) => pod.spec?.nodeName))], ['peer-3']);
    await lab.ok(['taint', 'node', 'peer-1', 'dedicated-']);
    await lab.ok(['uncordon', 'peer-2']);
    await lab.ok(['delete', 'deployment', 'shy', '--grace-period=1']);
  });
}
