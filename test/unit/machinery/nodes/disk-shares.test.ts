import * as assert from 'uvu/assert';
import { evictionSettings } from '../../../../src/config/eviction-settings.ts';
import { parseConfig } from '../../../../src/config/linux/load.ts';
import { shareDisk } from '../../../../src/machinery/nodes/disk-shares.ts';
import { relievedUnits } from '../../../../src/machinery/settings/eviction.ts';
import { firstSpare } from '../../../../src/storage/local/space-shares.ts';
import { installedAgentOptions } from '../../../support/installed-defaults.ts';
import { test } from '../../../support/uvu.ts';

const [mib, gib] = [2 ** 20, 2 ** 30];
const evictionOf = (yaml: string) => evictionSettings(parseConfig(`agent: {eviction: ${yaml}}`, 'test').agent.eviction);

test('an installed node shares out a disk of 50 GiB as the manual says', () => {
  const shares = shareDisk(50 * gib, installedAgentOptions());
  const percents = Object.entries(shares).map(([name, bytes]) => [name, Math.round((bytes / (50 * gib)) * 1e4) / 100]);
  assert.equal(Object.fromEntries(percents), {
    ...{ trash: 20, imageCache: 19.5, volumes: 18, replicas: 17.25, pulls: 15.75, pressure: 15, daemon: 1 },
    ...{ volumeBytesMax: 90, historyBytesMax: 5 },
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
      for (const highPercent of [50, 85, 100]) {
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
  const pressures = (['nodefs', 'imagefs'] as const).map(
    (only) => shareDisk(100 * gib, { ...installedAgentOptions(), only }).pressure,
  );
  assert.equal(pressures, [10 * gib, 15 * gib]);
});

test('a full volume that is mounted again and again never causes disk pressure', () => {
  const { volumes, pressure } = shareDisk(2 * gib, installedAgentOptions());
  let free = volumes;
  for (let mount = 0; mount < 30; mount++) free -= firstSpare(free - volumes, free - pressure);
  assert.ok(free > pressure);
  assert.is(firstSpare(-gib, -1), 64 * mib, 'under pressure its pod still gets space to start');
});

test.run();
