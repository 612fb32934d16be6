import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { readOwnLab, refuseExisting } from '../../../../src/local-cluster/state/ownership.ts';
import { saveLab } from '../../../../src/local-cluster/state/state.ts';
import { test } from '../../../support/uvu.ts';

let base: string;
test.before.each(() => {
  base = mkdtempSync(join(tmpdir(), 'ktk-ownership-'));
});
test.after.each(() => rmSync(base, { recursive: true }));

const isUsage = (error: unknown) => errorCode(error) === 'Usage';

test("a new cluster does not overwrite a user's files", () => {
  writeFileSync(join(base, 'notes'), 'mine');
  refuseExisting(base, ['kubeconfig', 'peer-1']);
  writeFileSync(join(base, 'kubeconfig'), 'mine');
  assert.throws(() => refuseExisting(base, ['kubeconfig', 'peer-1']), isUsage);
});

test('a copied directory does not stand for the original cluster; a symlink and a moved directory do', () => {
  const dir = join(base, 'lab');
  mkdirSync(dir);
  saveLab({ id: 'abcdef', dir, port: 0, peers: [] });
  cpSync(dir, join(base, 'copy'), { recursive: true });
  assert.throws(() => readOwnLab(join(base, 'copy')), isUsage);
  symlinkSync(dir, join(base, 'link'));
  assert.is(readOwnLab(join(base, 'link')).dir, dir);
  renameSync(dir, join(base, 'moved'));
  assert.is(readOwnLab(join(base, 'moved')).dir, dir);
});

test.run();
