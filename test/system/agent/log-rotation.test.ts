/** The agent's log rotation, when it crashes midway. */
import { execFileSync } from 'node:child_process';
import { constants, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { rotatedNameOf, rotateLog } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import { test } from '../../support/uvu.ts';

test('a rotation that an agent did not live to finish is finished by the next one', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-rotation-'));
  const paths = podPaths(dataDir, 'u');
  const file = paths.log('c', 0);
  for (const dir of [dirname(file), paths.bundle('c', 0)]) mkdirSync(dir, { recursive: true });
  writeFileSync(rotatedNameOf(file, 0), 'before\n');
  const control = join(paths.bundle('c', 0), 'ctl');
  execFileSync('mkfifo', [control]);
  const monitor = await open(control, constants.O_RDWR | constants.O_NONBLOCK);
  try {
    assert.ok(await rotateLog(paths, 'c', 0));
    const { buffer, bytesRead } = await monitor.read();
    assert.is(buffer.toString('utf8', 0, bytesRead), '2 0 0\n', 'the monitor opens a new file');
    assert.ok(existsSync(rotatedNameOf(file, 0)));
  } finally {
    await monitor.close();
    rmSync(dataDir, { recursive: true });
  }
});

test.run();
