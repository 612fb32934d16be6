/** What `kontiki why cluster` and the dashboard's headline count as broken. */

import * as assert from 'uvu/assert';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import type { ClusterResponse } from '../../../src/why/index.ts';
import { explainer } from '../../../src/why/index.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { testClient } from '../api/test-client.ts';
import { ago, nowMs, problemCluster } from '../cluster/problems/cluster.ts';
import { nodeNamed } from '../controllers/cluster.ts';

async function queryAbout(...objects: [r.Resource, object][]): Promise<ClusterResponse> {
  await using cluster = await problemCluster(objects);
  return await cluster.why();
}

const owned = (kind: string, name: string, uid: string) => ({ apiVersion: 'apps/v1', kind, name, uid, controller: true });
const pod = (name: string, status: object, metadata: object = {}): [r.Resource, object] => [
  r.pods,
  {
    metadata: { name, namespace: 'shop', ...metadata },
    spec: { nodeName: 'a', containers: [{ name: 'app', image: 'app:1' }] },
    status: status as Pod['status'],
  },
];
const condition = (status: string, seconds: number) => [{ type: 'Ready', status, lastTransitionTime: ago(seconds) }];
const crashing = {
  phase: 'Running',
  conditions: condition('False', 30),
  containerStatuses: [
    {
      name: 'app',
      image: 'app:1',
      imageID: '',
      ready: false,
      restartCount: 3,
      state: { waiting: { reason: 'CrashLoopBackOff' } },
    },
  ],
};

test('nothing is broken while pods are ready, just starting, finished or leaving', async () => {
  const { state, problems } = await queryAbout(
    [r.nodes, nodeNamed('a')],
    pod('ready', { phase: 'Running', conditions: condition('True', 500) }),
    pod('starting', { phase: 'Running', conditions: condition('False', 20) }),
    pod('done', { phase: 'Succeeded', conditions: condition('False', 500) }),
    pod('leaving', crashing, { deletionTimestamp: ago(5) }),
  );
  assert.equal([state, problems], ['all is well', []]);
});

test('a workload with several broken pods is one item, with the log that shows more', async () => {
  const set = {
    metadata: { name: 'web-1', namespace: 'shop', uid: 'set', ownerReferences: [owned('Deployment', 'web', 'web')] },
    spec: {},
  };
  const web = {
    metadata: { name: 'web', namespace: 'shop', uid: 'web' },
    spec: { replicas: 2, selector: { matchLabels: { app: 'web' } } },
    status: { replicas: 2 },
  };
  const ownerReferences = [owned('ReplicaSet', 'web-1', 'set')];
  const { state, problems, text } = await queryAbout(
    [r.deployments, web],
    [r.replicaSets, set],
    pod('web-1-a', crashing, { ownerReferences }),
    pod('web-1-b', crashing, { ownerReferences }),
  );
  assert.is(state, '1 problem');
  const [problem] = problems;
  assert.equal([problem?.resource, problem?.namespace, problem?.name], ['deployments.apps', 'shop', 'web']);
  assert.equal(problem?.pod, { name: 'web-1-a', container: 'app', previous: true });
  assert.is(problem?.sinceMs, nowMs - 30_000);
  assert.match(text, 'Deployment shop/web');
});

test('a workload whose pods cannot be created is broken, though it has none', async () => {
  const web = {
    metadata: { name: 'web', namespace: 'shop' },
    spec: { replicas: 2, selector: { matchLabels: { app: 'web' } } },
    status: {},
  };
  const { problems } = await queryAbout([r.deployments, web]);
  assert.equal(
    problems.map(({ name }) => name),
    ['web'],
  );
});

test('an unresponsive node comes before the pods that it had', async () => {
  const lost = nodeNamed('a');
  lost.status = {
    ...lost.status,
    conditions: [{ type: 'Ready', status: 'Unknown', lastTransitionTime: ago(90) }],
  } as typeof lost.status;
  const { problems } = await queryAbout([r.nodes, lost], pod('single', { phase: 'Running', conditions: condition('False', 90) }));
  assert.equal(
    problems.map(({ kind, name }) => [kind, name]),
    [
      ['Node', 'a'],
      ['Pod', 'single'],
    ],
  );
});

test('decisions belong to the namespace with their UID, whatever the dates', async () => {
  const client = await testClient();
  await client.create(r.namespaces, { metadata: { name: 'shop' } });
  const decision = { type: 'eviction-refused', message: '' } as const;
  const records = [
    { atMs: nowMs - 5_000, namespaceUid: 'present', decision },
    { atMs: nowMs + 5_000, namespaceUid: 'earlier', decision },
  ];
  const explain = explainer({
    decisions: async () => () => records,
    namespaceUid: () => 'present',
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    clock: new ManualClock(),
  });

  const query = new URLSearchParams({ of: 'pod/gone', namespace: 'shop' });
  const { decisions } = await explain({ query, client, signal: new AbortController().signal });
  assert.equal(
    decisions.map(({ namespaceUid }) => namespaceUid),
    ['present'],
  );
});

test('a namespace with many problems does not hide those of another', async () => {
  const many = Array.from({ length: 40 }, (_, index) => pod(`p${index}`, crashing, { namespace: 'other' }));
  const { problems, text } = await queryAbout(...many, pod('till', crashing));
  assert.is(problems.length, 41);
  assert.match(text, 'shop/till');
});

test('without a quorum, the stored status of other nodes is not trusted', async () => {
  await using cluster = await problemCluster(['b', 'worker'].map((name) => [r.nodes, nodeNamed(name)]));
  cluster.loseQuorum();
  assert.is((await cluster.why('administrator', 'node/b')).state, 'not heard');

  const { state, label } = await cluster.why('administrator', 'node/worker');
  assert.is(state, 'ready');
  assert.is.not(label, state);
});

test.run();
