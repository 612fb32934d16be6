import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { clusterKeyText } from '../../../../src/cli/nodes/reset-command.ts';
import { kontikiProgram } from '../../../../src/cli/program.ts';
import { test } from '../../../support/uvu.ts';

test('the manual documents what each kind of reset removes', () => {
  const manual = readFileSync('docs/user/nodes.md', 'utf8');
  const reset = kontikiProgram().commands.find((command) => command.name() === 'reset');
  const options = reset?.options.map(({ long }) => long).filter((name) => name !== '--config') ?? [];
  assert.ok(options.includes('--keep-data'));
  for (const option of options) assert.match(manual, new RegExp(`^\\| \`kontiki reset .*${option}.*\` \\|`, 'm'), option ?? '');
});

test('the question names the cluster key, if the node has one', () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'ktk-reset-'));
  assert.is(clusterKeyText(dir.path), '');

  const key = join(dir.path, 'cluster.key');
  writeFileSync(key, '');
  assert.match(clusterKeyText(dir.path), key);
});

test.run();
