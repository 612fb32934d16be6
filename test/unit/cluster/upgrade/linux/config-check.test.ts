/** A binary that hangs in `config check`. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { configRefusal } from '../../../../../src/cluster/upgrade/linux/config-check.ts';
import { suite } from '../../../../support/uvu.ts';

const test = suite('config check of another binary');
const dir = mkdtempSync(join(tmpdir(), 'kontiki-config-check-'));
const program = join(dir, 'kontiki');

test.before(() => writeFileSync(program, '#!/bin/sh\nexec sleep 3600 >"$3"\n', { mode: 0o755 }));
test.after(() => rmSync(dir, { recursive: true }));

test('the refusal names the timeout', async () => {
  const refusal = await configRefusal({ program, file: '/dev/null', timeoutMs: 50 }, new AbortController().signal);
  assert.match(refusal ?? '', '0.05 s');
});

test('a shutdown ends the check and the program', async () => {
  const file = join(dir, 'fifo');
  execFileSync('mkfifo', [file]);
  const shutdown = new AbortController();
  const outcome = configRefusal({ program, file }, shutdown.signal).catch((error: Error) => error.name);

  // The FIFO opens when the program runs, and ends when it is gone.
  await using fifo = await open(file);
  shutdown.abort();
  assert.equal([await outcome, await fifo.readFile('utf8')], ['AbortError', '']);
});

test.run();
