/** No default is overridden without a row in overrides.ts. */
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { writePeerConfig } from '../../../src/local-cluster/peers.ts';
import type { LabPeer, LabState } from '../../../src/local-cluster/state/state.ts';
import { installedAgentOptions } from '../../support/installed-defaults.ts';
import { test } from '../../support/uvu.ts';
import { labOptions } from '../../system/agent/support/lab-options.ts';
import { agentOptionsInText, configKeys, configKeysChanged, configKeysInText, variablesInText } from './find-overrides.ts';
import { overrides } from './overrides.ts';

type Column = 'config' | 'agent' | 'variables';

const fix = 'keep the default, or add it to test/unit/config/overrides.ts';
const [optionsType = ''] = readFileSync('src/agent/agent-options.ts', 'utf8').split('\n}');
const optionNames = optionsType.match(/(?<=^ {2})\w+(?=\??:)/gm) ?? [];

const isWithin = (key: string, section: string) => `${key}.`.startsWith(`${section}.`);
const listed = (column: Column) => overrides.flatMap((row) => row[column] ?? []);
const unlisted = (column: Column, keys: string[]) => keys.filter((key) => !listed(column).some((one) => isWithin(key, one)));

test('what the local cluster overrides is listed', () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-overrides-'));
  const peer = { name: 'peer-1', dataDir: dir, configFile: join(dir, 'config.yaml') };
  writePeerConfig({ id: 'test' } as LabState, peer as LabPeer, '10.0.0.1', []);
  const keys = configKeysChanged(parse(readFileSync(peer.configFile, 'utf8')));
  rmSync(dir, { recursive: true });

  assert.ok(keys.includes('dataDir'));
  assert.equal(unlisted('config', keys), [], fix);
});

test('what AgentLab overrides or leaves out is listed', () => {
  const lab: Record<string, unknown> = { ...labOptions('/lab') };
  const installed: Record<string, unknown> = { ...installedAgentOptions() };
  const isEmpty = (value: unknown) => !value || isDeepStrictEqual(value, []) || isDeepStrictEqual(value, {});

  const names = Object.keys({ ...installed, ...lab }).filter((name) =>
    name in lab ? !isDeepStrictEqual(lab[name], installed[name]) : !isEmpty(installed[name]),
  );
  assert.equal(unlisted('agent', names), [], fix);
});

test('what tests and their runner set is listed', () => {
  const files = globSync(['test/{support,smoke,system,long}/**/*.{ts,sh,service}', 'scripts/test*']);
  const found = files.flatMap((file) => {
    const text = readFileSync(file, 'utf8');
    return [
      ...unlisted('config', configKeysInText(text)),
      ...unlisted('agent', agentOptionsInText(text, optionNames)),
      ...unlisted('variables', variablesInText(text)),
    ].map((name) => `${file}: ${name}`);
  });
  assert.equal(found, [], fix);
});

test('the listed keys and tests exist', () => {
  const unknownKeys = listed('config').filter((one) => !configKeys.some((key) => isWithin(key, one)));
  const missingTests = overrides.flatMap(({ installedIn }) => installedIn).filter((path) => !existsSync(path));
  assert.equal([...unknownKeys, ...missingTests], []);
});

test('the search finds settings in objects, YAML and assignments', () => {
  for (const text of [
    'lab.up(3, { fencing: { enabled: false } });',
    'const fencing = { other: { a: 1 }, enabled };',
    '{"spec":{"fencing":{"enabled":false}}}',
    'fencing:\n  enabled: false',
    'config.fencing.enabled = false;',
  ]) {
    assert.equal(configKeysInText(text), ['fencing.enabled'], text);
  }
  assert.equal(configKeysInText('{ fencing: {}, enabled: config.agent.podsMax }'), []);
  assert.equal(configKeysInText('echo "agent: {podsMax: 3}"'), ['agent.podsMax']);

  const changes = 'AgentLab.open({ podsMax: 1 }); lab.options.labels = {}; use({ runtime });';
  assert.equal(agentOptionsInText(changes, optionNames), ['podsMax', 'labels']);
  assert.equal(variablesInText("KONTIKI_A=1 $KONTIKI_B { GOGC: '1' }"), ['KONTIKI_A', 'GOGC']);
});

test.run();
