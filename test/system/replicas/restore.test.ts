/** The replica record is older than the disks, after the disaster recovery procedures of docs/user/recovery.md. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';
import { Cluster } from './cluster.ts';
import { Database } from './database.ts';

const cluster = new Cluster();
const { lab } = cluster;
/** These fail over to peer-2 after the snapshot, so the replica on peer-1 is older than the record says. */
const waiting = new Database(cluster, 'waiting', 'peer-1', 'peer-2');
const accepted = new Database(cluster, 'accepted', 'peer-1', 'peer-2');
/** This one moves back and forth after the snapshot, so both disks have a higher term than the record. */
const moved = new Database(cluster, 'moved', 'peer-1', 'peer-2');
const restored = [waiting, accepted, moved];
let beforeRestore: string[][];

test.before(async () => {
  await cluster.up();
  await Promise.all(restored.map((database) => database.create()));
  const [snapshot, key] = [join(lab.dir, 'state.snapshot'), join(lab.dir, 'cluster.key')];
  await cluster.on('peer-1', 'backup', 'create', snapshot);
  copyFileSync(cluster.dataPath('peer-1', 'cluster.key'), key);
  for (const node of ['peer-2', 'peer-1', 'peer-2', 'peer-1'] as const) {
    await cluster.kontiki('volume', 'move', moved.claim, '--to', node);
    await moved.writes(1, node);
  }
  await cluster.powerOff('peer-1');
  await Promise.all(restored.map((database) => database.writes(20, 'peer-2')));
  await cluster.powerOff('peer-2', 'peer-3');
  beforeRestore = restored.map((database) => database.acknowledged);
  await cluster.restore('peer-1', snapshot, key);
});
test.after(() => lab.vanish());

test('after a restore, pods wait for the other replicas unless a person accepts the loss', async () => {
  for (const database of restored) {
    const { unverified = [] } = await database.until('a record', () => true);
    assert.equal(unverified.toSorted(), ['peer-1', 'peer-2']);
  }
  assert.match(await cluster.kontiki('why', `pvc/${waiting.claim}`), 'peer-2');
  await cluster.kontiki('volume', 'accept-loss', accepted.claim, '--yes');
  await accepted.writes(20, 'peer-1');
  assert.equal([waiting.acknowledged, moved.acknowledged], [beforeRestore[0], beforeRestore[2]]);
});

test('the newest replica wins when its node has joined again', async () => {
  await cluster.rejoin('peer-2', 'peer-1');
  await waiting.assertIntact();
  await waiting.assertEqualReplicas();
});

test('the replica that was given up is kept as an orphan', async () => {
  const kept = new Set(await accepted.orphanedRecords('peer-2'));
  assert.ok(beforeRestore[1]?.every((record) => kept.has(record)));
  await accepted.assertEqualReplicas();
});

test('a volume whose disks have a higher term than the record is writable on both nodes', async () => {
  await moved.assertIntact();
  const { current } = await moved.inSync();
  await cluster.kontiki('volume', 'move', moved.claim, '--to', current[1]!);
  assert.is(await moved.writes(), current[1]);
  await moved.assertIntact();
  await moved.assertEqualReplicas();
});

test('after a recovery, a node that joins again serves its replicas, whether it was their writer or not', async () => {
  await cluster.rejoin('peer-3', 'peer-1');
  const both = [new Database(cluster, 'written', 'peer-2', 'peer-3'), new Database(cluster, 'followed', 'peer-3', 'peer-2')];
  await Promise.all(both.map((database) => database.create()));
  await cluster.powerOff('peer-2', 'peer-3');
  await lab.dev('stop', 'peer-1');
  await cluster.on('peer-1', 'quorum', 'recover', '--yes');
  await cluster.powerOn('peer-1');
  // The controller ends the terms of the removed nodes. It must not drop their replicas from the record.
  for (const database of both) await database.until('no writer', ({ writer }) => writer === undefined);
  await cluster.rejoin('peer-2', 'peer-1');
  await Promise.all(both.map((database) => database.assertIntact()));
});

test.run();
