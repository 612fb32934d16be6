import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { transform } from 'esbuild';
import * as assert from 'uvu/assert';
import { guardedFiles } from '../../long/guards/list.ts';
import { mutate } from '../../long/guards/mutation.ts';
import { test } from '../../support/uvu.ts';

for (const { file, tests, mutations } of guardedFiles) {
  test(`the bugs for ${file} can be planted`, async () => {
    for (const path of tests) assert.ok(existsSync(path), `${path} is missing`);

    const source = readFileSync(file, 'utf8');
    for (const mutation of mutations) {
      const input = mutate(source, mutation);
      if (file.endsWith('.pl')) assert.is(spawnSync('perl', ['-c'], { input }).status, 0, mutation[0]);
      else await transform(input, { loader: 'ts', sourcefile: mutation[0] });
    }
  });
}

test('a guard must occur exactly once, in any formatting', () => {
  const mutation = ['effect', 'if (a) return;', '$&'] as const;
  assert.is(mutate('1 if (a)\n  return; 2', mutation), '1 $& 2');
  assert.throws(() => mutate('if (b) return;', mutation));
  assert.throws(() => mutate('if (a) return; if (a) return;', mutation));
});

test.run();
