/** Cluster settings as nodes see them: precedence, what the leader adopts, and what is reported. */

import * as assert from 'uvu/assert';
import type { BackupTargetFile } from '../../../../src/cluster/settings/backup-target-file.ts';
import { ensureSettings, seedSettings } from '../../../../src/cluster/settings/leader.ts';
import { SettingsWatcher } from '../../../../src/cluster/settings/node.ts';
import { workerReport } from '../../../../src/cluster/settings/plan.ts';
import { parseConfig } from '../../../../src/config/linux/load.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { ClusterSettings } from '../../../../src/machinery/kinds/types.ts';
import { clusterSettings, events } from '../../../../src/machinery/resources/resources.ts';
import { invalid, omitted } from '../../../../src/machinery/values/status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import type { MemoryCluster } from '../../api/memory-cluster.ts';
import { failureOf, testRegistry } from '../../api/widgets.ts';

const test = suite('settings of the cluster');
const { signal } = new AbortController();

const fileOf = (text: string) => parseConfig(text, 'config.yaml');
const spread = (topologyKey: string) => [{ topologyKey, maxSkew: 1, whenUnsatisfiable: 'ScheduleAnyway' }];

async function cluster() {
  const { store, client, clock } = await testRegistry();
  const runLeader = async (nodeName: string, text: string) => {
    // Simultaneous Events may get the same name.
    await clock.advance(1);
    await seedSettings({ client, nodeName, file: fileOf(text), clock, logger: silentLogger }, signal);
  };
  const recordedEvents = async () => (await client.list(events)).items.map(({ reason, message }) => [reason, message]);
  return {
    store,
    client,
    lead: runLeader,
    reported: recordedEvents,
    spec: async () => (await client.get(clusterSettings, 'cluster')).spec,
  };
}

const watchSettingsOn = (
  store: MemoryCluster,
  text: string,
  logger = silentLogger,
  saveBackupTarget: (note?: BackupTargetFile) => void = () => undefined,
) => new SettingsWatcher({ file: fileOf(text), store, saveBackupTarget, logger });

test("the leader adopts its file's settings once; the next leader adds only what is missing", async () => {
  const { lead, spec, reported } = await cluster();
  await lead('a', '');
  assert.equal(await spec(), {}, 'it is there for kubectl edit');
  await lead('a', 'scheduler: {defaultSpread: [{topologyKey: rack}], rebalancing: {pauseSeconds: 30}}');
  assert.equal(await spec(), { scheduler: { defaultSpread: spread('rack') } }, 'a default that is repeated says nothing');
  await lead('b', 'scheduler: {defaultSpread: [{topologyKey: room}]}\nloadBalancer: {addresses: [192.0.2.1]}');
  assert.equal(await spec(), { scheduler: { defaultSpread: spread('rack') }, loadBalancer: { addresses: ['192.0.2.1'] } });
  const from = (name: string, what: string) => [
    'SettingsTakenOver',
    `Imported cluster settings from the configuration file of ${name}: ${what}. They now apply to all nodes. To change them: kubectl edit clustersettings`,
  ];
  assert.equal(await reported(), [from('a', 'scheduler'), from('b', 'loadBalancer')]);
});

test("one node's small history does not truncate that of others: each file applies until a cluster-wide value is set", async () => {
  const { store, client, lead, spec } = await cluster();
  await lead('a', 'history: {maxSizeMiB: 0}');
  assert.equal(await spec(), {});
  const b = watchSettingsOn(store, 'history: {keep: 30d}');
  assert.is(b.now.history.keep, '30d');
  await client.patch(clusterSettings, 'cluster', 'merge', { spec: { history: { keep: '1d' } } });
  assert.equal(b.now.history, { keep: '1d', maxSizeMiB: 2048 });
  b.close();
});

test("backups use the cluster's settings where a file matches what was adopted, and the file elsewhere", async () => {
  const { store, client, lead, spec } = await cluster();
  await lead('a', 'backup: {s3: {endpoint: "https://s3.example.com"}}');
  assert.equal(await spec(), {}, 'without a place the file only helps commands');
  const ofA = 'backup: {to: /mnt/nas, keep: 5}';
  await lead('a', ofA);
  assert.equal(await spec(), { backup: { to: '/mnt/nas', keep: 5 } });
  const notes: (BackupTargetFile | undefined)[] = [];
  const [a, repeats, own, none] = [ofA, 'backup: {keep: 5, every: 6h, to: /mnt/nas}', 'backup: {to: /mnt/own}', ''].map((text) =>
    watchSettingsOn(store, text, silentLogger, (note) => void notes.push(note)),
  );
  const backupTargets = () => [a, repeats, own, none].map((each) => each!.now.backup.to);
  assert.equal(backupTargets(), ['/mnt/nas', '/mnt/nas', '/mnt/own', '/mnt/nas']);
  assert.equal(
    notes.map((note) => note?.backup?.to),
    ['/mnt/nas', '/mnt/nas', undefined, '/mnt/nas'],
  );
  const { metadata } = await client.get(clusterSettings, 'cluster');
  const replaced = {
    apiVersion: 'kontiki.io/v1',
    kind: 'ClusterSettings',
    metadata: { name: 'cluster', resourceVersion: metadata.resourceVersion! },
    spec: { backup: { to: '/mnt/new' } },
  };
  await client.update(clusterSettings, replaced);
  assert.equal(backupTargets(), ['/mnt/new', '/mnt/new', '/mnt/own', '/mnt/new']);
  assert.equal([a!.report().unheeded, own!.report().unheeded], [['backup.to', 'backup.keep'], []]);
  assert.equal([own!.report().held, own!.news().held, own!.news().backup?.to], [[], ['backup'], '/mnt/new']);
  await client.patch(clusterSettings, 'cluster', 'merge', { spec: { backup: null } });
  assert.equal(backupTargets(), [undefined, undefined, '/mnt/own', undefined]);
  for (const each of [a, repeats, own, none]) each!.close();
});

test('workers receive the trusted proxies, which must be IP addresses or CIDRs', async () => {
  const { store, client, lead } = await cluster();
  await lead('a', '');
  const a = watchSettingsOn(store, '');
  const trust = (trustedProxies: string[]) =>
    client.patch(clusterSettings, 'cluster', 'merge', { spec: { ingress: { trustedProxies } } });
  const valid = ['192.0.2.1', '10.0.0.0/8', '2001:db8::/48'];
  await trust(valid);
  for (const wrong of ['proxy.test', '10.0.0.0/33', '10.0.0.0/8/8', 'fe80::1%eth0', '10.0.0.1 }'])
    assert.is(await trust([wrong]).catch(({ code }) => code), 422, wrong);
  assert.equal(workerReport(fileOf(''), a.news()).now.ingress, { trustedProxies: valid });
  a.close();
});

test("workers do not receive a bucket's keys", async () => {
  const { store, client, lead } = await cluster();
  await lead('a', '');
  const a = watchSettingsOn(store, '');
  const s3 = { accessKeyId: 'id', secretAccessKey: 'secret' };
  await client.patch(clusterSettings, 'cluster', 'merge', { spec: { backup: { to: 's3://b', s3 } } });
  assert.is(a.backup?.s3.secretAccessKey, 'secret');
  assert.equal([a.news().held, a.news().backup], [['backup'], undefined]);
  const ofFile = 's3: {credentialsFile: /etc/keys}';
  assert.is(workerReport(fileOf(''), a.news()).now.backup, undefined);
  assert.is(workerReport(fileOf(`backup: {to: "s3://c", ${ofFile}}`), a.news()).now.backup?.to, 's3://c');
  await client.patch(clusterSettings, 'cluster', 'merge', { spec: { backup: { s3: null } } });
  assert.is(workerReport(fileOf(''), a.news()).now.backup?.to, 's3://b');
  a.close();
});

test('a removed section reverts to its defaults, and no file restores it', async () => {
  const { store, client, lead, spec } = await cluster();
  const text = 'loadBalancer: {addresses: [192.0.2.1]}';
  await lead('a', text);
  await client.patch(clusterSettings, 'cluster', 'merge', { spec: { loadBalancer: null } });
  await lead('a', text);
  assert.equal(await spec(), { loadBalancer: {} });
  const a = watchSettingsOn(store, text);
  assert.equal([a.now.loadBalancer, a.report().unheeded], [{ addresses: [] }, ['loadBalancer.addresses']]);
  a.close();
});

test('a removed section that the previous release refuses leaves the spec, and no file restores it', async () => {
  const { store, client, lead, spec } = await cluster();
  const window = 'Sun 03:00-05:00 UTC';
  const text = `reboots: {window: "${window}"}`;
  const patch = (reboots: object | null) => client.patch(clusterSettings, 'cluster', 'merge', { spec: { reboots } });
  await lead('a', text);
  const a = watchSettingsOn(store, text);

  const removed = await patch(null);
  await client.update(clusterSettings, { ...removed, metadata: { ...removed.metadata, annotations: {} } });
  await lead('a', text);
  assert.equal([await spec(), a.now.reboots], [{}, {}]);

  const { metadata } = await patch({ window });
  assert.equal([a.now.reboots, Object.keys(metadata.annotations ?? {})], [{ window }, []]);
  a.close();
});

test('an API address that is invalid for the network is skipped and reported, and the rest is still adopted', async () => {
  const { store, client, spec, reported } = await cluster();
  const refusal = invalid('kontiki.io', 'ClusterSettings', 'cluster', [
    { type: 'Invalid', field: 'spec.api.sharedAddress', value: omitted, detail: '192.0.2.9 is in use' },
  ]);
  const create: typeof client.create = async (resource, body, options) => {
    if ((body as ClusterSettings).spec?.api) throw refusal;
    return client.create(resource, body, options);
  };
  const refusing = new Proxy(client, {
    get: (target, name) => (name === 'create' ? create : Reflect.get(target, name).bind(target)),
  });
  const text = 'api: {sharedAddress: 192.0.2.9, extraNames: [home.example]}\nloadBalancer: {addresses: [192.0.2.1]}';
  const clock = new ManualClock();
  await seedSettings({ client: refusing, nodeName: 'a', file: fileOf(text), clock, logger: silentLogger }, signal);
  assert.equal(await spec(), { loadBalancer: { addresses: ['192.0.2.1'] } });
  assert.match(
    (await reported())[0]?.[1] ?? '',
    /^api\.sharedAddress in the configuration of a is ignored: .*192\.0\.2\.9 is in use$/,
  );
  const a = watchSettingsOn(store, text);
  const shared: (string | undefined)[] = [];
  a.onChange(() => shared.push(a.sharedAddress));
  assert.is(a.sharedAddress, undefined, 'the file alone does not count');
  for (const sharedAddress of ['192.0.2.9', '192.0.2.10'])
    await client.patch(clusterSettings, 'cluster', 'merge', { spec: { api: { sharedAddress } } });
  assert.equal([shared, a.now.api.extraNames], [['192.0.2.9', '192.0.2.10'], ['home.example']]);
  await client.patch(clusterSettings, 'cluster', 'merge', { spec: { api: null } });
  assert.is(a.sharedAddress, undefined);
  a.close();
});

test('a change applies at once, and a node reports which keys of its file have no effect', async () => {
  const { store, client, lead } = await cluster();
  const logged: unknown[][] = [];
  const logger = { ...silentLogger, warn: (...line: unknown[]) => void logged.push(line) };
  const b = watchSettingsOn(
    store,
    'encryption: {resources: [secrets, configmaps]}\nscheduler: {rebalancing: {enabled: true}}',
    logger,
  );
  let changes = 0;
  b.onChange(() => changes++);
  await lead('a', 'encryption: {resources: [secrets, leases.coordination.k8s.io]}');
  assert.equal(b.now.encryption.resources, ['secrets', 'leases.coordination.k8s.io']);
  assert.is(b.now.scheduler.rebalancing.enabled, true, 'the cluster says nothing of it');
  assert.equal([b.report().held, b.report().unheeded], [['encryption'], ['encryption.resources']]);
  await client.patch(clusterSettings, 'cluster', 'merge', { metadata: { labels: { a: 'b' } } });
  assert.equal([changes, logged.length], [1, 1]);
  assert.match(JSON.stringify(logged), '"encryption.resources"');
  await client.patch(clusterSettings, 'cluster', 'merge', { spec: { encryption: { resources: ['secrets', 'configmaps'] } } });
  assert.equal([changes, b.report().unheeded], [2, []]);
  b.close();
});

test("a deleted object is recreated from the leader's file", async () => {
  const { store, client, clock } = await testRegistry();
  const file = fileOf('loadBalancer: {addresses: [192.0.2.1]}');
  const a = new SettingsWatcher({ file, store, saveBackupTarget: () => undefined, logger: silentLogger });
  const stopping = new AbortController();
  const kept = ensureSettings({ client, nodeName: 'a', file, clock, logger: silentLogger }, a, stopping.signal);
  const made = async () => {
    await clock.until(() => a.report().held.length > 0, 'the object');
    return (await client.get(clusterSettings, 'cluster')).metadata.uid;
  };
  const first = await made();
  await clock.advance(1);
  await client.delete(clusterSettings, 'cluster');
  assert.not.equal(await made(), first);
  stopping.abort(new Error('no longer the leader'));
  await kept.then(
    () => assert.unreachable(),
    (error: Error) => assert.is(error.message, 'no longer the leader'),
  );
  a.close();
});

test('what an older release or a restored state has left wrong does not count; the rest does', async () => {
  const { store } = await cluster();
  const write = async (spec: object) => {
    const object = { apiVersion: 'kontiki.io/v1', kind: 'ClusterSettings', metadata: { name: 'cluster' }, spec };
    const key = '/registry/kontiki.io/clustersettings/cluster';
    await store.write({ conditions: [], operations: [{ type: 'put', key, value: Buffer.from(JSON.stringify(object)) }] });
  };
  const a = watchSettingsOn(store, 'alerts: {receivers: [{type: ntfy, url: "https://of.file/a"}]}');
  await write({ alerts: { receivers: [{ type: 'pigeon' }] }, history: { keep: '2d' } });
  assert.equal([a.now.alerts.receivers[0]?.url, a.now.history.keep], ['https://of.file/a', '2d']);
  await write({ alerts: { receivers: [] }, colours: 7 });
  assert.equal([a.now.alerts.receivers, a.ignoredKeys], [[], ['colours']]);
  await write({ backup: { to: '/mnt/nas', keepYearly: 7 } });
  assert.equal([a.now.backup.to, a.ignoredKeys], ['/mnt/nas', ['backup.keepYearly']]);
  a.close();
});

test('there is one object, with this name, and unknown parts of it are refused', async () => {
  const { client } = await cluster();
  const other = await failureOf(client.create(clusterSettings, { metadata: { name: 'mine' }, spec: {} }));
  assert.match(other.message, 'only the object named cluster takes effect: kubectl edit clustersettings cluster');
  const misspelt = { metadata: { name: 'cluster' }, spec: { scheduler: { rebalance: {} } } };
  const refusal = await failureOf(client.create(clusterSettings, misspelt));
  assert.is(refusal.details?.causes?.[0]?.field, 'spec.scheduler.rebalance');
  assert.match(refusal.message, 'did you mean scheduler.rebalancing?');
});

test.run();
