/** When a mirrored volume that is not open is unmounted. */

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { changedReplicaRecord, initialReplicaRecord } from '../../../src/machinery/volumes/replica-record.ts';
import { FileReplica } from '../../../src/storage/replication/files/file-replica.ts';
import { fuseMountPoint } from '../../../src/storage/replication/linux/fuse-mount-points.ts';
import { linuxReplicaDisk } from '../../../src/storage/replication/linux/replica-disk.ts';
import { MirroredVolume } from '../../../src/storage/replication/process/mirrored-volume.ts';
import { ResyncQueue } from '../../../src/storage/replication/resync/resync-queue.ts';
import { ManualClock, settle } from '../../support/manual-clock.ts';
import { suite } from '../../support/uvu.ts';

const file = 'pvc-1.raw';
/** Linux's O_PATH. It pins a mount as a `stat` briefly does, without the file system noticing. */
const pathOnly = 0o10000000;

const test = suite<{ dir: string; clock: ManualClock; volume: MirroredVolume }>('the place of a mirrored volume');

test.before.each(async (context) => {
  context.dir = mkdtempSync(join(tmpdir(), 'ktk-mirror-'));
  // A read of /dev/fuse is always pending, so the clock must not wait for file operations.
  context.clock = new ManualClock(undefined, settle);
  let copies = changedReplicaRecord(initialReplicaRecord('a', 2), { type: 'begin', node: 'a', at: new Date().toISOString() })!;
  context.volume = new MirroredVolume({
    ...{
      nodeName: 'a',
      file,
      random: systemRandom,
      keepFree: 0,
      resyncs: new ResyncQueue(context.clock),
      clock: context.clock,
      logger: silentLogger,
    },
    mountPoint: fuseMountPoint(join(context.dir, file), silentLogger),
    replica: (await FileReplica.open(linuxReplicaDisk(), join(context.dir, 'copies'), file, { term: 0, line: 1, common: 1 }))!,
    change: async (change) => (copies = changedReplicaRecord(copies, change) ?? copies),
    bootClock: context.clock,
    onLease: () => undefined,
    hasQuorum: async () => true,
    requestEndpoint: () => Promise.reject(new Error('there is no other node')),
    connect: () => Promise.reject(new Error('there is no other node')),
  });
  await context.volume.serve(copies);
});

test.after.each(async ({ dir, volume }) => {
  try {
    // It waits for the end of the term, which still writes files after the unmount.
    await volume.close();
  } finally {
    spawnSync('umount', ['-i', '--lazy', join(dir, file)]);
  }
  rmSync(dir, { recursive: true });
});

test('a volume that a stat makes busy just when its term should end is unmounted afterwards', async ({ dir, clock, volume }) => {
  const pathHandle = await open(join(dir, file), pathOnly);
  try {
    await clock.advance(10_000);
    assert.is(await volume.rest(), false);
  } finally {
    await pathHandle.close();
  }
  for (let left = 2_000; volume.served; left--) {
    assert.ok(left > 0, 'it is still there');
    await Promise.all([clock.advance(1_000), delay(10)]);
  }
});

test('a volume that is asked for shortly before its term would end stays', async ({ clock, volume }) => {
  await clock.advance(9_000);
  assert.is(await volume.keep(), true);
  await clock.advance(9_000);
  assert.is(await volume.keep(), true);
});

test.run();
