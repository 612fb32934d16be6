/** A slow follower of a log gets every rotated file, or fails. */
import { mkdtempSync, readdirSync, readlinkSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { rotatedNameOf } from '../../../../src/agent/pod-facts/linux/log-rotation.ts';
import { readLog, unreadFilesMax } from '../../../../src/agent/server/log-file.ts';
import { tolerating } from '../../../../src/lib/errors.ts';
import { until } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-log-file-'));
test.after(() => rmSync(dir, { recursive: true }));

const openFiles = () =>
  readdirSync('/proc/self/fd').map((fd) => tolerating(['ENOENT'], () => readlinkSync(`/proc/self/fd/${fd}`)));

/** What a follower gets that pauses after the first file, while `meanwhile` runs. */
async function followed(file: string, meanwhile: () => unknown): Promise<string> {
  writeFileSync(file, '0');
  let isRunning = true;
  let text = '';
  for await (const chunk of readLog({ file, tailLines: -1, running: () => isRunning, signal: new AbortController().signal })) {
    text += chunk;
    if (isRunning) await meanwhile();
    isRunning = false;
  }
  return text;
}

/** Replaces the log, as conmon does at its size limit. */
function replace(file: string, text: string): void {
  writeFileSync(`${file}.tmp`, text);
  renameSync(`${file}.tmp`, file);
}

async function fillQueue(file: string): Promise<void> {
  for (let count = 1; count <= unreadFilesMax; count++) {
    replace(file, String(count));
    await until(() => openFiles().includes(file));
  }
}

test('two rotations that were not noticed in between lose nothing', async () => {
  const file = join(dir, 'rotated.log');
  const text = await followed(file, () => {
    for (const count of [1, 2]) {
      renameSync(file, rotatedNameOf(file, count * 1_000));
      writeFileSync(file, String(count));
    }
  });
  assert.is(text, '012');
});

test('files that are deleted before the follower gets to them still arrive', async () => {
  const file = join(dir, 'deleted.log');
  assert.is(await followed(file, () => fillQueue(file)), '01234');
});

test('a follower that is too far behind fails, and no longer holds the unread files', async () => {
  const file = join(dir, 'behind.log');
  const outcome = followed(file, async () => {
    await fillQueue(file);
    replace(file, 'last');
    await until(() => openFiles().filter((name) => name?.startsWith(file)).length === 1);
  });
  assert.instance(await outcome.catch((error: unknown) => error), Error);
});

test.run();
