/** An interrupted long test leaves no cluster running. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { isAlive, readLab } from '../../../src/local-cluster/state/state.ts';
import { test } from '../../support/uvu.ts';

const longTest = `import { Lab } from './test/support/lab.ts';
  const lab = new Lab();
  await lab.up(1);
  process.on('message', () => undefined).send(lab.dir);`;

test('SIGTERM removes the cluster of a program, and then ends it', async () => {
  const child = spawn(process.execPath, ['--input-type=module', '-e', longTest], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  const exited = once(child, 'exit');
  const [dir] = await Promise.race([once(child, 'message'), exited]);
  const { peers } = readLab(dir);
  assert.equal(peers.map(isAlive), [true]);

  child.kill('SIGTERM');
  assert.equal(await exited, [null, 'SIGTERM']);
  assert.equal(peers.map(isAlive), [false]);
  rmSync(dir, { recursive: true, force: true });
});

test.run();
