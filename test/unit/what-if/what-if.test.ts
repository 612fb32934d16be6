/** What `kontiki what-if` reports, and to whom. what-if-holds.test.ts checks that it comes true. */

import * as assert from 'uvu/assert';
import { requestOf } from '../../../src/cli/monitoring/what-if-command.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import { type Exemption, exemptionPatch } from '../../../src/machinery/pods/lease-loss.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { bindCompleted } from '../../../src/machinery/volumes/binding.ts';
import { whatIf } from '../../../src/what-if/what-if.ts';
import { test } from '../../support/uvu.ts';
import { type TestClient, testClient } from '../api/test-client.ts';
import { nodeNamed } from '../controllers/cluster.ts';
import { replicatedVolume } from '../machinery/volumes/replicated-volume.ts';
import { whatIfOptions } from './options.ts';

/** `allowed`: whether the caller may read the objects that answers name. */
async function request(
  change: string,
  of: string,
  { allowed = true, voters = ['a', 'b'], more = async (_: TestClient) => {} } = {},
) {
  const client = await testClient({ namespaces: ['shop'] });
  for (const name of ['a', 'b', 'c']) await client.put(r.nodes, nodeNamed(name));
  const pod = (app: string, nodeName: string, cpu: string, kind = 'ReplicaSet') => {
    const ownerReferences = [{ apiVersion: 'apps/v1', kind, name: app, uid: app, controller: true }];
    const tolerations = [
      { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 2 },
    ];
    const containers = [{ name: 'c', image: 'c:1', resources: { requests: { cpu } } }];
    return client.put(r.pods, {
      metadata: { generateName: `${app}-`, namespace: 'shop', labels: { app }, ownerReferences },
      spec: { nodeName, tolerations, containers },
      status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
    });
  };
  await pod('web', 'a', '100m');
  await pod('web', 'b', '100m');
  await pod('db', 'a', '100m', 'StatefulSet');
  await pod('big', 'a', '3');
  await pod('rest', 'b', '2');
  await pod('rest', 'c', '2');
  await client.put(r.pods, {
    metadata: { name: 'alone', namespace: 'shop' },
    spec: { nodeName: 'a', containers: [{ name: 'c', image: 'c:1' }] },
    status: { phase: 'Running' },
  });
  const budget = { selector: { matchLabels: { app: 'db' } }, minAvailable: 1 };
  const status = { disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1 };
  await client.put(r.podDisruptionBudgets, { metadata: { name: 'db', namespace: 'shop' }, spec: budget, status });
  await more(client);
  const respond = whatIf(whatIfOptions(client, systemClock, voters));
  const requester = { create: async () => ({ status: { allowed } }) } as unknown as Client;
  const query = new URLSearchParams({ change, of });
  return respond({ query, client: requester, signal: new AbortController().signal });
}

test('a node fails: which pods wait and why, and where and when the others start', async () => {
  const { text, pods, harm, fixes } = await request('fails', 'a', { voters: ['a', 'b', 'c'] });
  assert.is(harm, 'some');
  const [about, crowded, gone, down, ...rest] = text.split('\n');
  assert.is(about, 'If a failed now:');
  assert.match(crowded ?? '', /^ {2}shop\/big could not be scheduled on another node: 2 nodes checked: all lack cpu/);
  assert.match(gone ?? '', /^ {2}shop\/alone would not be recreated: no controller$/);
  assert.match(down ?? '', /^ {2}shop\/db would be down until rescheduled/);
  assert.match(rest[0] ?? '', /^ {2}shop\/db would have to pull c:1 on [bc], which /);
  assert.equal(
    pods.flatMap(({ pulls }) => pulls ?? []),
    ['c:1', 'c:1'],
  );
  assert.is(rest[1], 'Pods would start:');
  assert.match(text, /\n {2}on [bc], after 7 s: shop\/db\n/, 'a StatefulSet waits until its node has certainly stopped the pod');
  assert.match(text, /\n {2}on [bc], after 5 s: shop\/web\n/);
  assert.ok(fixes.length > 0 && text.includes(`  - ${fixes[0]}`));
  assert.equal(pods.map(({ fate, from }) => `${fate} ${from}`).sort(), ['ends a', 'moves a', 'moves a', 'waits a']);
});

test('a pod that may not pull its missing image would not start', async () => {
  const more = async (client: TestClient) => {
    const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'site', uid: 'site', controller: true }];
    for (const nodeName of ['a', 'b'])
      await client.put(r.pods, {
        metadata: { name: `site-${nodeName}`, namespace: 'shop', ownerReferences },
        spec: { nodeName, containers: [{ name: 'c', image: 'site:1', imagePullPolicy: 'Never' }] },
        status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
      });
  };
  const { text, pods } = await request('drain', 'a', { more });
  const { fate, pulls } = pods.find(({ pod }) => pod === 'shop/site-a')!;
  assert.equal([fate, pulls], ['waits', undefined]);
  const lines = text.split('\n').filter((line) => line.includes('shop/site'));
  assert.match(lines.join('\n'), /^ {2}shop\/site \(1 pod\) would not start: .*site:1.*Never$/);
});

const exempt = (exemption: Exemption) => async (client: TestClient) => {
  const [pod] = (await client.list(r.pods, { labelSelector: 'app=db' })).items;
  await client.patch(r.pods, pod!.metadata.name, 'merge', exemptionPatch(pod!, exemption), {
    namespace: 'shop',
    subresource: 'status',
  });
};

test('a lost quorum fences the stateful pods of other nodes, unless they are exempt, and no pod moves', async () => {
  const { effects, harm, pods } = await request('fails', 'b');
  assert.is(harm, 'all');
  assert.match(effects[0] ?? '', /^quorum would be lost, .* 1 of 2 voters would remain, 2 are needed$/);
  assert.match(effects[1] ?? '', /^shop\/db would be stopped/);
  assert.equal(pods.map(({ fate, from }) => `${fate} ${from}`).sort(), ['waits a', 'waits b', 'waits b']);

  const tied = await request('fails', 'b', { more: exempt('TiedToNode') });
  assert.equal(
    tied.pods.map(({ from }) => from),
    ['b', 'b'],
  );
});

test('without fencing, a stateful pod stays on its failed node', async () => {
  const { pods } = await request('fails', 'a', { voters: ['b'], more: exempt('FencingDisabled') });
  assert.is(pods.find(({ pod }) => pod.startsWith('shop/db'))?.fate, 'stays');
});

test('a node is drained: budgets hold pods back, and quorum is kept', async () => {
  const { text, harm, pods } = await request('drain', 'a');
  assert.is(harm, 'some');
  assert.match(text, /^If a were drained now:\n {2}shop\/big could not be scheduled on another node/);
  assert.match(text, 'shop/db would block the drain: PodDisruptionBudget shop/db allows no more disruptions');
  assert.is(pods.find(({ fate }) => fate === 'stays')?.why, 'PodDisruptionBudget db');
});

test('a drain waits for the last in-sync replica, and a pod that does not fit beside the other one gets a new replica', async () => {
  const withVolume = (current: string[], cpu: string) => async (client: TestClient) => {
    const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'writer', uid: 'writer', controller: true }];
    const containers = [{ name: 'c', image: 'c:1', resources: { requests: { cpu } } }];
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    const spec = { nodeName: 'a', priority: 1, preemptionPolicy: 'Never', containers, volumes };
    await client.put(r.pods, { metadata: { name: 'writer', namespace: 'shop', ownerReferences }, spec });
    const metadata = { name: 'data', namespace: 'shop', annotations: { [bindCompleted]: 'yes' } };
    await client.put(r.persistentVolumeClaims, {
      metadata,
      spec: { volumeName: 'pv-data' },
      status: { phase: 'Bound' },
    });
    await client.put(r.persistentVolumes, replicatedVolume('data', { writer: 'a', current }));
  };
  const held = await request('drain', 'a', { more: withVolume(['a'], '0') });
  assert.match(held.text, 'the drain would wait for a replica on another node: a has the last in-sync replica of shop/data');
  assert.is(held.pods.find(({ pod }) => pod === 'shop/writer')?.fate, 'stays');
  const moved = await request('drain', 'a', { more: withVolume(['a', 'b'], '1950m') });
  assert.not.match(moved.text, 'the drain would wait');
  assert.match(moved.text, 'shop/writer would be down until volume replicas are rebuilt');
  assert.is(moved.pods.find(({ pod }) => pod === 'shop/writer')?.to, 'c');
});

test('only users who may read it all get an answer; a node that does not exist', async () => {
  const refused = (reason: Parameters<typeof isReason>[1]) => (error: unknown) => isReason(error, reason);
  const outcome = (pending: Promise<unknown>) => pending.then(() => undefined).catch((error: unknown) => error);
  assert.ok(refused('Forbidden')(await outcome(request('fails', 'a', { allowed: false }))));
  assert.ok(refused('NotFound')(await outcome(request('drain', 'd'))));
  assert.ok(refused('BadRequest')(await outcome(request('burns', 'a'))));
});

test('the words of the command', () => {
  assert.equal(requestOf(['machine-2', 'fails']), { change: 'fails', of: 'machine-2' });
  assert.equal(requestOf(['drain', 'node/machine-2']), { change: 'drain', of: 'machine-2' });
  assert.equal(requestOf(['scale', 'deploy/web', '20']), { change: 'scale', of: 'deploy/web', replicas: '20' });
  for (const words of [[], ['machine-2'], ['machine-2', 'burns'], ['drain', 'a', 'b']]) assert.is(requestOf(words), undefined);
});

test.run();
