import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { removalCommand, removeData, removeDataSync } from '../../../src/lib/removal.ts';
import { asRoot } from '../../support/as-root.ts';
import { suite } from '../../support/uvu.ts';

const removal = { reason: { type: 'disk-pressure' }, logger: silentLogger } as const;
const removers = {
  removeData: (path: string) => removeData(path, removal),
  removeDataSync: async (path: string) => removeDataSync(path, removal),
  removalCommand: async (path: string) => void execFileSync(...removalCommand(path)),
};

const test = suite<{ root: string; ours: string; theirs: string }>('removal');
test.before.each((context) => {
  context.root = mkdtempSync(join(tmpdir(), 'kontiki-removal-'));
  context.ours = join(context.root, 'ours');
  context.theirs = join(context.root, 'theirs');
  for (const dir of [context.ours, context.theirs]) mkdirSync(dir);
  writeFileSync(join(context.theirs, 'file'), '');
});
test.after.each(({ root }) => rmSync(root, { recursive: true }));

for (const [name, remove] of Object.entries(removers)) {
  asRoot(test)(`${name} deletes nothing through a bind mount`, async ({ ours, theirs }) => {
    const point = join(ours, 'mounted');
    mkdirSync(point);
    execFileSync('mount', ['--bind', theirs, point]);
    const code = await remove(ours).catch(errorCode);
    execFileSync('umount', [point]);

    assert.equal([code, existsSync(join(theirs, 'file'))], ['StillMounted', true]);
  });

  test(`${name} follows no symlink`, async ({ ours, theirs }) => {
    symlinkSync(theirs, join(ours, 'link'));
    await remove(ours);
    assert.equal([existsSync(ours), existsSync(join(theirs, 'file'))], [false, true]);
  });
}

test('the reason is logged while the data still exists', ({ ours }) => {
  const lines: object[] = [];
  removeDataSync(ours, { ...removal, logger: { info: (fields) => void lines.push({ ...fields, exists: existsSync(ours) }) } });
  assert.equal(lines, [{ code: 'DataRemoved', target: ours, reason: removal.reason, exists: true }]);
});

test.run();
