import * as assert from 'uvu/assert';
import type { Files } from '../../../src/host/host.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { downtimeEnder } from '../../../src/peer/downtime.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

/** A daemon whose predecessor has announced a downtime of `leftMs`. */
function restarted(leftMs: number) {
  const clock = new ManualClock();
  const disk = new Map([['away.uptime', `${clock.monotonicMs() + leftMs}`]]);
  const files = {
    read: (path: string) => disk.get(path),
    exists: (path: string) => disk.has(path),
    replace: (path: string, content: string) => void disk.set(path, content),
    remove: (path: string) => void disk.delete(path),
  } as Files;
  const onLease = downtimeEnder({ bootClock: clock, files }, { awayFile: 'away', aloneFile: 'alone' }, silentLogger);
  return { disk, files, onLease, left: () => Number(disk.get('away.uptime')) - clock.monotonicMs() };
}

test('the first lease shortens the downtime, and nothing prolongs it', () => {
  const { onLease, left } = restarted(30_000);
  onLease(0);
  assert.is(left(), 30_000);
  onLease(4_000);
  onLease(5_000);
  assert.is(left(), 12_000);
  const late = restarted(1_000);
  late.onLease(5_000);
  assert.is(late.left(), 1_000);
});

test("the only voter's downtime ends when it gets a second voter", () => {
  const { disk, onLease, left } = restarted(30_000);
  disk.set('alone', '');
  onLease(4_000);
  assert.is(left(), 30_000);
  disk.delete('alone');
  onLease(4_000);
  assert.is(left(), 12_000);
});

test("the daemon's own announcement stays", () => {
  const { disk, onLease, left } = restarted(30_000);
  disk.set('away.uptime', `${Number(disk.get('away.uptime')) + 1}`);
  onLease(4_000);
  assert.is(left(), 30_001);
});

test('on a full disk the file is removed', () => {
  const { disk, files, onLease } = restarted(30_000);
  files.replace = () => {
    throw new Error('ENOSPC');
  };
  onLease(4_000);
  assert.equal([...disk.keys()], []);
});

test.run();
