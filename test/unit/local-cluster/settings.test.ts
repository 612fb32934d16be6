import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { stringify } from 'yaml';
import { areSet, readSettings, withSettings } from '../../../src/local-cluster/settings.ts';
import { test } from '../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-lab-settings-'));
test.after(() => rmSync(dir, { recursive: true }));

function fileOf(text: string): string {
  const file = join(dir, 'settings.yaml');
  writeFileSync(file, text);
  return file;
}

const settingsIn = (file: string) => readSettings(file, assert.unreachable);

const own = { nodeName: 'peer-1', agent: { cgroupRoot: 'here', eviction: { hard: { 'nodefs.available': '0%' } } } };

test("the file's settings extend or replace a node's, with the types that the configuration requires", () => {
  const settings = settingsIn(
    fileOf('agent: {labels: {zone: 1.10}, eviction: {hard: {memory.available: 5%}}}\nhistory: {keep: 2d}'),
  );
  const config = withSettings(own, settings);
  assert.equal(config, {
    nodeName: 'peer-1',
    agent: {
      cgroupRoot: 'here',
      labels: { zone: '1.10' },
      eviction: { hard: { 'nodefs.available': '0%', 'memory.available': '5%' } },
    },
    history: { keep: '2d' },
  });
  const replaced = withSettings(own, settingsIn(fileOf('agent: {eviction: {hard: {nodefs.available: 3%}}}')));
  assert.equal(replaced, { ...own, agent: { cgroupRoot: 'here', eviction: { hard: { 'nodefs.available': '3%' } } } });
});

test('whether a node has the settings is detected', () => {
  const settings = settingsIn(fileOf('agent: {podsMax: 20}'));
  const configFile = join(dir, 'config.yaml');
  for (const [config, has] of [
    [own, false],
    [withSettings(own, settings), true],
  ] as const) {
    writeFileSync(configFile, stringify(config));
    assert.is(areSet(settings, configFile), has);
  }
  assert.ok(areSet([], configFile));
});

test('settings that the local cluster controls, or that no node would accept, are rejected by name', () => {
  const refused = (text: string, reason: RegExp) => assert.throws(() => settingsIn(fileOf(text)), reason);
  refused(
    'nodeName: mine\ncluster: {podCidr: 10.1.0.0/16}',
    /settings\.yaml: the local cluster manages these settings, so remove them from the file: nodeName, cluster\.podCidr/,
  );
  refused('agent: {podMax: 20}', /podsMax/);
  assert.throws(() => settingsIn(join(dir, 'missing')), /cannot read the configuration/);
});

test('values that the nodes would ignore are reported', () => {
  const warnings: string[] = [];
  const settings = readSettings(fileOf('agent: {labels: {room: living room}}'), (text) => warnings.push(text));
  assert.equal([settings.map(({ value }) => value), warnings.length], [[{}], 1]);
});

test.run();
