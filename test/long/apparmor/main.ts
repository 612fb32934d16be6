/** The default AppArmor profile with stacked labels, as Ubuntu 26.04 gives them to containers. Runs guest.sh on user-mode Linux. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { profileText } from '../../../src/agent/runtime/apparmor.ts';
import { trialProgram } from '../../../src/agent/runtime/trial-program.ts';
import { test } from '../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-apparmor-'));
const timeoutMs = 10 * 60_000;

// The kernel signals its whole process group when it ends, so it gets a session of its own.
const boot = `apt-get download -qq -o APT::Sandbox::User=root user-mode-linux apparmor
  for file in *.deb; do dpkg-deb -x "$file" .; done
  HOME=$PWD exec setsid --wait usr/bin/linux.uml mem=128M quiet con=null con0=null,fd:2 security=apparmor \
    root=/dev/root rootfstype=hostfs ro "init=$1" "WORK=$PWD"`;

test.after(() => rmSync(dir, { recursive: true }));

test("a container's processes reach each other with any stack, but not the host's", () => {
  writeFileSync(join(dir, 'profiles'), `${profileText}\nprofile crun flags=(unconfined) {}\n`);
  writeFileSync(join(dir, 'trial'), trialProgram(), { mode: 0o700 });
  execFileSync('sh', ['-ec', boot, 'sh', join(import.meta.dirname, 'guest.sh')], { cwd: dir, timeout: timeoutMs });

  const labels = ['kontiki-default', 'kontiki-default//&unconfined', 'crun//&kontiki-default'];
  assert.equal(
    readFileSync(join(dir, 'results'), 'utf8').trim().split('\n'),
    labels.map((label) => `${label} trial=0 signal-host=1 inspect-host=1`),
  );
});

test.run();
