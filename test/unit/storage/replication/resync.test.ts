/** What a resync and a scrub compare. */
import * as assert from 'uvu/assert';
import { test } from '../../../support/uvu.ts';
import { mebibyte, mirroredVolume } from './sized-volumes.ts';

test('a replica that was away during a move gets the ranges that were zeroed or discarded meanwhile', async () => {
  const { world, volume, b, c } = await mirroredVolume();
  for (const at of [16, 48, 80]) await volume.save(at, 1, 7);
  await world.wait(45);

  world.vanished.add('b');
  await volume.save(16, 1, 0);
  await world.run(volume.writer.zero(48 * mebibyte, mebibyte));
  await volume.join('c');
  await volume.begin('c');
  await volume.join('b');

  assert.equal(b.content, c.content);
  assert.equal(b.kept, []);
});

test('a replica that is being filled passes on a discard of data that it has not received yet', async () => {
  const { world, volume, b, c } = await mirroredVolume();
  await volume.save(0, 16, 7);
  await volume.save(80, 1, 7);

  c.bytesPerSecond = mebibyte / 4;
  volume.place('c');
  // Long enough for the in-sync replicas to get a new common mark.
  await world.wait(45);
  assert.not.ok(c.blocks.has(80 * mebibyte));
  assert.equal(volume.record.current, ['a', 'b']);

  world.vanished.add('b');
  await world.run(volume.writer.zero(80 * mebibyte, mebibyte));
  await volume.join('c');
  await volume.begin('c');
  await volume.join('b');

  assert.equal(b.content, c.content);
});

test('a resync after a failover reads only what has changed, although the mount punches all free space', async () => {
  const { world, volume, a, b } = await mirroredVolume();
  for (const at of [0, 16, 32]) await volume.save(at, 1, 7);
  await world.wait(45);

  world.vanished.add('a');
  await volume.begin('b');
  for (const at of [1, 17]) await world.run(volume.writer.zero(at * mebibyte, 15 * mebibyte));
  await world.run(volume.writer.zero(33 * mebibyte, b.size - 33 * mebibyte));
  await volume.save(1_000, 2, 8);
  await volume.join('a');

  assert.equal(a.content, b.content);
  assert.equal([a.readBytes, b.readBytes], [0, 2 * mebibyte]);
});

/** Node b is away. Unmarked, it has other data at 16 MiB, a hole at 32 MiB, and data in a hole at 50 GiB. */
async function secretlyDifferent() {
  const found = await mirroredVolume();
  const { world, volume, b } = found;
  for (const at of [16, 32, 48]) await volume.save(at, 1, 7);
  await world.wait(45);

  b.blocks.set(16 * mebibyte, 1).set(50 * 2 ** 30, 2);
  await b.zero(32 * mebibyte, mebibyte);
  world.vanished.add('b');
  await volume.save(48, 1, 8);
  return found;
}

type Found = Awaited<ReturnType<typeof secretlyDifferent>>;
const unprovable = {
  'an earlier release has written the replica': ({ world, b }: Found) => world.run(b.regions.setState({ baseline: undefined })),
  'the replica has no history': ({ world, b }: Found) => world.run(b.regions.setState({ history: undefined })),
  'an earlier release has written the source': async ({ world, volume, a }: Found) => {
    await world.run(volume.writer.close());
    await world.run(a.regions.setState({ baseline: undefined }));
    await volume.begin('a');
  },
  'the replica has missed 150 terms of an earlier release': async ({ world, volume, a }: Found) => {
    for (let left = 150; left > 0; left--) await volume.begin('a');
    await world.run(volume.writer.close());
    await world.run(a.regions.setState({ history: { timelines: a.regions.state.history!.timelines.slice(-128), atMs: 0 } }));
    await volume.begin('a');
  },
};

for (const [name, cause] of Object.entries(unprovable)) {
  test(`all data is compared, and unexplained differences are kept, when ${name}`, async () => {
    const found = await secretlyDifferent();
    const { volume, a, b } = found;
    await cause(found);
    await volume.join('b');

    assert.equal(b.content, a.content);
    assert.equal(Object.fromEntries(b.kept), { [16 * mebibyte]: 1, [32 * mebibyte]: 0, [50 * 2 ** 30]: 2 });
    assert.ok(a.readBytes + b.readBytes < 16 * mebibyte);
  });
}

test('a follower that is full cannot keep its side of a difference, and stays out of sync', async () => {
  const { world, volume, b } = await secretlyDifferent();
  await world.run(b.regions.setState({ baseline: undefined }));
  b.keep = () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }));

  world.vanished.clear();
  await world.wait(30);
  assert.equal([volume.record.current, b.blocks.get(16 * mebibyte)], [['a'], 1]);
});

test('a follower of an earlier revision leaves the in-sync set and gets no write, until its process is replaced', async () => {
  const { world, volume, a, b } = await mirroredVolume();
  volume.hasOldFollowers = true;
  await volume.begin('a');
  await volume.save(16, 1, 7);
  await world.wait(30);
  assert.equal([volume.record.current, b.content], [['a'], []]);

  volume.hasOldFollowers = false;
  await volume.join('b');
  assert.equal(b.content, a.content);
});

test('a scrub finds unmarked data on either side, and reads no common hole', async () => {
  const { world, volume, a, b } = await mirroredVolume();
  a.blocks.set(20 * 2 ** 30, 1);
  b.blocks.set(90 * 2 ** 30, 1);

  const scrubbed = volume.writer.scrub({ from: 0, bytes: 2 ** 30, bytesPerSecond: 1e9 });
  await world.run(scrubbed);
  assert.equal(await scrubbed, { next: undefined, differing: { b: 2 * mebibyte }, coversAllData: true });
  assert.is(a.readBytes, 2 * mebibyte);
});

test("data beyond the writer's end does not appear when the volume grows", async () => {
  const { volume, a, c } = await mirroredVolume();
  await c.resize(2 * a.size);
  c.blocks.set(a.size, 1);
  await volume.join('c');
  assert.equal(c.content, []);
});

test('a follower preallocates nothing, and a former writer releases what it had', async () => {
  const { world, volume, a, b } = await mirroredVolume();
  await world.run(volume.writer.allocate(0, 2 ** 30));
  assert.equal([a.allocatedBytes, b.allocatedBytes], [2 ** 30, 0]);

  await volume.begin('b');
  await world.wait(5);
  assert.is(a.allocatedBytes, 0);
});

test('scattered data takes no more space on a new or resynced replica', async () => {
  const { world, volume, a, b, c } = await mirroredVolume();
  await volume.save(0, 4, 1);
  world.vanished.add('b');
  for (let piece = 0; piece < 4; piece++) await world.run(volume.writer.zero((piece + 1 / 16) * mebibyte, (7 / 8) * mebibyte));
  await world.run(volume.writer.flush());

  for (const node of ['b', 'c'] as const) await volume.join(node);
  for (const { blocks } of [b, c]) assert.equal(Object.fromEntries(blocks), Object.fromEntries(a.blocks));
});

test.run();
