import { readFile } from 'node:fs/promises';
import { release, tmpdir, totalmem } from 'node:os';
import * as assert from 'uvu/assert';
import { cpuTicks, osName, readHostInfo } from '../../../../src/agent/capacity/host-info.ts';
import { mapsUsers } from '../../../../src/host/linux/processes/own-namespace.ts';
import { countFileRequests } from '../../../support/file-requests.ts';
import { test } from '../../../support/uvu.ts';

test('capacity and system information come from this host', async () => {
  const host = await readHostInfo({ dataDir: tmpdir(), podsMax: 110 });
  assert.is(host.capacity.memoryBytes, totalmem());
  assert.is(host.capacity.pods, 110);
  assert.ok(host.capacity.cpuMilli >= 1_000 && host.capacity.ephemeralStorageBytes > 0);
  assert.is(host.kernelVersion, release());
  assert.is(host.bootId, (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim());
  assert.match(host.bootId, /^[0-9a-f-]{36}$/);
});

test('several nodes on one host each report their own share', async () => {
  const host = await readHostInfo({ dataDir: tmpdir(), podsMax: 10, capacity: { cpuMilli: 500, memoryBytes: 1e9 } });
  assert.is(host.capacity.cpuMilli, 500);
  assert.is(host.capacity.memoryBytes, 1e9);
});

test("usage stays within the host's capacity on every call", async () => {
  const host = await readHostInfo({ dataDir: tmpdir(), podsMax: 110 });
  for (let call = 0; call < 3; call++) {
    const usage = await host.usage();
    assert.ok(usage.cpuMilli >= 0 && usage.cpuMilli <= 1_000 * 1_024);
    assert.ok(usage.memoryBytes > 0 && usage.memoryBytes < totalmem());
    assert.ok(usage.ephemeralStorageFreeBytes > 0);
  }
});

test('CPU time: steal counts as busy, iowait as idle', () => {
  const stat = 'cpu  10 20 30 400 50 6 7 8 0 0\ncpu0 1 1 1 1 1 1 1 1 0 0\n';
  assert.equal(cpuTicks(stat), { busy: 81, total: 531 });
});

test('a node is in a user namespace if its UIDs map to different ones outside', () => {
  assert.not(mapsUsers('         0          0 4294967295\n'));
  assert.ok(mapsUsers('         0       1000          1\n         1     100000      65536\n'));
  // A kernel without user namespaces has no map.
  assert.not(mapsUsers(''));
});

test('os-release in its three ways of quoting, and absent', () => {
  assert.is(osName('NAME=x\nPRETTY_NAME="Debian GNU/Linux 12 (bookworm)"\n'), 'Debian GNU/Linux 12 (bookworm)');
  assert.is(osName("PRETTY_NAME='Some Linux'"), 'Some Linux');
  assert.is(osName('PRETTY_NAME=Alpine'), 'Alpine');
  assert.is(osName(''), 'Linux');
});

test('usage needs an I/O thread only for the disk', async () => {
  const host = await readHostInfo({ dataDir: tmpdir(), podsMax: 110 });
  // The first call also reads the memory.
  await host.usage();
  assert.is(await countFileRequests(host.usage), 1);
});

test.run();
