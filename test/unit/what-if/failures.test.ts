/** The impact of a node failure in a small cluster, by the scheduler's own decisions. */

import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { bindCompleted } from '../../../src/machinery/volumes/binding.ts';
import { localSize, localSource, onNode } from '../../../src/machinery/volumes/local.ts';
import { replicaRecordAnnotation, replicaRecordText } from '../../../src/machinery/volumes/replica-record.ts';
import { NodeFailures } from '../../../src/what-if/failures.ts';
import type { Voter } from '../../../src/what-if/node-effects.ts';
import { failuresText } from '../../../src/why/failures-text.ts';
import { test } from '../../support/uvu.ts';
import { testClient } from '../api/test-client.ts';
import { nodeNamed } from '../controllers/cluster.ts';

type Given = [resource: r.Resource, object: object];

async function analyze(nodes: readonly string[], objects: readonly Given[], dead: readonly string[] = []) {
  const client = await testClient();
  for (const name of nodes) {
    const node = nodeNamed(name);
    const status = dead.includes(name) ? 'Unknown' : 'True';
    const images = [{ names: ['docker.io/library/c:1'] }];
    await client.put(r.nodes, { ...node, status: { ...node.status, images, conditions: [{ type: 'Ready', status }] } });
  }
  for (const [resource, object] of objects) await client.put(resource, object);
  const voters = async (): Promise<Voter[]> => nodes.slice(0, 3).map((name) => ({ name, lives: !dead.includes(name) }));
  const options = { clock: systemClock, random: seededRandom(1), logger: silentLogger, defaultSpread: [] };
  const failures = new NodeFailures({ ...options, client: () => client, voters });
  const verbs: string[] = [];
  client.intercept = ({ verb }) => void verbs.push(verb);
  const found = await failures.check();
  assert.equal(
    verbs.filter((verb) => verb !== 'list' && verb !== 'watch'),
    [],
    'nothing is written',
  );
  return found;
}

/** A ready pod of a Deployment, whose ReplicaSet has the hash `5d9` in its name. */
function pod(
  workload: string,
  node: string,
  { cpu = '100m', ...spec }: Record<string, unknown> = {},
  kind = 'ReplicaSet',
): Given {
  const name = kind === 'ReplicaSet' ? `${workload}-5d9` : workload;
  const ownerReferences = kind ? [{ apiVersion: 'apps/v1', kind, name, uid: `${kind}-${name}`, controller: true }] : [];
  return [
    r.pods,
    {
      metadata: { generateName: `${name}-`, namespace: 'shop', labels: { 'pod-template-hash': '5d9' }, ownerReferences },
      spec: {
        nodeName: node,
        containers: [{ name: 'c', image: 'c:1', resources: { requests: { cpu, memory: '1Mi' } } }],
        ...spec,
      },
      status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
    },
  ];
}

test('with spare capacity, only workloads without a replica elsewhere are briefly down', async () => {
  const found = await analyze(
    ['a', 'b', 'c'],
    [pod('web', 'a'), pod('web', 'b'), pod('api', 'a'), pod('log', 'c', {}, 'DaemonSet')],
  );
  assert.equal(found, [
    {
      node: 'a',
      effects: ['shop/api would be down until rescheduled: no ready pod on another node'],
      harm: 'none',
    },
    { node: 'b', effects: ['all workloads would keep running'], harm: 'none' },
    { node: 'c', effects: ['all workloads would keep running'], harm: 'none' },
  ]);
  assert.match(
    failuresText(found),
    /^If a node failed now:\n {2}a: shop\/api .*\n {2}b or c: all workloads would keep running\n$/,
  );
});

test('pods that do not all fit together, those with volumes there, and those that no controller recreates', async () => {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const claimRef = { namespace: 'shop', name: 'data' };
  const [worst, ...others] = await analyze(
    ['a', 'b', 'c'],
    [
      // Each node has 4 CPUs: one of the two fits.
      ...[
        pod('large', 'a', { cpu: '2' }),
        pod('large', 'a', { cpu: '2' }),
        pod('rest', 'b', { cpu: '2' }),
        pod('rest', 'c', { cpu: '3' }),
      ],
      pod('db', 'a', { volumes }, 'StatefulSet'),
      pod('alone', 'a', {}, ''),
      [
        r.persistentVolumeClaims,
        {
          metadata: { name: 'data', namespace: 'shop', annotations: { [bindCompleted]: 'yes' } },
          spec: { volumeName: 'pv' },
          status: { phase: 'Bound' },
        },
      ],
      [
        r.persistentVolumes,
        {
          metadata: { name: 'pv', annotations: { [localSize]: '1' } },
          spec: { csi: localSource('pv', 'a'), nodeAffinity: onNode('a'), claimRef },
        },
      ],
    ],
  );
  assert.is(worst?.node, 'a');
  assert.is(worst?.harm, 'some');
  const [crowded = '', ...rest] = worst?.effects ?? [];
  assert.match(crowded, /^shop\/large could not be scheduled on another node: 2 nodes checked: all lack cpu/);
  assert.match(rest[0] ?? '', /^shop\/db would be down until the node recovers/);
  assert.match(rest[1] ?? '', /^shop\/alone-.* would not be recreated/);
  assert.is(rest[2], '1 volume would be unavailable, stored only on this node: shop/data');
  assert.equal(
    others.map(({ harm }) => harm),
    ['some', 'some'],
    'what runs there is too large for the others',
  );
});

test('a pod with a replicated volume continues with the other replica', async () => {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const copies = { wanted: 2, step: 3, term: 1, writer: 'a', current: ['a', 'b'], behind: {}, line: 1 };
  const spec = { csi: localSource('pv', 'a'), nodeAffinity: onNode('a', 'b'), claimRef: { namespace: 'shop', name: 'data' } };
  const bound = { name: 'data', namespace: 'shop', annotations: { [bindCompleted]: 'yes' } };
  const analyzeWithReplicas = (current: string[]) =>
    analyze(
      ['a', 'b', 'c'],
      [
        pod('db', 'a', { volumes }, 'StatefulSet'),
        [r.persistentVolumeClaims, { metadata: bound, spec: { volumeName: 'pv' }, status: { phase: 'Bound' } }],
        [
          r.persistentVolumes,
          {
            metadata: { name: 'pv', annotations: { [replicaRecordAnnotation]: replicaRecordText({ ...copies, current }) } },
            spec,
          },
        ],
      ],
    );
  const [a] = await analyzeWithReplicas(['a', 'b']);
  assert.equal(a?.effects, ['shop/db would be down until rescheduled: no ready pod on another node']);
  const [alone] = await analyzeWithReplicas(['a']);
  assert.match(alone?.effects.join() ?? '', /shop\/db would be down until the node recovers.*1 volume would be unavailable/);
});

test('a pod without a ready peer says which images it would have to pull', async () => {
  const initContainers = [{ name: 'migrate', image: 'migrate:1' }];
  const pods = [pod('api', 'a', { initContainers }), pod('web', 'a', { initContainers }), pod('web', 'b', { initContainers })];
  const [a] = await analyze(['a', 'b', 'c'], [...pods, pod('rest', 'c', { cpu: '4' })]).then((all) =>
    all.filter(({ node }) => node === 'a'),
  );
  assert.match(a?.effects.slice(1).join() ?? '', /^shop\/api would have to pull migrate:1 on b, which [^,]+$/);
});

test('a high-priority pod preempts others, which then have no node', async () => {
  const [a] = await analyze(['a', 'b'], [pod('urgent', 'a', { cpu: '3', priority: 10 }), pod('idle', 'b', { cpu: '3' })]);
  assert.match(a?.effects.join() ?? '', 'shop/idle could not be scheduled on another node');
});

test('a cluster without quorum, and the last node', async () => {
  const [a, ...none] = await analyze(['a', 'b', 'c'], [], ['c']);
  assert.is(a?.harm, 'all');
  assert.match(
    a?.effects[0] ?? '',
    /^quorum would be lost, so nothing could be changed or scheduled until the node recovers: 1 of 3 voters would remain, 2 are needed$/,
  );
  assert.is(none.length, 1, 'the dead one has failed already');
  assert.match((await analyze(['a'], []))[0]?.effects[0] ?? '', 'all workloads would stop');
});

test.run();
