/** `kontiki migrate`, from kube-apiserver and kube-controller-manager to a real node. A stand-in for ssh runs its command here. */
import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { isEncrypted } from '../../../src/backup/encryption.ts';
import { openArchive } from '../../../src/cli/migrate/open-archive.ts';
import type { planSummary } from '../../../src/cli/migrate/plan-text.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { filesOf } from '../../../src/migrate-engine/parts.ts';
import { execute, Lab, type Outcome } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { chartFiles, installPrograms, writeTree } from '../gitops/programs.ts';
import { clusterObjects, customObjects, localPathVolume, ownedSecret, shopChart } from './k3s-objects.ts';
import { type Kubernetes, startKubernetes } from './servers.ts';

const lab = new Lab();
const namespace = 'shop';
const at = (name: string) => join(lab.dir, name);
const target = lab.asAdministrator.KUBECONFIG;
const exported = at('export');
const dataDir = at('pvc-data_shop_data');
const uploadsDir = at("the agent's $uploads");
let source: Kubernetes;

const controllers = `deployment replicaset job serviceaccount serviceaccount-token endpoint endpointslice persistentvolume-binder
  root-ca-cert-publisher clusterrole-aggregation`.split(/\s+/);
/** The data is larger than its PVC, which local-path allows. */
const makeFiles = `mkdir "$1" "$2"; echo picture >"$2/a b"; cd "$1"; mkdir base; head -c 3000000 /dev/urandom >base/table
  ln base/table hard; ln -s /nowhere soft; mkfifo pipe; chown -hR 999:998 .; chmod 2750 . base; chmod 600 hard`;
const listFiles = `for dir; do cd "$dir"; find . -exec stat -c '%n %u:%g %f %Y' {} + | sort
  find . -type f -exec md5sum {} + -exec stat -c '%n %h' {} + | sort; find . -type l -exec readlink {} +; done`;

function run(kubeconfig: string, command: string, args: string[], input?: string): Promise<Outcome> {
  return execute(command, args, {
    input,
    env: { KUBECONFIG: kubeconfig, HOME: lab.dir, PATH: `${at('bin')}:${process.env.PATH}` },
  });
}

async function output(running: Promise<Outcome>): Promise<string> {
  const { code, stdout, stderr } = await running;
  assert.is(code, 0, stdout + stderr);
  return stdout;
}

const migrate = (kubeconfig: string, verb: string, ...args: string[]) =>
  run(kubeconfig, resolve('kontiki'), ['migrate', verb, exported, ...args]);
const helm = (kubeconfig: string, ...args: string[]) => output(run(kubeconfig, 'helm', ['-n', namespace, ...args]));
const kubectl = (...args: string[]) => lab.ok(['-n', namespace, ...args]);
const plan = async (): Promise<ReturnType<typeof planSummary>> =>
  JSON.parse((await migrate(target, 'import', '--dry-run', '-o', 'json')).stdout);

async function fillSource(): Promise<void> {
  const admin = source.kubeconfig('admin');
  const onSource = (words: string, input?: string) => output(run(admin, 'kubectl', words.split(' '), input));
  const volumes = localPathVolume('data', 'server', dataDir) + localPathVolume('uploads', 'agent', uploadsDir);
  await onSource('create --validate=false -f -', clusterObjects + volumes);
  await onSource('wait --timeout=200s --for=condition=Established crd --all');

  await helm(admin, 'install', 'shop', at('shop'));
  await helm(admin, 'install', 'demo', at('demo'));
  await helm(admin, 'package', at('demo'), '--destination', lab.dir);
  await onSource('create --validate=false -n shop -f -', customObjects(readFileSync(at('demo-1.0.0.tgz'), 'base64')));
  const uid = await onSource('get -n shop database/orders -o jsonpath={.metadata.uid}');
  await onSource('create --validate=false -n shop -f -', ownedSecret(uid));

  // There is no kubelet to run the Job's pod.
  const path = '/api/v1/namespaces/shop/pods';
  const pod = await lab.eventually(
    'the pod of the Job',
    async () => (await source.request({ method: 'GET', path: `${path}?labelSelector=job-name` })).body.items[0],
  );
  const body = { status: { phase: 'Succeeded' } };
  await source.request({
    method: 'PATCH',
    path: `${path}/${pod.metadata.name}/status`,
    type: 'application/merge-patch+json',
    body,
  });
  await onSource('wait --timeout=200s -n shop --for=condition=Complete job/setup');
  await onSource('wait --timeout=200s -n shop --for=jsonpath={.status.phase}=Bound pvc --all');
}

test.before(async () => {
  await installPrograms();
  await lab.up(1);
  writeImageArchive(at('image.tar'), busyboxImage('busybox:1'));
  await lab.dev('image', 'import', at('image.tar'));

  writeTree(lab.dir, {
    ...shopChart,
    ...chartFiles('demo'),
    'bin/ssh': '#!/bin/sh\nfor last; do :; done; echo Welcome; exec sh -c "$last"\n',
  });
  chmodSync(at('bin/ssh'), 0o755);
  await output(execute('sh', ['-ec', makeFiles, 'sh', dataDir, uploadsDir]));
  source = await startKubernetes();
  source.startControllers(controllers);
  await fillSource();
});

test.after(async () => {
  await source?.close();
  await lab.down();
});

test('a volume on an unreachable node fails the export, and blocks the import', async () => {
  assert.is((await migrate(source.kubeconfig('audited'), 'export')).code, 1);
  assert.equal(
    (await plan()).problems.map(({ object }) => object),
    ['shop/persistentvolumeclaims/uploads'],
  );
});

test('--data-only completes the export without the API, and all files are private and encrypted', async () => {
  await output(migrate(at('no-kubeconfig'), 'export', '--data-only', '--ssh', 'agent=127.0.0.1'));

  const files = readdirSync(exported).map((name) => join(exported, name));
  assert.equal(
    files.map((file) => isEncrypted(readFileSync(file))),
    [true, true, true],
  );
  for (const file of [exported, `${exported}.key`, ...files]) assert.is(statSync(file).mode & 0o077, 0, file);
});

test('the source gets only reads, even if the import is aimed at it', async () => {
  assert.is((await migrate(source.kubeconfig('audited'), 'import', '--yes')).code, 1);
  assert.equal([...new Set(source.auditedVerbs())].sort(), ['get', 'list']);
});

test('the plan has the application and nothing of the control plane', async () => {
  const { create, omitted, warnings, problems } = await plan();
  assert.equal([...warnings, ...problems], []);
  assert.equal(create.filter((title) => !title.startsWith('shop/')).sort(), [
    'customresourcedefinitions.apiextensions.k8s.io/databases.example.com',
    'namespaces/shop',
    'storageclasses.storage.k8s.io/local-path',
  ]);
  assert.is(omitted.find(({ object }) => object === 'kube-system/configmaps/local-path-config')?.reason, 'replaced');
});

test('a damaged volume stops the import before any workload, and repeating it continues', async () => {
  const file = filesOf(await openArchive(exported, {}), 'pvc-uploads')[0]!;
  const intact = readFileSync(file);
  writeFileSync(file, intact.subarray(0, -1));
  const stopped = await migrate(target, 'import', '--yes');
  writeFileSync(file, intact);
  assert.is(stopped.code, 1);
  assert.is((await kubectl('get', 'pvc,deployments', '-o', 'name')).trim(), 'persistentvolumeclaim/data', stopped.stderr);

  await output(migrate(target, 'import', '--yes'));
  assert.is((await lab.request((client) => client.list(r.persistentVolumes))).items.length, 2);
});

test('the application runs with its Secret, and with the owners, modes, times and links of its files', async () => {
  await kubectl('wait', '--timeout=200s', '--for=condition=Available', 'deployment/web');
  const before = await output(execute('sh', ['-c', listFiles, 'sh', dataDir, uploadsDir], { env: { LC_ALL: 'C' } }));
  const after = await kubectl(
    'exec',
    'deployment/web',
    '--',
    'sh',
    '-c',
    `echo $password; ${listFiles}`,
    'sh',
    '/data',
    '/uploads',
  );
  assert.is(after, `sesame\n${before}`);

  const { metadata } = await lab.request((client) => client.get(r.secrets, 'password', { namespace }));
  assert.is(metadata.ownerReferences?.[0]?.uid, await kubectl('get', 'database/orders', '-o', 'jsonpath={.metadata.uid}'));
});

test('helm upgrade works, and the finished Job does not run again', async () => {
  await helm(target, 'upgrade', 'shop', at('shop'), '--set', 'port=8080');
  await lab.request(async (client) => {
    assert.is((await client.get(r.services, 'web', { namespace })).spec?.ports?.[0]?.targetPort, 8080);
    const { spec, status } = await client.get(r.jobs, 'setup', { namespace });
    assert.equal([spec?.suspend, status?.succeeded], [false, 1]);
    assert.equal((await client.list(r.pods, { namespace, labelSelector: 'job-name' })).items, []);
  });
});

test('the HelmChart takes over its release, and deleting it uninstalls that', async () => {
  await kubectl('wait', '--timeout=200s', '--for=condition=Ready', 'helmchart/demo');
  await kubectl('get', 'secret/sh.helm.release.v1.demo.v2');
  await kubectl('delete', 'helmchart/demo');
  assert.is(await kubectl('get', 'configmap/demo', '--ignore-not-found'), '');
});

test.run();
