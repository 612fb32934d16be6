import * as assert from 'uvu/assert';
import { directFileCalls } from '../../../scripts/user-files-rule.ts';
import { test } from '../../support/uvu.ts';

const imports = "import { type FileHandle, mkdir, stat } from 'node:fs/promises';\n";

test("code that knows a user's path gets only its listed file calls", () => {
  assert.equal(directFileCalls('src/agent/volumes/types/new.ts', imports), ['mkdir', 'stat']);
  assert.equal(directFileCalls('src/agent/volumes/types/nfs.ts', imports), ['stat']);
  assert.equal(directFileCalls('src/daemon/new.ts', "import fs from 'node:fs';\nfs.statSync(config.manifestsPath);"), ['fs']);
  assert.equal(directFileCalls('src/daemon/new.ts', "import { openTarget } from '../backup/targets/index.ts';"), ['openTarget']);
});

test('other code, and the CLI, are free', () => {
  assert.equal(directFileCalls('src/agent/cgroups/new.ts', imports), []);
  assert.equal(directFileCalls('src/cli/new.ts', `${imports}stat(volume.hostPath.path);`), []);
});

test.run();
