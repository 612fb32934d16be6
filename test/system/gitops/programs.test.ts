/** Kustomizations, SOPS files and HelmCharts in the manifests directory of a real node. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { onPeer, statusOf } from '../../../src/local-cluster/peers.ts';
import { helmCharts } from '../../../src/machinery/helm/helm-charts.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../src/machinery/values/status.ts';
import type { ManifestStatus } from '../../../src/rpc/messages/gitops.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { chartFiles, configMap, encrypted, installPrograms, registryTls, type Tree, writeTree } from './programs.ts';

const lab = new Lab();
const servers: ChildProcess[] = [];
const [repo, registry] = ['http://127.0.0.1:8879', '127.0.0.1:5879'];
const node = () => lab.state.peers[0]!;
const directory = () => join(dirname(node().configFile), 'manifests');
const save = (files: Tree) => writeTree(directory(), files);
const helm = (...args: string[]) =>
  execFileSync('helm', args, { cwd: lab.dir, env: { ...process.env, ...lab.asAdministrator, HOME: lab.dir }, encoding: 'utf8' });

/** The hook never ends, since its image does not exist. It is left out once the ConfigMap `go` exists. */
const slowHook = `{{ if and .Values.slow (not (lookup "v1" "ConfigMap" "default" "go")) }}
apiVersion: batch/v1
kind: Job
metadata: {name: hook, annotations: {helm.sh/hook: pre-install}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: none, imagePullPolicy: Never}]}}}
{{ end }}
`;
const definition = `{{ if .Values.crd }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Thing, plural: things}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
{{ end }}
`;

test.before(async () => {
  await installPrograms();
  await lab.up(1);
  const storage = { filesystem: { rootdirectory: join(lab.dir, 'registry') } };
  const { tls } = await registryTls(lab.dir);
  const auth = { htpasswd: { realm: 'test', path: join(lab.dir, 'htpasswd') } };
  writeTree(lab.dir, {
    htpasswd: execFileSync('perl', ['-e', `print 'ann:', crypt('word', '$2y$04$${'u'.repeat(22)}')`]),
    ...chartFiles('demo'),
    'demo/templates/hook.yaml': slowHook,
    'demo/templates/definition.yaml': definition,
    'demo/templates/extra.yaml': '{{ range .Values.extra }}\n---\n{{ toYaml . }}\n{{ end }}\n',
    'httpd.conf': '/private:ann:word\n',
    'registry.yml': JSON.stringify({ version: 0.1, storage, auth, http: { addr: registry, tls } }),
  });
  for (const path of ['www', 'www/private']) {
    helm('package', 'demo', '--destination', path);
    helm('repo', 'index', path);
  }
  for (const command of [
    ['busybox', 'httpd', '-f', '-p', new URL(repo).host, '-h', join(lab.dir, 'www'), '-c', join(lab.dir, 'httpd.conf')],
    ['docker-registry', 'serve', join(lab.dir, 'registry.yml')],
  ]) {
    servers.push(spawn('nsenter', onPeer(lab.state, node(), command), { stdio: 'ignore' }));
  }
  const push = [
    'env',
    `HOME=${lab.dir}`,
    'helm',
    'push',
    `--ca-file=${join(lab.dir, 'ca.pem')}`,
    '--username=ann',
    '--password=word',
    join(lab.dir, 'www/demo-1.0.0.tgz'),
    `oci://${registry}/charts`,
  ];
  await lab.eventually('the registry', () => lab.on('1', ...push));
});
test.after(async () => {
  for (const server of servers) server.kill('SIGKILL');
  await lab.down();
});

const find = <T extends r.Resource>(resource: T, name: string, namespace = 'default') =>
  lab.request((client) => ifFound(client.get(resource, name, { namespace })));
const value = async (name: string, namespace?: string) =>
  ((await find(r.configMaps, name, namespace)) as { data?: { value?: string } } | undefined)?.data?.value;
const becomes = (expected: unknown, name: string, namespace?: string) =>
  lab.eventually(`${name} to be ${JSON.stringify(expected)}`, async () => {
    assert.equal(JSON.parse((await value(name, namespace)) ?? 'null'), expected);
    return true;
  });
const source = async (name: string) => {
  const { manifests } = (await statusOf(node(), 10_000)) as unknown as { manifests: ManifestStatus[] };
  return manifests.find((one) => one.name === name);
};
const problemOf = (name: string) => lab.eventually(`a problem of ${name}`, async () => (await source(name))?.problems[0]);
const reaches = (reason: string, name: string) =>
  lab.eventually(`${name} to be ${reason}`, async () => {
    const { status } = await lab.request((client) => client.get(helmCharts, name, { namespace: 'kube-system' }));
    if (status?.conditions?.[0]?.reason !== reason) throw new Error(JSON.stringify(status));
    return status.conditions[0].message;
  });
const chart = (name: string, spec: string, kind = 'HelmChart') =>
  `apiVersion: helm.cattle.io/v1\nkind: ${kind}\nmetadata: {name: ${name}, namespace: kube-system}\nspec: {${spec}}\n---\n`;
const releases = () =>
  (JSON.parse(helm('list', '-A', '-o', 'json')) as Record<string, string>[]).map(
    (one) => `${one.namespace}/${one.name} ${one.status}`,
  );

test('a kustomization in the directory is built, and the files beside it and its base are not applied raw', async () => {
  await lab.ok(['create', 'namespace', 'wanted']);
  const charts = `helmCharts:\n- {name: demo, repo: "${repo}", version: 1.0.0, releaseName: rendered}\n`;
  save({
    'kz/kustomization.yaml': `namespace: wanted\nresources: [listed.yaml, ../base]\n${charts}`,
    'kz/listed.yaml': configMap('listed'),
    'kz/unlisted.yaml': configMap('unlisted'),
    'base/kustomization.yaml': 'resources: [map.yaml]\n',
    'base/map.yaml': configMap('base'),
  });
  await becomes({ a: 'default' }, 'rendered', 'wanted');
  save({ 'base/map.yaml': configMap('base', '2') });
  await becomes(2, 'base', 'wanted');
  const { items } = await lab.request((client) => client.list(r.configMaps));
  const names = items.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  assert.equal(
    names.filter((name) => /listed|base/.test(name)),
    ['wanted/base', 'wanted/listed'],
  );
});

test('an encrypted Secret is applied once its key is there, and no file of the node has the plain text', async () => {
  const { secret, recipient } = await newRecoveryKey();
  const password = 'correct-horse-battery';
  const manifest = `apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {password: ${password}}\n`;
  save({
    'db/kustomization.yaml': 'resources: [db.yaml]\n',
    'db/db.yaml': encrypted(join(lab.dir, 'plain'), recipient, 'db.yaml', manifest, '--encrypted-regex', '^stringData$'),
  });
  assert.match(await problemOf('db/kustomization.yaml'), 'sops-age');
  assert.is(await find(r.secrets, 'db'), undefined);
  await lab.ok(['create', 'secret', 'generic', 'sops-age', '-n', 'kube-system', `--from-literal=age.agekey=${secret}`]);
  await lab.prints(btoa(password), ['get', 'secret', 'db', '--ignore-not-found', '-o', 'jsonpath={.data.password}']);
  const found = await execute('grep', [
    '-rlF',
    '-D',
    'skip',
    '-e',
    password,
    '-e',
    btoa(password),
    node().dataDir,
    node().logFile,
  ]);
  assert.is(found.stdout, '');
});

test('a k3s directory installs its charts from a repository, a registry and chartContent', async () => {
  const content = readFileSync(join(lab.dir, 'www/demo-1.0.0.tgz')).toString('base64');
  const secret = (name: string, data: string) =>
    `apiVersion: v1\nkind: Secret\nmetadata: {name: ${name}, namespace: kube-system}\nstringData: {${data}}\n---\n`;
  const ca = JSON.stringify(readFileSync(join(lab.dir, 'ca.pem'), 'utf8'));
  const docker = JSON.stringify({ auths: { [registry]: { auth: btoa('ann:word') } } });
  const values =
    'valuesContent: "{a: chart, b: chart, c: chart, d: chart}", valuesSecrets: [{name: more, keys: [v]}], set: {d: "x,y", e: 1}';
  save({
    'web.yaml':
      chart(
        'web',
        `repo: "${repo}/private", chart: demo, version: 1.0.0, authSecret: {name: login}, targetNamespace: web, createNamespace: true, ${values}`,
      ) +
      chart('web', 'valuesContent: "{c: config, d: config}"', 'HelmChartConfig') +
      secret('login', 'username: ann, password: word') +
      secret('docker', `.dockerconfigjson: '${docker}'`) +
      secret('more', 'v: "{b: secret, c: secret}"'),
    'oci.yaml': `${chart('oci', `chart: "oci://${registry}/charts/demo", repoCA: ${ca}, dockerRegistrySecret: {name: docker}, set: {crd: "true"}`)}apiVersion: example.com/v1\nkind: Thing\nmetadata: {name: a}\n`,
    'inline.yaml': chart('inline', `chartContent: ${content}, valuesContent: "a: set"`),
  });
  for (const name of ['web', 'oci', 'inline']) await reaches('Deployed', name);
  await becomes({ a: 'chart', b: 'secret', c: 'config', d: 'x,y', e: 1 }, 'web', 'web');
  assert.equal(releases(), ['kube-system/inline deployed', 'kube-system/oci deployed', 'web/web deployed']);
  save({ 'inline.yaml': chart('inline', `chartContent: ${content}`) });
  await becomes({ a: 'default' }, 'inline', 'kube-system');
  // The Thing has waited for the CRD of the chart in its own file.
  await lab.eventually('the Thing', async () => (await source('oci.yaml'))?.isDone || undefined);
});

test("`set` gives the values of Helm's --set-string, and an archive's URL may have a password", async () => {
  const set = { a: '', b: '{x}', c: '{}', d: 'x\\,y\\\\z', 'e.f[0]': '007', g: 'x=y\n', h: '{x\\,y}' };
  const archive = `http://ann:word@${new URL(repo).host}/private/demo-1.0.0.tgz`;
  save({ 'set.yaml': chart('set', `chart: "${archive}", set: ${JSON.stringify(set)}`) });
  await reaches('Deployed', 'set');

  const rendered = helm('template', 'demo', ...Object.entries(set).map(([key, text]) => `--set-string=${key}=${text}`));
  assert.is(await value('set', 'kube-system'), parse(rendered).data.value);
});

test('an install that a crash of the leader interrupts is finished', async () => {
  save({ 'slow.yaml': chart('slow', `repo: "${repo}", chart: demo, set: {slow: "true"}`) });
  await lab.eventually('the hook', () => find(r.jobs, 'hook', 'kube-system'));
  await lab.createConfigMap('go', 1);
  await lab.dev('kill', '1');
  await lab.startPeer('1');
  await reaches('Deployed', 'slow');
  const history = JSON.parse(helm('history', 'slow', '-n', 'kube-system', '-o', 'json')) as { description: string }[];
  assert.equal(
    history.map(({ description }) => description),
    ['Interrupted', 'Install complete'],
  );
});

test('a failed upgrade and a removed file uninstall nothing, but deleting the HelmChart does', async () => {
  save({ 'inline.yaml': chart('inline', `repo: "${repo}", chart: demo, version: 9.9.9, failurePolicy: reinstall`) });
  assert.match(await reaches('Failed', 'inline'), '9.9.9');
  rmSync(join(directory(), 'inline.yaml'));
  await lab.eventually('the pending prune', async () =>
    (await source('inline.yaml'))?.pending?.find(({ reason }) => reason === 'data'),
  );
  await becomes({ a: 'default' }, 'inline', 'kube-system');
  await lab.ok(['delete', 'helmchart', 'inline', '-n', 'kube-system']);
  assert.is(await value('inline', 'kube-system'), undefined);
  assert.not.ok(releases().some((one) => one.includes('/inline')));
});

const inSystem = { namespace: 'kube-system' };
const claim = (name: string) => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec };
};
const claimUids = (...names: string[]) =>
  Promise.all(names.map(async (name) => (await find(r.persistentVolumeClaims, name))?.metadata.uid));
const remove = (name: string) => lab.ok(['delete', 'helmchart', name, '-n', 'kube-system']);

/** Applies a HelmChart whose release has these further objects in the default namespace. */
function applyChart(name: string, extra: object[], version = '1.0.0') {
  const spec = { repo, chart: 'demo', version, targetNamespace: 'default', values: { extra } };
  const object = { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', metadata: { name }, spec };
  return lab.request((client) => client.patch(helmCharts, name, 'apply', object, { ...inSystem, fieldManager: 'test' }));
}

test('a failed install shows in status and why, and is repeated with its hooks and its PVC', async () => {
  const metadata = { name: 'setup', namespace: 'later', annotations: { 'helm.sh/hook': 'post-install' } };
  await applyChart('hooked', [claim('early'), { apiVersion: 'v1', kind: 'ConfigMap', metadata }]);
  await reaches('Failed', 'hooked');
  const [uid] = await claimUids('early');
  assert.ok(uid);
  for (const command of [['status'], ['why', 'cluster']])
    assert.match(await lab.on('1', resolve('kontiki'), ...command, '--config', node().configFile), /hooked.*post-install/s);

  await lab.ok(['create', 'namespace', 'later']);
  await reaches('Deployed', 'hooked');
  assert.ok(await find(r.configMaps, 'setup', 'later'));
  assert.equal(await claimUids('early'), [uid]);
});

test('an uninstall or upgrade leaves the PVCs that another HelmChart declares, mounts or may need', async () => {
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'mounted' } }];
  const template = { spec: { containers: [{ name: 'c', image: 'none' }], volumes } };
  const user = { apiVersion: 'v1', kind: 'PodTemplate', metadata: { name: 'user' }, template };
  await applyChart('old', ['data', 'mounted', 'own'].map(claim));
  await reaches('Deployed', 'old');
  const uids = await claimUids('data', 'mounted');

  await applyChart('renamed', [claim('data'), user]);
  await reaches('Failed', 'renamed');
  await remove('old');
  await reaches('Deployed', 'renamed');
  assert.equal(await claimUids('data', 'mounted', 'own'), [...uids, undefined]);

  await applyChart('split', [claim('data')]);
  await reaches('Failed', 'split');
  await applyChart('renamed', []);
  await reaches('Deployed', 'split');
  assert.not.ok((await find(r.persistentVolumeClaims, 'data'))?.metadata.annotations?.['helm.sh/resource-policy']);

  await applyChart('typo', [claim('data')], '9.9.9');
  await remove('split');
  assert.equal(await claimUids('data', 'mounted'), uids);
});

test.run();
