/** An upgrade that the daemon of an earlier release drives, and its rollback. The test stands in for the service manager. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { trySignal } from '../../../src/cli/lab/peers.ts';
import { commandOf } from '../../../src/cli/lab-state/state.ts';
import { pathsOf } from '../../../src/config/paths.ts';
import { controlPlaneLabel } from '../../../src/machinery/nodes/node-role.ts';
import { execute } from '../../support/lab.ts';
import { unpackRelease } from '../../support/programs.ts';
import { SoloNode } from '../../support/solo-node.ts';
import { untilWith } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('upgrade from 9fdb4c3e');
const asService = { KONTIKI_SERVICE: 'test' };
let dir: string;
let node: SoloNode;
let next: string;

/** A single binary without the archive. */
function binary(name: string, launcher: string): string {
  const version = execFileSync(launcher, ['--version'], { encoding: 'utf8' }).trim();
  const head = `#!/bin/sh\n# Kontiki ${version} for ${process.arch === 'arm64' ? 'arm64' : 'amd64'}:`;
  writeFileSync(join(dir, name), `${head}\nKONTIKI_FILE=$0 KONTIKI_BUILD=${version} exec '${launcher}' "$@"\n`, { mode: 0o755 });
  return join(dir, name);
}

const until = untilWith({ intervalMs: 500, details: () => node.log() });

const upgrade = (...words: string[]) =>
  execute('nsenter', [node.network, next, 'upgrade', ...words, '--config', node.configFile]);
const socket = () => pathsOf(node.dataDir).controlSocket;
const report = async () => (await callDaemon(socket(), 'GET /upgrade')).upgrade;
const hasEnded = async () => (await report())?.endedMs;
const isLabelled = async () => (await node.kubectl('get', 'nodes', '-l', controlPlaneLabel, '-o', 'name')) !== '';
const setBackup = (backup: object | null) =>
  node.kubectl('patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup } }));

test.before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'ktk-binaries-'));
  next = binary('new', resolve('kontiki'));
  const hard = { 'nodefs.available': '0%', 'imagefs.available': '0%' };
  node = new SoloNode(binary('kontiki', unpackRelease('9fdb4c3e', join(dir, 'release'))), { eviction: { hard } });
  await node.start(asService);
});

test.after(async () => {
  // The trial script waits in the background for minutes.
  const pids = execFileSync('ip', ['netns', 'pids', node.namespace], { encoding: 'utf8' })
    .split('\n')
    .filter(Boolean)
    .map(Number);
  for (const word of [join(dir, 'kontiki'), 'sleep'])
    for (const pid of pids) if (commandOf(pid).includes(word)) trySignal(pid, 'SIGKILL');

  // The earlier release reports a reset in other words.
  binary('kontiki', resolve('kontiki'));
  await node.close();
  rmSync(dir, { recursive: true });
});

test('an enforced change stops the upgrade, and names its object', async () => {
  const spec = { valuesSecrets: [{ name: 'values', keys: ['values'] }] };
  const file = join(dir, 'chart.json');
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: 'helm.cattle.io/v1', kind: 'HelmChartConfig', metadata: { name: 'app' }, spec }),
  );
  // The kind is served once the leader has created its CRD.
  await until(() => node.kubectl('apply', '-f', file).catch(() => undefined));

  assert.is((await node.kontiki('upgrade', 'start', next)).code, 0);
  await until(hasEnded);
  const { failure, running } = (await report())!;
  assert.equal([failure?.what, running], ['refused', []]);
  assert.match(failure?.detail ?? '', 'default/values');

  const denial = 'table inet host { chain input { type filter hook input priority 0; tcp dport 30001 drop; }; }';
  assert.not.match(failure?.detail ?? '', 'Node solo');
  execFileSync('nsenter', [node.network, 'nft', denial]);
  for (const words of [['check'], ['start', next]]) {
    const { code, stdout } = await upgrade(...words);
    assert.is(code, 1);
    for (const object of ['default/values', 'Node solo']) assert.match(stdout, object);
  }
});

test('once confirmed, the node runs a trial pod and keeps the old defaults', async () => {
  const { code, stderr } = await upgrade('start', next, '--yes');
  assert.is(code, 0, stderr);
  await node.exited();
  await node.start(asService);
  await until(hasEnded);

  assert.equal((await report())?.running, ['solo']);
  const started = '--field-selector=involvedObject.name=upgrade-trial-solo,reason=Started';
  await until(() => node.kubectl('get', 'events', '-n', 'kube-system', started, '-o', 'name'));
});

test('an adopted default applies', async () => {
  assert.is((await upgrade('defaults', '--adopt', 'control-plane-label', '--yes')).code, 0);
  await until(isLabelled);
});

test('a rollback is refused while the file or the settings have newer keys', async () => {
  const config = JSON.parse(readFileSync(node.configFile, 'utf8'));
  writeFileSync(node.configFile, JSON.stringify({ ...config, agent: { ...config.agent, servicesBypassFirewall: true } }));
  await setBackup({ keepDaily: 7 });

  const { code, stderr } = await upgrade('rollback');
  assert.equal([code, (await report())?.to], [1, 'new']);
  for (const key of ['agent.servicesBypassFirewall', 'backup.keepDaily']) assert.match(stderr, key);

  writeFileSync(node.configFile, JSON.stringify(config));
  await setBackup(null);
  assert.is((await upgrade('rollback')).code, 0);
  await node.exited();
  await node.start(asService);
  await until(async () => (await report())?.running.length === 0);
});

test.run();
