import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import schema from '../../../cluster-config/schema.json' with { type: 'json' };
import { references } from '../../../src/cli/reference.ts';
import { loadConfig, parseConfig } from '../../../src/config/linux/load.ts';
import { keysOf, settingsOf } from '../../../src/config/reference.ts';
import { test } from '../../support/uvu.ts';

test('an empty file gives the defaults', () => {
  const config = parseConfig('', 'test');
  assert.is(config.dataDir, '/var/lib/kontiki');
  assert.is(config.api.port, 6443);
  assert.equal(config.cluster.nodePorts, { from: 30000, to: 32767 });
  assert.equal(config.agent.systemReserved, { cpu: '100m', memory: '256Mi' });
  assert.ok(config.nodeName.length > 0);
});

test('an unknown key is refused and the nearest known one is suggested, with its path', () => {
  assert.throws(() => parseConfig('nodename: a', 'x.yaml'), /x\.yaml: nodename is not a known key; did you mean nodeName\?/);
  assert.throws(
    () => parseConfig('agent: {podMax: 3}', 'x.yaml'),
    /agent\.podMax is not a known key; did you mean agent\.podsMax\?/,
  );
  assert.throws(
    () => parseConfig('api: {colour: red}', 'x.yaml'),
    /api\.colour is not a known key; valid keys: address, port, extraNames/,
  );
});

test('every wrong value is named, all at once', () => {
  const text =
    'nodeName: Not_Valid\napi: {port: 70000}\ncluster: {podCidr: 10.0.0.0}\nlog: {level: loud}\nagent: {labels: {a: [1]}, systemReserved: {cpu: much}}';
  try {
    parseConfig(text, 'x.yaml');
    assert.unreachable();
  } catch (error) {
    const { message } = error as Error;
    assert.match(message, 'api.port must be an integer from 1 to 65535; got 70000');
    for (const path of ['nodeName', 'api.port', 'cluster.podCidr', 'log.level', 'agent.labels.a', 'agent.systemReserved.cpu']) {
      assert.match(message, path);
    }
  }
});

test('what is written without quotes is text where text is wanted, and true or false by all of their names', () => {
  const { agent, audit, nodeName } = parseConfig(
    `nodeName: 007
agent:
  capacity: {cpu: 2}
  systemReserved: {cpu: .5, memory: 1e9}
  lxcfs: {mode: off}
  labels: {gpu: yes, on: 1.10}
audit: {enabled: yes}
---
`,
    'x.yaml',
  );
  assert.equal([nodeName, agent.capacity, agent.systemReserved], ['007', { cpu: '2' }, { cpu: '.5', memory: '1e9' }]);
  assert.equal([agent.lxcfs.mode, agent.labels, audit.enabled], ['off', { gpu: 'yes', on: '1.10' }, true]);
  assert.throws(
    () => parseConfig('audit: {enabled: maybe}', 'x'),
    /audit\.enabled must be true or false; got the string "maybe"/,
  );
  assert.throws(() => parseConfig('nodeName: a\nnodeName: b', 'x'), /line 2: key "nodeName" already set/);
});

test('node labels that only administrators may set are omitted, with a hint on how to set them', () => {
  const text = `
nodeName: a
agent: {labels: {disk: ssd, topology.kubernetes.io/zone: cellar, node-role.kubernetes.io/worker: "", example.k8s.io/b: c}}`;
  const { agent, warnings } = parseConfig(text, 'x');
  assert.equal(agent.labels, { disk: 'ssd', 'topology.kubernetes.io/zone': 'cellar' });
  assert.is(warnings.length, 2);
  assert.match(
    warnings[0]!,
    /ignoring node-role\.kubernetes\.io\/worker, .*: kubectl label node a node-role\.kubernetes\.io\/worker=$/,
  );
});

test('a file is read however it was saved; ignored parts are reported', () => {
  const text = 'nodeName: a\r\napi: {port: 1}\r\n';
  for (const bytes of [Buffer.from(`\ufeff${text}`), Buffer.from(`\ufeff${text}`, 'utf16le')]) {
    const { nodeName, api, warnings } = parseConfig(bytes, 'x');
    assert.equal([nodeName, api.port, warnings], ['a', 1, []]);
  }
  assert.match(parseConfig('nodeName: a\n---\nnodeName: b\n', 'x').warnings.join(), /only the first YAML document is used/);
  assert.throws(() => parseConfig(Buffer.from('# Gerät\n', 'latin1'), 'x.yaml'), /x\.yaml: yaml: not UTF-8/);
});

test('errors point out invisible tabs and no-break spaces', () => {
  assert.throws(
    () => parseConfig('agent:\r\n\tpodsMax: 3\r\n', 'x'),
    /cannot start any token; line 2 has a tab, but YAML requires/,
  );
  assert.throws(() => parseConfig('agent:\n\u00a0 podsMax: 3\n', 'x'), /not a known key.*; line 2 has a non-breaking space/);
  assert.is(parseConfig('nodeName:\tone # with\u00a0one', 'x').nodeName, 'one');
});

test('image garbage collection settings must be consistent', () => {
  const { agent } = parseConfig('', 'x.yaml');
  assert.equal([agent.imageGCHighThresholdPercent, agent.imageGCLowThresholdPercent], [undefined, undefined]);
  assert.is(parseConfig('agent: {imageGCHighThresholdPercent: 90}', 'x.yaml').agent.imageGCLowThresholdPercent, 80);
  assert.is(parseConfig('agent: {imageGCLowThresholdPercent: 70}', 'x.yaml').agent.imageGCHighThresholdPercent, 85);
  assert.equal([agent.imageMinimumGCAgeSeconds, agent.imageMaximumGCAgeSeconds], [120, 0]);
  assert.throws(
    () => parseConfig('agent: {imageGCHighThresholdPercent: 80}', 'x.yaml'),
    /agent\.imageGCLowThresholdPercent must be less than agent\.imageGCHighThresholdPercent/,
  );
  assert.throws(
    () => parseConfig('agent: {imageMaximumGCAgeSeconds: 120}', 'x.yaml'),
    /agent\.imageMaximumGCAgeSeconds must be 0 or greater than agent\.imageMinimumGCAgeSeconds/,
  );
  parseConfig('agent: {imageGCHighThresholdPercent: 81, imageMaximumGCAgeSeconds: 121}', 'x.yaml');
});

test('what is not YAML, not a file, or not a group of keys is refused with the reason', () => {
  assert.throws(() => parseConfig('a: [', 'x.yaml'), /x\.yaml: yaml: line 1: did not find expected/);
  assert.throws(() => parseConfig('- 1', 'x.yaml'), /must be a map/);
  assert.throws(() => loadConfig('/nowhere/x.yaml'), /cannot read the configuration/);
  assert.throws(() => parseConfig('cluster: {nodePorts: {from: 10, to: 5}}', 'x'), /nodePorts\.from must not be greater than/);
  assert.throws(() => parseConfig(`dataDir: /${'a'.repeat(90)}`, 'x'), /dataDir must be at most 80 bytes/);
});

test("the data directory is resolved to its real path, as in the kernel's mount table, even before it exists", () => {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'kontiki-link-')));
  const dataDirOf = (dataDir: string) => parseConfig(JSON.stringify({ dataDir }), 'x').dataDir;
  try {
    symlinkSync('disk/kontiki', join(dir, 'link'));
    assert.is(dataDirOf(`${dir}/link`), `${dir}/disk/kontiki`);
    assert.is(dataDirOf(`${dir}//new/`), `${dir}/new`);
    mkdirSync(join(dir, 'disk/kontiki'), { recursive: true });
    assert.is(dataDirOf(`${dir}/link/`), `${dir}/disk/kontiki`);
    symlinkSync('a'.repeat(90), join(dir, 'far'));
    assert.is(dataDirOf(`${dir}/far`), `${dir}/far`, 'sockets have no space at that place');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('the agent’s network settings must be possible', () => {
  const { agent } = parseConfig('', 'x');
  assert.equal([agent.resolvConf, agent.underlayMtu], ['/etc/resolv.conf', 0]);
  assert.throws(() => parseConfig('agent: {underlayMtu: 150}', 'x'), /agent\.underlayMtu must be 0 or at least 1280/);
});

test('devices need a unique name and host paths, each used once', () => {
  const devicesOf = (devices: unknown) => parseConfig(JSON.stringify({ agent: { devices } }), 'x').agent.devices;
  const usbDevice = { name: 'home.example/zigbee', paths: ['/dev/serial/by-path/pci-0000:00:14.0:/dev/zigbee'] };
  assert.equal(devicesOf([usbDevice]), [{ ...usbDevice, count: 1 }]);
  const wrong = (devices: unknown, problem: RegExp) => assert.throws(() => devicesOf(devices), problem);
  wrong(
    [{ ...usbDevice, name: 'zigbee' }],
    /agent\.devices\[0\]\.name must be an extended resource name in your own domain.*; got "zigbee"/,
  );
  wrong([{ ...usbDevice, name: 'kubernetes.io/zigbee' }], /devices\[0\]\.name/);
  wrong([{ name: usbDevice.name }], /agent\.devices\[0\]\.paths is required/);
  wrong([{ ...usbDevice, paths: ['ttyUSB0'] }], /devices\[0\]\.paths\[0\] must be a path under \/dev.*; got "ttyUSB0"/);
  wrong(
    [usbDevice, { ...usbDevice, name: 'home.example/other' }],
    /devices\[1\]\.paths\[0\] is the same device as agent\.devices\[0\]/,
  );
  wrong([{ ...usbDevice, count: 0 }], /devices\[0\]\.count must be an integer from 1/);
});

test('every example in cluster-config is accepted', () => {
  const files = readdirSync('cluster-config').filter((file) => file.endsWith('.yaml'));
  assert.ok(files.length >= 2);
  for (const file of files) loadConfig(`cluster-config/${file}`);
});

test('reference.yaml shows every key at its default, or with an example that is good', () => {
  const text = readFileSync('cluster-config/reference.yaml', 'utf8');
  const defaults = parseConfig('', 'nothing');
  assert.equal(parseConfig(text, 'reference.yaml'), defaults);
  const set = (line: RegExp) => text.replace(line, '$1');
  const givenRanges = { podCidr: '10.42.0.0/16', serviceCidr: '10.43.0.0/16' };
  assert.equal(parseConfig(set(/^( *)#(?=\S)(?!.*# example$)/gm), 'with every default'), { ...defaults, givenRanges });

  const all = set(/^( *)#(?=\S)/gm);
  const settings = settingsOf(parseConfig(all, 'with every key'), schema, parse(all), 'a file');
  assert.equal(
    settings.map(({ key, from }) => `${key} from ${from}`),
    keysOf(schema).map(({ path }) => `${path.join('.')} from a file`),
  );
});

test('what is in force comes with where it was set', () => {
  const config = parseConfig('agent: {podsMax: 50}', 'x');
  const settings = settingsOf(config, schema, parse('agent: {podsMax: 50}'), '/etc/kontiki/config.yaml');
  const fromOf = (wanted: string) => settings.find(({ key }) => key === wanted)?.from;
  assert.equal(['agent.podsMax', 'peer.port', 'nodeName', 'audit.file'].map(fromOf), [
    '/etc/kontiki/config.yaml',
    'default',
    'this machine',
    undefined,
  ]);
});

test('the example configuration and the pages on keys, commands and metrics are as the program is', () => {
  for (const [file, text] of Object.entries(references())) {
    assert.is(readFileSync(file, 'utf8'), text, `${file} is out of date; run: npm run generate`);
  }
});

test.run();
