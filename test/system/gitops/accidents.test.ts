/**
 * Accidents with manifests on a real node: none of them deletes data. These tests use only files, Git, the API and `kontiki status`, so they
 * also run against earlier releases. test/unit/cluster/gitops/pruning has the variants.
 */
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { statusOf } from '../../../src/local-cluster/peers.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../src/machinery/values/status.ts';
import type { ManifestStatus } from '../../../src/rpc/messages/gitops.ts';
import { Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const fileOf = (name: string) => join(dirname(lab.state.peers[0]!.configFile), 'manifests', name);

test.before(async () => {
  await lab.up(1);
  mkdirSync(fileOf(''), { recursive: true });
});
test.after(() => lab.down());

const namespace = (name: string, metadata = '') =>
  `apiVersion: v1\nkind: Namespace\nmetadata: {name: ${name}, ${metadata}}\n---\n`;
const configMap = (name: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}, namespace: default}\n---\n`;
const pvc = (name: string, inNamespace = 'default', metadata = '') => `apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ${name}, namespace: ${inNamespace}, ${metadata}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Mi}}}
---
`;

/** False also while it is being deleted. */
async function exists(resource: r.Resource, name: string, inNamespace = 'default'): Promise<boolean> {
  const found = await lab.request((client) =>
    ifFound(client.get(resource, name, resource.namespaced ? { namespace: inNamespace } : {})),
  );
  return found !== undefined && !found.metadata.deletionTimestamp;
}

const created = (...object: Parameters<typeof exists>) =>
  lab.eventually(`the creation of ${object[1]}`, async () => (await exists(...object)) || undefined);

/** Waits until the leader has decided about an object that its source has dropped, and asserts that it was not deleted. */
async function assertHeld(...object: Parameters<typeof exists>): Promise<void> {
  const [{ kind }, name] = object;
  await lab.eventually(`a decision about ${kind} ${name}`, async () => {
    const { manifests } = (await statusOf(lab.state.peers[0]!, 10_000)) as unknown as { manifests: ManifestStatus[] };
    const pending = manifests.flatMap((source) => source.pending ?? []);
    return (
      pending.some((one) => one.object.startsWith(`${kind} `) && one.object.endsWith(name)) ||
      !(await exists(...object)) ||
      undefined
    );
  });
  assert.ok(await exists(...object), `${kind} ${name} was deleted`);
}

const settings = () => lab.request((client) => client.get(r.clusterSettings, 'cluster'));
const patchSettings = (spec: object) =>
  lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec })]);
const repositories: { git: string }[] = [];

/** Creates a repository with these files and has the cluster sync it. Returns its directory, and a function that commits all changes. */
async function syncedRepository(name: string, files: Record<string, string>) {
  const directory = join(lab.dir, name);
  const git = (...args: string[]) =>
    execFileSync('git', ['-C', directory, '-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args]);
  const commit = (...options: string[]) => {
    git('add', '--all');
    git('commit', '--quiet', '--message', 'Change', ...options);
  };
  mkdirSync(directory);
  git('init', '--quiet');
  for (const [file, text] of Object.entries(files)) writeFileSync(join(directory, file), text);
  commit();
  repositories.push({ git: `file://${directory}` });
  await patchSettings({ manifests: { repositories } });
  return { directory, commit };
}

test('a Namespace stays while it holds a PVC that is marked to be kept, or that another file wants', async () => {
  writeFileSync(fileOf('kept.yaml'), namespace('kept') + pvc('data', 'kept', 'annotations: {kontiki.io/on-removal: Keep}'));
  writeFileSync(fileOf('wanted-0.yaml'), namespace('wanted'));
  writeFileSync(fileOf('wanted-1.yaml'), pvc('data', 'wanted'));
  for (const name of ['kept', 'wanted']) await created(r.persistentVolumeClaims, 'data', name);
  for (const name of ['kept.yaml', 'wanted-0.yaml']) rmSync(fileOf(name));
  for (const name of ['kept', 'wanted']) {
    await assertHeld(r.namespaces, name);
    assert.ok(await exists(r.persistentVolumeClaims, 'data', name));
  }
});

test('a removed file takes only its own fields from objects that it did not create', async () => {
  await lab.ok(['create', 'namespace', 'by-hand']);
  const { apiVersion, metadata } = await settings();
  const ownSettings = `apiVersion: ${apiVersion}\nkind: ClusterSettings\nmetadata: {name: cluster, labels: {team: a}}\n`;
  const team = async () => (await lab.request((client) => ifFound(client.get(r.namespaces, 'by-hand'))))?.metadata.labels?.team;
  // So many other objects stay that these two are less than half of the directory.
  writeFileSync(fileOf('others.yaml'), ['a', 'b', 'c', 'd'].map(configMap).join(''));
  writeFileSync(fileOf('labels.yaml'), namespace('by-hand', 'labels: {team: a}') + ownSettings);
  await lab.eventually('the labels', async () => (await team()) && (await settings()).metadata.labels?.team);
  rmSync(fileOf('labels.yaml'));
  await lab.eventually('the removal of the label', async () => ((await team()) ? undefined : true));
  assert.ok(await exists(r.namespaces, 'by-hand'), 'the Namespace was deleted');
  assert.is((await settings()).metadata.uid, metadata.uid);
});

test('a manifest in Git that grows beyond 1 MiB is applied', async () => {
  const { directory, commit } = await syncedRepository('large', { 'app.yaml': pvc('large') });
  await created(r.persistentVolumeClaims, 'large');
  appendFileSync(join(directory, 'app.yaml'), '# a longer file\n'.repeat(70_000) + configMap('large'));
  commit();
  const isIntact = () => exists(r.persistentVolumeClaims, 'large');
  await lab.eventually(
    'the second commit',
    async () => (await exists(r.configMaps, 'large')) || !(await isIntact()) || undefined,
  );
  assert.ok(await isIntact(), 'the PVC was deleted');
});

test('a file that is renamed and gets a typo prunes nothing', async () => {
  writeFileSync(fileOf('typo.yaml'), configMap('typo') + pvc('typo'));
  await created(r.persistentVolumeClaims, 'typo');
  writeFileSync(fileOf('renamed.yaml'), readFileSync(fileOf('typo.yaml'), 'utf8').replace('kind: ConfigMap', ' kind: ConfigMap'));
  rmSync(fileOf('typo.yaml'));
  await assertHeld(r.persistentVolumeClaims, 'typo');
  await assertHeld(r.configMaps, 'typo');
  // A file that cannot be parsed would stop the pruning in the next tests, too.
  writeFileSync(fileOf('renamed.yaml'), configMap('typo') + pvc('typo') + configMap('fixed'));
  await created(r.configMaps, 'fixed');
});

test('a file that a failed generator leaves empty prunes nothing', async () => {
  writeFileSync(fileOf('generated.yaml'), configMap('generated') + pvc('generated'));
  await created(r.persistentVolumeClaims, 'generated');
  writeFileSync(fileOf('generated.yaml'), '');
  await assertHeld(r.persistentVolumeClaims, 'generated');
  await assertHeld(r.configMaps, 'generated');
  writeFileSync(fileOf('generated.yaml'), configMap('generated') + pvc('generated') + configMap('regenerated'));
  await created(r.configMaps, 'regenerated');
});

test('a force-pushed commit without manifests prunes nothing', async () => {
  const { directory, commit } = await syncedRepository('readme', { 'app.yaml': configMap('readme') });
  await created(r.configMaps, 'readme');
  rmSync(join(directory, 'app.yaml'));
  writeFileSync(join(directory, 'README.md'), 'new');
  commit('--amend');
  await assertHeld(r.configMaps, 'readme');
});

test.run();
