import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { waitAtMost } from '../../../../src/lib/async/promises.ts';
import { threadPoolResponds } from '../../../../src/lib/process/thread-pool.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { test } from '../../../support/uvu.ts';

test('there is no answer while all I/O threads are blocked', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-pool-'));
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const blocked = Array.from({ length: Number(process.env.UV_THREADPOOL_SIZE ?? 4) }, () => open(pipe));

  const response = threadPoolResponds().then(() => 'answered');
  const early = await waitAtMost(systemClock, 50, response);

  const writer = openSync(pipe, 'r+');
  for (const reader of await Promise.all(blocked)) await reader.close();
  closeSync(writer);
  rmSync(dir, { recursive: true });
  assert.equal([early, await response], [undefined, 'answered']);
});

test.run();
