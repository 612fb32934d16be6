/** `member reboot` against a daemon that only records the calls. */
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import * as assert from 'uvu/assert';
import { progressLine } from '../../../../src/cli/nodes/reboot-text.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import { loadConfig } from '../../../../src/config/linux/load.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { withoutKontiki } from '../../../support/isolation.ts';
import { test } from '../../../support/uvu.ts';
import { printed } from '../printed.ts';

const plan = [{ node: 'a', effects: ['default/web would be down'] }];
const report = (state: string) => ({ id: 'r', state, done: [], left: [] });

/** `states`: the responses to the requests for the progress. Undefined drops the connection. */
const run = (words: string, ...states: (string | undefined)[]) =>
  withoutKontiki(async () => {
    const { run, controlSocket } = pathsOf(loadConfig().dataDir);
    mkdirSync(run, { recursive: true });
    const posts: unknown[] = [];
    const daemon = createServer(({ method, url, socket }, response) => {
      if (method === 'POST') posts.push(url);
      const state = method === 'POST' ? 'running' : states.shift();
      return state ? response.end(JSON.stringify({ plan, reboot: report(state) })) : socket.destroy();
    });
    await once(daemon.listen(controlSocket), 'listening');

    const output = await printed('member', 'reboot', ...words.split(' '), '-o', 'json')
      .then(JSON.parse, errorCode)
      .finally(() => daemon.close().closeAllConnections());
    const { exitCode = 0 } = process;
    process.exitCode = 0;
    return { posts, output, exitCode };
  });

test('nothing starts in a dry run, without a confirmation, or with conflicting options', async () => {
  assert.equal(await run('--all --dry-run --yes'), { posts: ['/reboot/plan'], output: { plan, reboot: null }, exitCode: 0 });
  for (const words of ['--yes', 'a --all', 'a --cancel', '--cancel --dry-run'])
    assert.equal(await run(words), { posts: [], output: 'Usage', exitCode: 0 }, words);
  if (!process.stdin.isTTY) assert.equal(await run('a'), { posts: ['/reboot/plan'], output: 'Usage', exitCode: 0 });
});

test('the command follows the reboots through a lost connection, and fails if they stop', async () => {
  const posts = ['/reboot/plan', '/reboot'];
  assert.equal(await run('a --yes', undefined, 'finished'), { posts, output: { plan, reboot: report('finished') }, exitCode: 0 });
  assert.equal(await run('a --yes', 'stopped'), { posts, output: { plan, reboot: report('stopped') }, exitCode: 1 });
});

test("a turn's progress shows its time, who has paused, and how long a cancellation waits", () => {
  const now = { node: 'a', phase: 'rebooting', sinceMs: 0 } as const;
  const line = (state: 'paused' | 'cancelling') =>
    progressLine({ ...report(state), state, now, requested: { by: 'bob', atMs: 0 } }) ?? '';
  assert.match(line('paused'), /1970-01-01.*bob/);
  assert.match(line('cancelling'), '15 min');
});

test.run();
