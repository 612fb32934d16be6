import { mkdtempSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { isMounted, mountDisk, unmountDisk } from '../../../src/local-cluster/disk.ts';
import { test } from '../../support/uvu.ts';

test("a local cluster's disk is unmounted while a file on it is still open, as by a loop device", async () => {
  const disk = mkdtempSync(join(tmpdir(), 'ktk-disk-'));
  await mountDisk(disk, 1);
  try {
    await using _ = await open(join(disk, 'volume'), 'w');
    await unmountDisk(disk);
    assert.not.ok(isMounted(disk));
  } finally {
    await unmountDisk(disk);
    rmSync(disk, { recursive: true });
  }
});

test.run();
