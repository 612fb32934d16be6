/** The default AppArmor profile with stacked labels, as Ubuntu 26.04 gives them to containers. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { profileText } from '../../../src/agent/runtime/apparmor.ts';
import { executable } from '../../../src/agent/runtime/executable.ts';
import { test } from '../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-apparmor-'));

test.after(() => rmSync(dir, { recursive: true }));

test("a container's processes reach each other with any stack, but not the host's", () => {
  writeFileSync(join(dir, 'profiles'), `${profileText}\nprofile crun flags=(unconfined) {}\n`);
  writeFileSync(join(dir, 'trial'), executable('trial'), { mode: 0o700 });
  const results = execFileSync('bash', [join(import.meta.dirname, 'stacked-labels.sh')], { cwd: dir, encoding: 'utf8' });

  const labels = ['kontiki-default', 'kontiki-default//&unconfined', 'crun//&kontiki-default'];
  assert.equal(
    results.trim().split('\n'),
    labels.map((label) => `${label} trial=0 signal-host=1 inspect-host=1`),
  );
});

test.run();
