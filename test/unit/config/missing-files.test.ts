/** A configuration that names a missing file stops the daemon's start, but no command that inspects or cleans up. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { guardReplicas } from '../../../src/cli/nodes/reset-command.ts';
import { loadConfig, loadDaemonConfig } from '../../../src/config/linux/load.ts';
import { examineRequiredFiles } from '../../../src/doctor/settings.ts';
import { readSettings } from '../../../src/local-cluster/settings.ts';
import { execute } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('missing files');
let dir = '';
test.before(() => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-config-'));
});
test.after(() => rmSync(dir, { recursive: true }));

const resolvConf = '/nowhere/resolv.conf';
const lxcfs = { mode: 'required', path: '/nowhere' };

function configWith(agent: object): string {
  const file = join(dir, 'x.yaml');
  writeFileSync(file, JSON.stringify({ dataDir: join(dir, 'data'), agent }));
  return file;
}

test('neither a daemon nor a local cluster starts', () => {
  for (const load of [loadDaemonConfig, (file: string) => readSettings(file, assert.unreachable)]) {
    assert.throws(() => load(configWith({ resolvConf })), /agent\.resolvConf: file \S+ does not exist/);
    assert.throws(
      () => load(configWith({ lxcfs })),
      /x\.yaml: agent\.lxcfs\.mode is "required", but lxcfs is not mounted at \/nowhere/,
    );
  }
  assert.not.throws(() => loadDaemonConfig(configWith({ lxcfs: { ...lxcfs, mode: 'auto' } })));
});

test("a reset's checks pass, and doctor reports each file", async () => {
  const config = configWith({ resolvConf, lxcfs });
  await guardReplicas({ config });

  const states = examineRequiredFiles(loadConfig(config)).map(({ state }) => state);
  assert.equal(states, ['problem', 'problem']);
});

test('config check fails, and config show works', async () => {
  const file = configWith({ resolvConf, lxcfs });
  const check = await execute('./kontiki', ['config', 'check', file]);
  const show = await execute('./kontiki', ['config', 'show', '--config', file]);
  assert.equal([check.code, show.code], [1, 0]);
});

test.run();
