/** What agents may write about replicated volumes through the API. */

import * as assert from 'uvu/assert';
import type { PersistentVolume } from '../../../../../src/machinery/kinds/kind-types.ts';
import { persistentVolumes, storageClasses } from '../../../../../src/machinery/resources/resources.ts';
import { localProvisioner, localSource } from '../../../../../src/machinery/volumes/local.ts';
import {
  changedReplicaRecord,
  type ReplicaRecord,
  type ReplicaRecordChange,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordPatch,
  replicaRecordText,
} from '../../../../../src/machinery/volumes/replica-record.ts';
import { suite } from '../../../../support/uvu.ts';
import { failureOf, testRegistry } from '../../widgets.ts';

const test = suite('nodes and mirrored volumes');
const at = '2026-12-23T12:00:00Z';
/** `a` is the writer, `b` is in sync, `c` is out of sync. */
const used: ReplicaRecord = {
  ...{ wanted: 3, step: 7, term: 2, writer: 'a', current: ['a', 'b'], line: 1 },
  behind: { c: { since: at } },
};
const { writer: _, ...unused } = used;

async function world(copies: ReplicaRecord | undefined) {
  const { client, clientOf } = await testRegistry();
  const spec = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], csi: localSource('v', 'a') };
  const annotations = copies ? { [replicaRecordAnnotation]: replicaRecordText(copies) } : {};
  await client.create(persistentVolumes, { metadata: { name: 'v', annotations }, spec });
  const write = (node: string, type: 'merge' | 'json', patch: unknown): Promise<PersistentVolume> =>
    clientOf({ name: `system:node:${node}`, groups: ['system:nodes'] }).patch(persistentVolumes, 'v', type, patch, {
      subresource: 'status',
    });
  const refused = async (written: Promise<unknown>) => (await failureOf(written)).message.replace(/^.* is forbidden: /, '');
  return { write, refused };
}

async function outcome(node: string, before: ReplicaRecord, change: ReplicaRecordChange | ReplicaRecord): Promise<string> {
  const { write } = await world(before);
  const after = 'type' in change ? changedReplicaRecord(before, change) : change;
  if (!after) throw new Error('the change is not possible for anybody');
  return write(node, 'json', replicaRecordPatch(before, after)).then(
    (volume) => (JSON.stringify(replicaRecordOf(volume)) === replicaRecordText(after) ? 'done' : 'another record'),
    (error) => (/node "\w" can only make replica changes that concern itself$/.test(error.message) ? 'refused' : error.message),
  );
}

const term = 2;
const restored = { ...unused, unverified: ['a', 'b', 'c'] };
const conflict = { b: { line: 1, usedAt: at }, c: { line: 1, usedAt: at } };
const resyncing = { c: { since: at, mixed: true } } as const;

const cases: [string, ReplicaRecord, ReplicaRecordChange | ReplicaRecord, 'done' | 'refused'][] = [
  ['a', used, { type: 'strike', term, nodes: ['b'], at }, 'done'],
  ['a', used, { type: 'strike', term, nodes: ['b'], mixed: ['b'], at }, 'done'],
  ['a', used, { type: 'fill', term, node: 'c' }, 'done'],
  ['a', used, { type: 'join', term, node: 'c' }, 'done'],
  ['a', used, { type: 'end', term, equal: true }, 'done'],
  ['a', used, { type: 'fail', term }, 'done'],
  ['b', used, { type: 'lose', node: 'b', at }, 'done'],
  ['a', used, { type: 'begin', node: 'a', at }, 'done'],
  ['b', unused, { type: 'begin', node: 'b', at }, 'done'],
  ['b', used, { type: 'drop', node: 'b' }, 'done'],
  ['c', { ...unused, behind: resyncing }, { type: 'complete', node: 'c', at }, 'done'],
  ['b', { ...unused, behind: resyncing }, { type: 'complete', node: 'c', at }, 'refused'],
  ['c', used, { type: 'drop', node: 'c' }, 'done'],
  ['b', unused, { type: 'begin', node: 'b', at, after: 9 }, 'done'],
  ['b', restored, { type: 'reconcile', node: 'b', newest: 'c', line: 2, at }, 'done'],
  ['b', unused, { type: 'diverge', node: 'b', conflict }, 'done'],
  ['c', restored, { type: 'reconcile', node: 'b', newest: 'c', line: 1, at }, 'refused'],
  ['c', unused, { type: 'diverge', node: 'b', conflict }, 'refused'],
  ['b', { ...unused, conflict }, { type: 'choose', node: 'b', at }, 'refused'],
  ['b', used, { type: 'choose', node: 'b', at }, 'refused'],
  ['b', used, { type: 'strike', term, nodes: ['b'], at }, 'refused'],
  ['c', used, { type: 'join', term, node: 'c' }, 'refused'],
  ['b', used, { type: 'end', term, equal: false }, 'refused'],
  ['b', used, { type: 'fail', term }, 'refused'],
  ['a', unused, { type: 'lose', node: 'b', at }, 'refused'],
  ['b', used, { type: 'drop', node: 'c' }, 'refused'],
  ['a', used, { type: 'drop', node: 'b' }, 'refused'],
  ['a', used, { type: 'want', count: 1 }, 'refused'],
  ['c', unused, { type: 'accept-loss', node: 'c', at }, 'refused'],
  ['b', unused, { type: 'begin', node: 'a', at }, 'refused'],
  ['a', used, { type: 'strike', term, nodes: ['b'], at: 'long ago' }, 'refused'],
  ['c', unused, { ...unused, writer: 'c', current: ['c'], term: 3, step: 8 }, 'refused'],
  ['a', used, { ...used, step: 9 }, 'refused'],
  ['b', used, {} as ReplicaRecord, 'refused'],
];

for (const [node, before, change, expected] of cases) {
  const what = 'type' in change ? `${change.type} ${'node' in change ? change.node : ''}` : JSON.stringify(change);
  test(`${node}${before.writer ? '' : ', nobody writes'}: ${what} is ${expected}`, async () => {
    assert.is(await outcome(node, before, change), expected);
  });
}

test('only the node responsible for the volume reports on it', async () => {
  const { write, refused } = await world(used);
  const report = { status: { phase: 'Failed' }, metadata: { annotations: { 'kontiki.io/used': '1Mi' } } };
  assert.is((await write('a', 'merge', report)).status?.phase, 'Failed');
  assert.match(await refused(write('b', 'merge', { metadata: { finalizers: ['x.io/y'] } })), /another node is responsible/);
  assert.match(await refused(write('d', 'merge', report)), /^node "d" has no replica of this volume$/);
});

test('a node cannot remove the replica record, or add one to a volume', async () => {
  const without = { metadata: { annotations: { [replicaRecordAnnotation]: null } } };
  const mirrored = await world(used);
  assert.match(await mirrored.refused(mirrored.write('a', 'merge', without)), /can only make replica changes/);
  const plain = await world(undefined);
  const given = { metadata: { annotations: { [replicaRecordAnnotation]: replicaRecordText(used) } } };
  assert.match(await plain.refused(plain.write('a', 'merge', given)), /cannot enable replication for a volume$/);
});

test('no user can write a record that the cluster could not parse', async () => {
  const { client } = await testRegistry();
  const common = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'] };
  const make = (text: string, spec: object = { csi: localSource('v', 'a') }) =>
    client.create(persistentVolumes, {
      metadata: { name: 'v', annotations: { [replicaRecordAnnotation]: text } },
      spec: { ...common, ...spec },
    });
  const wrong = [
    'x',
    '[]',
    '{}',
    replicaRecordText({ ...used, current: [] }),
    replicaRecordText({ ...used, writer: 'b' }),
    replicaRecordText({ ...used, behind: { c: { since: 'x' } } }),
  ];
  for (const text of wrong) assert.match((await failureOf(make(text))).message, /must be a valid replica record/, text);
  assert.match(
    (await failureOf(make(replicaRecordText(used), { hostPath: { path: '/srv' } }))).message,
    /only node-local volumes/,
  );
  assert.is((await make(replicaRecordText(used))).metadata.name, 'v');
});

test('a class with parameters that cannot be is refused with the reason', async () => {
  const { client } = await testRegistry();
  const make = (provisioner: string, parameters: Record<string, string>) =>
    client.create(storageClasses, { metadata: { name: 'x' }, provisioner, parameters });
  assert.match((await failureOf(make(localProvisioner, { copies: '9' }))).message, /parameters.copies: .*from 1 to 5/);
  assert.match((await failureOf(make(localProvisioner, { replaceAfter: '5' }))).message, /parameters.replaceAfter: .*10m or 2h/);
  assert.equal((await make('example.com/disks', { copies: 'many' })).parameters, { copies: 'many' });
});

test.run();
