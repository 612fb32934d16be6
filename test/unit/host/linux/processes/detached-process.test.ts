import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../../../src/host/executor.ts';
import { DetachedProcess } from '../../../../../src/host/linux/processes/detached-process.ts';
import { suite } from '../../../../support/uvu.ts';

const test = suite('detached process');
const children: ChildProcess[] = [];
let dir: string;
let detached: DetachedProcess;

const detach: Executor['detach'] = async () => {
  const child = spawn('sleep', ['600']);
  children.push(child);
  await once(child, 'spawn');
  return { pid: child.pid!, line: 'ready' };
};

test.before.each(() => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-detached-'));
  detached = new DetachedProcess({ executor: { detach } as Executor, file: join(dir, 'guard.json') });
});
test.after.each(() => {
  for (const child of children.splice(0)) child.kill();
  rmSync(dir, { recursive: true });
});

test('overlapping calls start one process', async () => {
  const started = await Promise.all([1, 2, 3].map(() => detached.keep('guard', [], '1')));
  assert.equal(started, [true, false, false]);
  assert.is(children.length, 1);
});

test('a process that is still starting is ended too', async () => {
  await Promise.all([detached.keep('guard', [], '1'), detached.end()]);
  assert.not(await detached.isAlive());
});

test('the old process is ended although the new one cannot be recorded', async () => {
  await detached.keep('guard', [], '1');
  const ended = once(children[0]!, 'exit');
  mkdirSync(join(dir, 'guard.json.new'));

  assert.instance(await detached.keep('guard', [], '2').catch((error) => error), Error);
  await ended;
  assert.is(await detached.pid(), children[1]!.pid);
});

test.run();
