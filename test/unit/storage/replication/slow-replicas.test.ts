/** Disks and links that are slow, hung or gone. All times are virtual. */
import * as assert from 'uvu/assert';
import { delay } from '../../../../src/lib/time/clock.ts';
import { changedReplicaRecord } from '../../../../src/machinery/volumes/replica-record.ts';
import { isUsable } from '../../../../src/storage/replication/protocol/history.ts';
import { test } from '../../../support/uvu.ts';
import { mebibyte, mirroredVolume, SizedVolume, World } from './sized-volumes.ts';

test('a bulk writer pauses for less than 5 s when its follower vanishes', async () => {
  const { world, volume } = await mirroredVolume();
  world.vanished.add('b');
  assert.ok((await volume.save(0, 50, 1)) < 5);
  assert.equal(volume.record.current, ['a']);
});

for (const part of ['a', 'b', 'link'] as const) {
  test(`a long copy only takes longer when ${part === 'link' ? 'the link' : `the disk of ${part}`} suddenly slows down`, async () => {
    const { world, volume, a, b } = await mirroredVolume();
    await volume.save(0, 100, 1);
    const changes = volume.changes.length;

    ({ a, b, link: world.link })[part].bytesPerSecond = mebibyte;
    const hasLease = delay(world.clock, 60_000).then(() => volume.leaseUntilMs > world.clock.monotonicMs());
    const seconds = await volume.save(100, 100, 2);

    assert.ok(seconds > 99 && seconds < 110, `${seconds} s`);
    assert.equal([volume.changes.slice(changes), world.connections, await hasLease], [[], 1, true]);
    assert.equal(b.content, a.content);
  });
}

test('thirty volumes that share a slow disk all stay in sync', async () => {
  for (const node of ['a', 'b'] as const) {
    const world = new World();
    const volumes = Array.from({ length: 30 }, () => new SizedVolume(world));
    const shared = new SizedVolume(world).disks.a;
    for (const volume of volumes) {
      volume.disks[node].carry = (bytes) => shared.carry(bytes);
      await volume.begin('a');
      await volume.join('b');
    }

    shared.bytesPerSecond = mebibyte / 2;
    await world.run(Promise.all(volumes.map((volume) => volume.copy(0, 2, 1))));
    assert.is(world.connections, 30, node);
    for (const { changes } of volumes) assert.is(changes.at(-1), 'join', node);
  }
});

test('a follower whose disk hangs is removed, although it sends heartbeats', async () => {
  for (const mebibytes of [1 / 4, 50]) {
    const { volume, b } = await mirroredVolume();
    b.sync = () => new Promise(() => undefined);
    assert.ok((await volume.save(0, mebibytes, 1)) < 16);
    assert.equal(volume.record.current, ['a']);
  }
});

test('a follower that still hangs after its removal pauses no more writes', async () => {
  const { world, volume, b } = await mirroredVolume();
  b.sync = () => new Promise(() => undefined);
  await volume.save(0, 1, 1);

  for (let left = 10; left > 0; left--) {
    await world.wait(2);
    assert.ok((await volume.save(0, 2, 1)) < 1);
  }
});

test('the writer reports a hung follower until it is in sync again', async () => {
  const { world, volume, b } = await mirroredVolume();
  const [sync, recovered] = [b.sync.bind(b), Promise.withResolvers<void>()];
  b.sync = () => recovered.promise.then(sync);
  await volume.save(0, 1, 1);
  for (const seconds of [1, 30]) {
    await world.wait(seconds);
    assert.equal(volume.writer.hung, ['b']);
  }

  recovered.resolve();
  await world.wait(30);
  assert.equal([volume.record.current, volume.writer.hung], [['a', 'b'], []]);
});

test('a scrub of a slow disk leaves writes half of the time', async () => {
  const { world, volume, b } = await mirroredVolume();
  await volume.save(0, 5, 1);
  const read = b.read.bind(b);
  b.read = (at, length) => delay(world.clock, 2_000).then(() => read(at, length));
  assert.ok((await world.run(volume.writer.scrub({ from: 0, bytes: 1e9, bytesPerSecond: 1e9 }))) > 19);
});

test('a failed background sync counts like a failed flush, on either node', async () => {
  for (const node of ['a', 'b'] as const) {
    const { world, volume } = await mirroredVolume();
    const disk = volume.disks[node];
    const { sync } = disk;
    disk.sync = async () => {
      disk.sync = sync;
      disk.blocks.clear();
      throw Object.assign(new Error('writes were lost'), { code: 'EIO' });
    };

    const [saved] = await Promise.allSettled([volume.save(0, 4, 1)]);
    await world.wait(10);
    if (node === 'a') assert.equal([saved.status, volume.record.current], ['rejected', ['b']]);
    else assert.equal(disk.content, volume.disks.a.content);
  }
});

/** Volumes with one replica each and this much data, behind a link of 40 Mbit/s. */
async function onSlowLink(...mebibytes: number[]) {
  const world = new World();
  const volumes = mebibytes.map(() => new SizedVolume(world));
  for (const [index, volume] of volumes.entries()) {
    await volume.begin('a');
    await volume.save(0, mebibytes[index]!, 1);
  }
  world.link.bytesPerSecond = 5e6;
  return { world, volumes };
}

const isOnB = ({ record }: SizedVolume) => record.current.includes('b');

test('ten resyncs take as long as the link needs, and keep their connections', async () => {
  const { world, volumes } = await onSlowLink(...Array(10).fill(12));
  for (const volume of volumes) volume.place('b');

  const seconds = await world.until(() => volumes.every(isOnB));
  assert.ok(seconds < (1.15 * 120 * mebibyte) / 5e6, `${seconds} s`);
  assert.is(world.connections, 10);
});

test('volumes with one replica come first, the smallest among them, and the time left includes the wait', async () => {
  const { world, volumes } = await onSlowLink(20, 60, 40);
  await volumes[0]!.join('c');
  for (const volume of volumes) volume.place('b');

  await world.wait(7);
  const { secondsLeft } = volumes[0]!.writer.resyncs.get('b')!;
  let seconds = 0;
  for (const [done, index] of [2, 1, 0].entries()) {
    seconds += await world.until(() => isOnB(volumes[index]!));
    assert.is(volumes.filter(isOnB).length, done + 1);
  }
  assert.ok(Math.abs(secondsLeft! / seconds - 1) < 0.5, `${secondsLeft} s for ${seconds} s`);
});

/** Volumes whose replicas on node b have missed this much data each, behind a link of 40 Mbit/s. */
async function leftBehind(...mebibytes: number[]) {
  const { world, volumes } = await onSlowLink(...mebibytes.map(() => 1));
  world.link.bytesPerSecond = 1e9;
  for (const volume of volumes) await volume.join('b');
  await world.wait(45);

  world.vanished.add('b');
  for (const [index, volume] of volumes.entries()) await volume.save(16, mebibytes[index]!, 2);
  world.link.bytesPerSecond = 5e6;
  return { world, volumes };
}

/** Whether the record and the disk both show node b's older replica as complete. */
const isIntact = ({ record, disks }: SizedVolume) => record.behind.b?.mixed === undefined && isUsable(disks.b.regions.state);

for (const answersInspect of [true, false]) {
  test(`a replica stays complete while its resync is queued${answersInspect ? '' : ', also on a node of 1.3.0'}`, async () => {
    const { world, volumes } = await leftBehind(48, 64, 56);
    world.answersInspect = answersInspect;
    world.vanished.clear();
    await world.wait(6);
    for (const volume of volumes) await volume.save(0, 1, 3);

    const queued = volumes.filter(isIntact);
    assert.is(queued.length, 2);
    for (const { disks, writer, record } of queued) {
      assert.equal([...new Set(disks.b.blocks.values())], [1]);
      assert.equal([writer.resyncs.get('b')?.done, writer.isFilling], [0, true]);
      const ended = changedReplicaRecord(record, { type: 'end', term: record.term, equal: false })!;
      assert.equal(changedReplicaRecord(ended, { type: 'accept-loss', node: 'b', at: 'now' })?.current, ['b']);
    }

    await world.until(() => volumes.every(isOnB));
    for (const { disks } of volumes) assert.equal(disks.b.content, disks.a.content);
  });
}

test('a small resync overtakes a large one, and a term that ends gives up its place in the queue', async () => {
  const { world, volumes } = await leftBehind(200, 1, 48, 64);
  const [large, small, ended, last] = volumes as [SizedVolume, SizedVolume, SizedVolume, SizedVolume];
  for (const volume of [small, ended, last]) volume.isReachable = false;
  world.vanished.clear();
  await world.wait(6);
  for (const volume of volumes) volume.isReachable = true;

  await world.until(() => isOnB(small));
  await world.wait(6);
  assert.equal([isOnB(large), isIntact(ended), isIntact(last)], [false, true, true]);

  await world.run(ended.writer.close());
  await world.until(() => isOnB(last));
  assert.ok(isIntact(ended));
});

test('the time left follows a resync that turns from comparing to copying over a slow link', async () => {
  const world = new World();
  world.link.bytesPerSecond = 5 * mebibyte;
  let equalBytes = 200 * mebibyte;
  const resync = world.resyncs.add({
    node: 'b',
    bytes: 400 * mebibyte,
    redundancy: () => 1,
    followerLoad: () => 0,
    step() {
      equalBytes -= mebibyte;
      return { bytes: mebibyte, done: world.link.carry(equalBytes >= 0 ? 0 : mebibyte) };
    },
  });

  await world.wait(8);
  const { secondsLeft } = resync.progress();
  const seconds = await world.run(resync.finished);
  assert.ok(Math.abs(secondsLeft! / seconds - 1) < 0.5, `${secondsLeft} s for ${seconds} s`);
});

test('a resync leaves a busy volume more than half of its commits, and still finishes', async () => {
  const { world, volumes } = await onSlowLink(0, 30);
  const [database, other] = volumes as [SizedVolume, SizedVolume];
  await database.join('b');
  const usualSeconds = await database.save(0, 1 / 4, 1);

  other.place('b');
  const commits: number[] = [];
  while (!isOnB(other) && commits.length < 2_000) commits.push(await database.save(0, 1 / 4, 1));
  assert.ok(isOnB(other));
  assert.ok(commits.reduce((sum, seconds) => sum + seconds) / commits.length < 2 * usualSeconds);
  assert.is(world.connections, 2);
});

test('a follower that hangs does not delay the resync to another', async () => {
  const { volumes } = await onSlowLink(5, 10);
  volumes[0]!.disks.b.write = () => new Promise(() => undefined);
  volumes[0]!.place('b');
  assert.ok((await volumes[1]!.join('c')) < 5);
});

test.run();
