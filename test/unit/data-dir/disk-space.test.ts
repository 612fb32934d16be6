/** When disk space counts as low, what is reserved, and when the cluster therefore accepts nothing new. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { rotatedNameOf } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import { diskPressure, nextDiskCheckMs, voterDisks, watchDiskSpace } from '../../../src/cluster/state/disk-pressure.ts';
import { parseConfig } from '../../../src/config/linux/load.ts';
import type { ConsensusStatus } from '../../../src/consensus/types.ts';
import { startDaemon } from '../../../src/daemon/linux/daemon.ts';
import { LinuxDiskSpace } from '../../../src/daemon/linux/disk-space.ts';
import { type DiskSpace, planDisk } from '../../../src/data-dir/disk-space.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import { lowBytesOf } from '../../../src/lib/files/low-disk.ts';
import { createLogger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { encodeRecord, memberKey } from '../../../src/records/cluster-records.ts';
import { asRoot } from '../../support/as-root.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { storeOfOne } from '../cluster/state/single-node-store.ts';

const mib = 2 ** 20;

test('a twentieth of the disk is low, from 16 to 512 MiB, and a quarter more than that is enough again', () => {
  assert.equal(
    [64, 1000, 100_000].map((size) => lowBytesOf(size * mib) / mib),
    [16, 50, 512],
  );
  const low = (freeMib: number, wasLow: boolean) => planDisk({ totalBytes: 1000 * mib, freeBytes: freeMib * mib }, wasLow, 0).low;
  assert.equal([low(51, false), low(49, false), low(51, true), low(63, true)], [false, true, true, false]);
});

test('the reserve is created when it fits, kept while space gets low, released at a quarter, and recreated', () => {
  const plan = (freeMib: number, wasLow: boolean, reserveMib: number) =>
    planDisk({ totalBytes: 1000 * mib, freeBytes: freeMib * mib }, wasLow, reserveMib * mib).reserveBytes / mib;
  assert.is(plan(900, false, 0), 50);
  assert.is(plan(100, false, 0), 0, 'the disk would be low with it');
  assert.is(plan(30, true, 50), 50);
  assert.is(plan(12, true, 50), 0);
  assert.is(plan(60, true, 0), 0);
  assert.is(plan(113, true, 0), 50);
});

test('nothing new is taken when half of the voters are low; one full disk of three stops nothing', () => {
  const voters = (...low: boolean[]) => diskPressure(low.map((each, n) => ({ nodeName: `peer-${n + 1}`, low: each })));
  assert.is(voters(), undefined);
  assert.is(voters(true), 'not enough free space on the disk of peer-1');
  assert.is(voters(true, false, false), undefined);
  assert.is(voters(true, false, true), 'not enough free space on the disks of peer-1, peer-3');
  assert.is(voters(true, false), 'not enough free space on the disk of peer-1');
  assert.is(voters(true, true, false, false, false), undefined);
});

test('a peer knows its own disk, and what the others reported about theirs', async () => {
  const { store, put } = await storeOfOne();
  for (const [id, nodeName] of [
    ['a', 'one'],
    ['b', 'two'],
    ['c', 'three'],
  ] as const) {
    await put(memberKey(id), encodeRecord({ id, nodeName, addresses: [], apiAddress: '', apiPort: 1 }));
  }
  const reports: Record<string, boolean | undefined> = { one: false, two: true, three: undefined };
  const health = {
    get: (nodeName: string) =>
      ({ nodeName, verdict: 'alive', agentReady: true, lastHeartbeatMs: 0, diskLow: reports[nodeName] }) as never,
  };
  const status = { membership: { voters: ['a', 'b', 'c', 'd'], votersOutgoing: [], learners: [] } } as unknown as ConsensusStatus;
  assert.equal(voterDisks({ status, store: store as never, health, ownId: 'a', ownLow: true }), [
    { nodeName: 'one', low: true },
    { nodeName: 'two', low: true },
    { nodeName: 'three', low: false },
    { nodeName: 'd', low: false },
  ]);
  assert.equal(voterDisks({ status: undefined, store: store as never, health, ownId: 'a', ownLow: true }), []);
});

test("a disk's state is sent to the others initially and on change", async () => {
  const clock = new ManualClock();
  const samples = [false, false, true, true, false];
  const reported: boolean[] = [];
  const diskSpace = {
    state: { low: false, totalBytes: 1, freeBytes: 1, lowBytes: 1, reserveBytes: 0 },
    check() {
      this.state.low = samples.shift()!;
    },
  };
  const peer = { setDiskLow: (low: boolean) => void reported.push(low) };
  const watch = watchDiskSpace(diskSpace as unknown as DiskSpace, { peer, clock, logger: createLogger('test', 'error') });
  watch.start();
  await clock.advance(1_000);
  await watch.stop();
  assert.equal([reported, samples], [[false, true, false], []]);
});

test('the reserve is a real file that occupies its space', () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-room-'));
  try {
    const diskSpace = new LinuxDiskSpace(join(dir, 'data'), createLogger('test', 'error'));
    const { low, reserveBytes, freeBytes, totalBytes, lowBytes } = diskSpace.state;
    assert.ok(totalBytes >= freeBytes);
    assert.is(lowBytes, lowBytesOf(totalBytes));
    // There is no reserve on a host whose own disk is full.
    if (low) assert.is(reserveBytes, 0);
    if (reserveBytes > 0) assert.ok(statSync(join(dir, 'data', 'reserve')).blocks * 512 >= reserveBytes);
    assert.is(existsSync(join(dir, 'data', 'reserve')), reserveBytes > 0);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

asRoot(test)('on a disk that logs have filled to the last byte, the daemon makes the space that its start needs', () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-full-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'tmpfs', dir]);
  try {
    const log = (container: string) => podPaths(join(dir, 'agent'), 'uid').log(container, 0);
    for (const name of ['loud', 'quiet']) mkdirSync(dirname(log(name)), { recursive: true });
    writeFileSync(log('quiet'), 'a line\n');
    writeFileSync(rotatedNameOf(log('loud')), Buffer.alloc(12 * mib));
    mkdirSync(join(dir, 'past'));
    writeFileSync(join(dir, 'past', 'changes-1-1-0-0'), 'a change');
    const fill = () => writeFileSync(log('loud'), Buffer.alloc(24 * mib));
    assert.throws(fill, /ENOSPC/);
    const { freeBytes } = new LinuxDiskSpace(dir, silentLogger).state;
    assert.ok(freeBytes > 15 * mib, `${freeBytes} bytes are free`);
    assert.is(readFileSync(log('quiet'), 'utf8'), 'a line\n');
    assert.match(readdirSync(join(dir, 'past')).join(), /^truncated-0-0-0-\d+$/, 'the erased history leaves its marker');
  } finally {
    execFileSync('umount', [dir]);
    rmSync(dir, { recursive: true });
  }
});

asRoot(test)('a disk that something else has filled is named with what helps', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-full-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', dir]);
  try {
    assert.throws(() => writeFileSync(join(dir, 'theirs'), Buffer.alloc(2 * mib)), /ENOSPC/);
    const config = parseConfig(`dataDir: ${dir}\nnodeIp: 127.0.0.1\nlog: {level: error}`, 'test');
    const message = await startDaemon({ config, onFatal() {}, onRemoved() {}, onReplaced() {} }).then(
      () => 'it runs',
      errorMessage,
    );
    assert.match(message, new RegExp(`^the disk of ${dir} is full: free up space`));
  } finally {
    // Lazy, since this process still holds the lock of the daemon that failed to start.
    execFileSync('umount', ['--lazy', dir]);
    rmSync(dir, { recursive: true });
  }
});

test('a disk is checked before it can count as low', () => {
  const state = { totalBytes: 1e12, lowBytes: 1e9, reserveBytes: 0, low: false };
  const samples = [2e9, 6e9, 500e9].map((freeBytes) => nextDiskCheckMs({ ...state, freeBytes }));
  assert.equal(samples, [250, 500, 1_000]);
  assert.is(nextDiskCheckMs({ ...state, freeBytes: 500e9, low: true }), 250);
});

test.run();
