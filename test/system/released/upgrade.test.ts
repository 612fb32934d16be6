/** An upgrade that the daemon of the previous release drives, and its rollback. The test stands in for the service manager. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/paths.ts';
import { versionIn } from '../../../src/lib/version.ts';
import { trySignal } from '../../../src/local-cluster/peers.ts';
import { commandOf } from '../../../src/local-cluster/state/state.ts';
import { isTooOld } from '../../../src/transport/oldest-release.ts';
import { execute, type Outcome } from '../../support/lab.ts';
import { releasedDir, unpackPreviousRelease } from '../../support/programs.ts';
import { SoloNode } from '../../support/solo-node.ts';
import { untilWith } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('upgrade from the previous release');
const asService = { KONTIKI_SERVICE: 'test' };
const adoption = ['upgrade', 'defaults', '--adopt', 'all'];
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

async function succeeds(command: Promise<Outcome>): Promise<string> {
  const { code, stdout, stderr } = await command;
  assert.is(code, 0, stdout + stderr);
  return stdout;
}

test.before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'ktk-binaries-'));
  next = binary('new', resolve('kontiki'));
  const hard = { 'nodefs.available': '0%', 'imagefs.available': '0%' };
  node = new SoloNode(binary('kontiki', unpackPreviousRelease(join(dir, 'release'))), { eviction: { hard } });
  // This cluster began with 1.0.0, so it has pending defaults.
  execFileSync('tar', ['-C', node.dir, '--zstd', '-xf', join(releasedDir, '0f24e4e4/data.tar.zst')]);
  await node.start(asService);

  // Until its agent has started, the Node has the stored version, which is too old for an upgrade.
  const nodeVersion = () => node.kubectl('get', 'node', 'solo', '-o', 'jsonpath={.status.nodeInfo.kubeletVersion}');
  await until(async () => !isTooOld(versionIn(await nodeVersion())!));
});

test.after(async () => {
  // The trial script waits in the background for minutes.
  const pids = execFileSync('ip', ['netns', 'pids', node.namespace], { encoding: 'utf8' })
    .split('\n')
    .filter(Boolean)
    .map(Number);
  for (const word of [join(dir, 'kontiki'), 'sleep'])
    for (const pid of pids) if (commandOf(pid).includes(word)) trySignal(pid, 'SIGKILL');

  await node.close();
  rmSync(dir, { recursive: true });
});

test('pending defaults stop the upgrade, whichever release starts it', async () => {
  const { code, stdout, stderr } = await upgrade('check');
  assert.is(code, 1);
  assert.match(stdout + stderr, adoption.join(' '));
  assert.is((await upgrade('start', next, '--yes')).code, 1);

  // Its command takes the refusal for a change to confirm, so the new binary refuses its installation.
  await succeeds(node.kontiki('upgrade', 'start', next, '--yes'));
  await until(hasEnded);
  const { failure, running } = (await report())!;
  assert.equal([failure?.what, running], ['refused', []]);
  assert.match(failure?.detail ?? '', adoption.join(' '));
});

test('once they are adopted, the node is upgraded and runs a trial pod', async () => {
  await succeeds(node.kontiki(...adoption, '--yes'));
  await succeeds(upgrade('check'));
  await succeeds(node.kontiki('upgrade', 'start', next));
  await node.exited();
  await node.start(asService);
  await until(hasEnded);

  assert.equal((await report())?.running, ['solo']);
  const started = '--field-selector=involvedObject.name=upgrade-trial-solo,reason=Started';
  await until(() => node.kubectl('get', 'events', '-n', 'kube-system', started, '-o', 'name'));
});

test('after a rollback, the previous release has no pending defaults', async () => {
  await succeeds(upgrade('rollback'));
  await node.exited();
  await node.start(asService);
  await until(async () => (await report())?.running.length === 0);
  assert.equal(JSON.parse(await succeeds(node.kontiki('upgrade', 'defaults', '-o', 'json'))), []);
});

test.run();
