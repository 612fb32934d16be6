import * as assert from 'uvu/assert';
import { evictionSettings } from '../../../../src/config/eviction-settings.ts';
import { parseConfig } from '../../../../src/config/linux/load.ts';
import { bytesToFree } from '../../../../src/images/garbage.ts';
import { collectionFloors, shareDisk } from '../../../../src/machinery/nodes/disk-shares.ts';
import { relievedUnits } from '../../../../src/machinery/settings/eviction.ts';
import { firstSpare } from '../../../../src/storage/local/space-shares.ts';
import { trashFloor } from '../../../../src/storage/local/trash-space.ts';
import { installedAgentOptions } from '../../../support/installed-defaults.ts';
import { test } from '../../../support/uvu.ts';

const [mib, gib] = [2 ** 20, 2 ** 30];
const evictionOf = (yaml: string) => evictionSettings(parseConfig(`agent: {eviction: ${yaml}}`, 'test').agent.eviction);

test('an installed node shares out a disk of 50 GiB as the manual says', () => {
  const shares = shareDisk(50 * gib, installedAgentOptions());
  const percents = Object.entries(shares).map(([name, bytes]) => [name, Math.round((bytes / (50 * gib)) * 1e4) / 100]);
  assert.equal(Object.fromEntries(percents), {
    ...{ trash: 10, imageCache: 6.5, volumes: 6, replicas: 5.75, pulls: 5.25, pressure: 5, daemon: 1 },
    ...{ volumeBytesMax: 95, historyBytesMax: 5, volumeRoom: 5, cowPause: 5, cowResume: 7.5 },
  });
});

test('on every disk and with any thresholds, each user stops before the next, and all before an eviction', () => {
  const settings = [
    '{}',
    '{hard: {nodefs.available: "0%", imagefs.available: "0%"}}',
    '{hard: {nodefs.available: 1Gi, imagefs.available: "1%"}}',
    '{hard: {nodefs.available: "60%"}}',
    '{soft: {imagefs.available: "30%"}, softGracePeriodSeconds: {imagefs.available: 60}}',
    '{minimumReclaim: {nodefs.available: "20%"}}',
  ];
  for (const eviction of settings.map(evictionOf))
    for (const capacity of [128 * mib, 2 * gib, 100 * gib, 20_000 * gib])
      for (const highPercent of [undefined, 50, 85, 100]) {
        const shares = shareDisk(capacity, { eviction, imageGarbage: { highPercent } });
        const { trash, imageCache, volumes, replicas, pulls, pressure, daemon } = shares;
        const evictedBelow = (['nodefs.available', 'imagefs.available'] as const).map((signal) =>
          relievedUnits(eviction.thresholds, signal, capacity),
        );
        const isOrdered =
          trash >= imageCache && imageCache > volumes && volumes > replicas && replicas > pulls && pulls > pressure;
        assert.ok(isOrdered && pressure > daemon && pressure >= Math.max(...evictedBelow), JSON.stringify(shares));
      }
});

test('with images on a disk of their own, each disk follows its own threshold', () => {
  const eviction = evictionOf('{hard: {imagefs.available: "15%"}}');
  const pressures = (['nodefs', 'imagefs'] as const).map((only) => shareDisk(100 * gib, { eviction, only }).pressure);
  assert.equal(pressures, [5 * gib, 15 * gib]);
});

/** Sizes in steps of 1 %. */
function* capacities(from: number, to: number): Generator<number> {
  for (let capacity = from; capacity < to; capacity = Math.ceil(capacity * 1.01)) yield capacity;
}

test('by default, volumes can fill 90 % of every disk from 20 GiB up, and nothing keeps more than 20 GiB free', () => {
  const options = installedAgentOptions();
  const starved = Array.from({ length: 200 }, () => ({ spare: 0, held: 100 * gib }));
  // The file system of a 20 GiB disk is smaller.
  for (const capacity of capacities(19 * gib, 2 ** 50))
    for (const only of [undefined, 'nodefs', 'imagefs'] as const) {
      const { volumeBytesMax, historyBytesMax: _, ...floors } = shareDisk(capacity, { ...options, only });
      const stopsVolumes = Math.max(floors.volumes, floors.replicas, floors.cowResume);
      assert.ok(stopsVolumes <= capacity / 10 && volumeBytesMax >= capacity * 0.9, `${capacity}`);

      const collected = bytesToFree({ capacityBytes: capacity, availableBytes: 0 }, options.imageGarbage!);
      const keptFree = Math.max(...Object.values(floors), stopsVolumes, collected, trashFloor(capacity, floors, starved));
      assert.ok(keptFree <= 20 * gib, `${capacity}`);
      assert.is(bytesToFree({ capacityBytes: capacity, availableBytes: floors.trash }, options.imageGarbage!), 0);
    }
});

test('by default, pods are evicted well before the cluster state lacks space', () => {
  const options = installedAgentOptions();
  for (const capacity of capacities(gib, 2 ** 44)) {
    const { daemon } = shareDisk(capacity, options);
    assert.ok(relievedUnits(options.eviction!.thresholds, 'nodefs.available', capacity) >= 2 * daemon, `${capacity}`);
  }
});

test('configured thresholds have no bounds', () => {
  const pressureOf = (yaml: string, capacity: number) => shareDisk(capacity, { eviction: evictionOf(yaml) }).pressure;
  assert.is(pressureOf('{hard: {nodefs.available: "5%"}}', 4_000 * gib), 200 * gib);
  assert.is(pressureOf('{hard: {nodefs.available: 700Mi, imagefs.available: "0%"}}', 20 * gib), 700 * mib);
  assert.is(pressureOf('{minimumReclaim: {nodefs.available: 30Gi}}', 4_000 * gib), 40 * gib);
  assert.equal(collectionFloors(4_000 * gib, { highPercent: 85, lowPercent: 80 }), { start: 600 * gib, stop: 800 * gib });
});

test('a full volume that is mounted again and again never causes disk pressure', () => {
  const { volumes, pressure } = shareDisk(2 * gib, installedAgentOptions());
  let free = volumes;
  for (let mount = 0; mount < 30; mount++) free -= firstSpare(free - volumes, free - pressure);
  assert.ok(free > pressure);
  assert.is(firstSpare(-gib, -1), 64 * mib, 'under pressure its pod still gets space to start');
});

test.run();
