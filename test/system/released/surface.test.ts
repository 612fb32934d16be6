/** The previous release's commands, options and configuration keys stay supported. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { previousRelease, releasedDir } from '../../support/programs.ts';
import { test } from '../../support/uvu.ts';
import { surface } from './surface.ts';

test('no command, option or key of the previous release is gone', () => {
  const now = new Set(surface());
  const wanted = readFileSync(join(releasedDir, previousRelease, 'surface.txt'), 'utf8')
    .trim()
    .split('\n');
  assert.ok(wanted.length > 100);
  assert.equal(
    wanted.filter((part) => !now.has(part)),
    [],
  );
});

test.run();
