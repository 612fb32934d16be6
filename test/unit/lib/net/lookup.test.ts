/** Lookups by the real C library, with a name server that never answers for some names. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { asRoot } from '../../../support/as-root.ts';
import { test } from '../../../support/uvu.ts';

const files = {
  hosts: '127.0.0.7 listed\n',
  // A silent lookup outlasts the scene's timeout.
  'resolv.conf': 'nameserver 127.0.0.1\nsearch test\noptions timeout:30 attempts:5\n',
  'nsswitch.conf': 'hosts: files dns\n',
};

function play(scene: string): unknown {
  const cwd = mkdtempSync(join(tmpdir(), 'kontiki-lookup-'));
  try {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
    const setup = 'ip link set lo up; for file in *; do mount --bind $file /etc/$file; done; exec "$@"';
    const program = [process.execPath, join(import.meta.dirname, 'lookup-scenes.ts'), scene];
    const options = { cwd, encoding: 'utf8', timeout: 60_000, killSignal: 'SIGKILL' } as const;
    const { stdout, stderr } = spawnSync('unshare', ['--net', '--mount', 'sh', '-ec', setup, 'sh', ...program], options);
    assert.ok(stdout, `the scene did not finish: ${stderr}`);
    return JSON.parse(stdout);
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

asRoot(test)('concurrent requests share one lookup, which outlives the request that began it', () => {
  assert.equal(play('shared'), { statuses: [200], asked: ['app.test'], children: [] });
});

asRoot(test)('unanswered lookups delay no other lookup and no file, and abandoned ones leave no process', () => {
  assert.equal(play('abandoned'), { isProbeOk: true, beside: 200, after: 200, hasReadFile: true });
});

asRoot(test)('a join address resolves beside others that get no answer', () => {
  assert.equal(play('join'), ['127.0.0.1', '127.0.0.1']);
});

asRoot(test)('/etc/hosts, search domains and errors are the same beside an unanswered lookup', () => {
  const responses = ['127.0.0.7', '127.0.0.1', 'ENOTFOUND'];
  assert.equal(play('sources'), { idle: responses, busy: responses });
});

asRoot(test)('a name resolves although no process can start', () => {
  assert.is(play('no process'), '127.0.0.1');
});

test.run();
