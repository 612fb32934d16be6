/** Commands whose reader has exited before their first write. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { endFrame, streamMagic } from '../../../../src/backup/volumes/extent-stream.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';

/** Runs Node with one stream closed. Returns the exit code and what the other stream received. */
async function withClosed(closed: 'stdout' | 'stderr', ...args: string[]): Promise<[code: number, other: string]> {
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  child[closed].destroy();
  const [other, [code]] = await Promise.all([text(closed === 'stdout' ? child.stderr : child.stdout), once(child, 'close')]);
  return [code, other];
}

const main = resolve('src/cli/main.ts');
const builtMain = resolve('dist/main.js');

test('a command ends quietly, with its own exit code', async () => {
  assert.equal(await withClosed('stdout', main, '--version'), [0, '']);
  assert.equal(await withClosed('stderr', main, 'token', 'create', '--ttl', '0'), [1, '']);
});

test('a change is completed, and a truncated backup is a failure', async () => {
  const claim = { metadata: { name: 'db' }, spec: { volumeName: 'pv' }, status: { phase: 'Bound' } };
  const volume = { metadata: { name: 'pv' }, spec: { csi: localSource('pv', 'a') } };
  const plan = { object: 'pvc/db', at: '2026-01-01T00:00:00Z', revision: 7, notes: [], plan: 'p' };
  const requests: string[] = [];
  const answer = (request: string): object => {
    requests.push(request.split('?')[0] ?? '');
    if (request.startsWith('POST')) return { object: 'pvc/db', at: plan.at, state: 'done' };
    if (request.includes('/restoration')) return { ...plan, steps: [{ verb: 'create', title: 'pvc/db' }] };
    if (request.includes('extents=true')) return Buffer.concat([streamMagic, endFrame(4_096)]);
    return request.includes('/persistentvolumeclaims/') ? claim : volume;
  };
  await withMockApi(answer, async ({ cluster, write }) => {
    const access = ['--kubeconfig', write('config', kubeconfigOf('shop', cluster, { token: 'abc' }))];
    assert.equal(await withClosed('stdout', main, 'restore', 'pvc/db', '--at', '7', '--yes', ...access), [0, '']);
    assert.is(requests.at(-1), 'POST /kontiki/history/restoration');
    assert.equal(await withClosed('stdout', main, 'volume', 'backup', 'create', 'db', '-', ...access), [141, '']);
    // The build has two copies of closed-pipe.ts.
    assert.equal(await withClosed('stdout', builtMain, 'volume', 'backup', 'create', 'db', '-', ...access), [141, '']);
  });
});

test('a process keeps running after the reader of its log has exited, as the daemon must', async () => {
  const script = `
    import { setImmediate } from 'node:timers/promises';
    import { tolerateClosedPipes } from './src/cli/terminal/closed-pipe.ts';
    import { createLogger } from './src/lib/logging/logger.ts';
    tolerateClosedPipes();
    const logger = createLogger('node', 'info');
    for (let line = 0; line < 3; line++) {
      logger.info({ line }, 'logged');
      process.stderr.write('written');
      await setImmediate();
    }
    process.stdout.write('running');`;
  assert.equal(await withClosed('stderr', '--input-type=module', '--eval', script), [0, 'running']);
});

test.run();
