/** A real daemon gets out of a crash loop. The test stands in for the service manager. */
import { globSync, mkdirSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/paths.ts';
import { parseLog } from '../../support/log-lines.ts';
import { unpackPreviousRelease } from '../../support/programs.ts';
import { SoloNode } from '../../support/solo-node.ts';
import { untilWith } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';

const configMap = (name: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\n`;
/** Release 1.3.0 takes minutes to parse it, on the main thread. */
const aliases = Array.from({ length: 9_000 }, (_, at) => `- &a${at} [x]\n- &b${at} [*a${at}]\n- *b${at}\n`).join('');

/** Stands in for a bug: the daemon fills its heap when it serializes the ConfigMap `poison`. */
const defect = `
  const { stringify } = JSON;
  JSON.stringify = (value, ...rest) => {
    if (value?.kind === 'ConfigMap' && value.metadata?.name === 'poison')
      for (const all = []; ; ) all.push(new Array(100_000).fill(0.5));
    return stringify(value, ...rest);
  };`;

test('a file that has hung the previous release can be removed, and one that crashes this build is skipped', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'ktk-crash-loop-'));
  const [launcher, manifests, preload] = [join(dir.path, 'kontiki'), join(dir.path, 'manifests'), join(dir.path, 'defect.cjs')];
  const install = (program: string) =>
    writeFileSync(launcher, `#!/bin/sh\nulimit -c 0\nexec '${program}' "$@"\n`, { mode: 0o755 });
  const write = (name: string, text: string) => writeFileSync(join(manifests, name), text);
  mkdirSync(manifests);
  writeFileSync(preload, defect);
  const withDefect = { NODE_OPTIONS: `--max-old-space-size=256 --require=${preload}` };

  install(unpackPreviousRelease(join(dir.path, 'release')));
  const node = new SoloNode(launcher);
  const paths = pathsOf(node.dataDir);
  const until = untilWith({ intervalMs: 200, details: () => node.log() });
  const exists = async (name: string) => (await node.kubectl('get', 'cm', name, '--ignore-not-found')) !== '';
  const source = async (file: string) =>
    (await callDaemon(paths.controlSocket, 'GET /status')).manifests?.find(({ name }) => name === file);
  const alerts = async () =>
    (await callDaemon(paths.controlSocket, 'GET /problems')).items.filter(({ name }) => name === 'InputSkipped');
  try {
    writeFileSync(
      node.configFile,
      JSON.stringify({ ...JSON.parse(readFileSync(node.configFile, 'utf8')), manifestsPath: manifests }),
    );
    await node.start();
    write('aliases.yaml', `${configMap('aliases')}x:\n${aliases}`);
    await until('the file is in the log', () =>
      globSync(`${paths.raft}/*.log`).some((file) => readFileSync(file).includes('aliases.yaml')),
    );
    // Its watchdog would do the same after 30 s.
    process.kill(Number(readFileSync(paths.lock, 'utf8')), 'SIGKILL');
    await node.exited();

    install(resolve('kontiki'));
    await node.start(withDefect);
    await until('the stored file is refused', async () => (await source('aliases.yaml'))?.problems.length);
    rmSync(join(manifests, 'aliases.yaml'));
    await until('its removal takes effect', async () => !(await source('aliases.yaml')));

    write('poison.yaml', configMap('poison'));
    await node.exited();
    // It may die before it responds.
    await node.start(withDefect).catch(() => undefined);
    await node.exited();
    assert.ok(parseLog(node.log()).some(({ code }) => code === 'DaemonCrashed'));

    write('zone.yaml', configMap('zone'));
    await node.start(withDefect);
    await until('other files are applied', () => exists('zone'));
    const [alert] = await until('the alert', async () => (await alerts()).length > 0 && alerts());
    assert.is(alert?.id, 'settings/skipped-input/file/poison.yaml');

    write('poison.yaml', configMap('cured'));
    await until('the changed file is applied', () => exists('cured'));
    assert.equal(await alerts(), []);
  } finally {
    await node.close();
  }
});

test.run();
