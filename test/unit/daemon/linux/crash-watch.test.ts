/** Which input is blamed when a process really dies. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { test } from '../../../support/uvu.ts';

const program = join(import.meta.dirname, 'crashing-daemon.ts');

/** Starts one daemon for each death. Returns what each has skipped, or `died`, and the files that are left. */
function lives(...deaths: string[]): { outcomes: string[]; files: string[] } {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'ktk-crash-'));
  mkdirSync(join(dir.path, 'run'));
  const outcomes = deaths.map((death) => {
    const node = [process.execPath, '--max-old-space-size=64', program, dir.path, death];
    const { status, stdout } = spawnSync('sh', ['-c', 'ulimit -c 0; exec "$@"', 'sh', ...node], { encoding: 'utf8' });
    return status === 0 ? stdout.trim() : 'died';
  });
  return { outcomes, files: readdirSync(join(dir.path, 'run')) };
}

for (const death of ['heap', 'hang']) {
  test(`after two deaths on one input, the next daemons skip it and no other: ${death}`, () => {
    assert.equal(lives(death, death, death, death).outcomes, ['died', 'died', 'poison', 'poison']);
  });
}

test('uncaught exceptions and unhandled rejections count too', () => {
  assert.equal(lives('rejection', 'exception', 'none').outcomes, ['died', 'died', 'poison']);
  assert.equal(lives('exception', 'rejection', 'none').outcomes, ['died', 'died', 'poison']);
});

test('a kill -9 blames nothing, also after a crash, and without a crash nothing is written', () => {
  assert.equal(lives('exception', 'kill', 'kill'), { outcomes: ['died', 'died', 'died'], files: [] });
});

test.run();
