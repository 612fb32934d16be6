/** The data path of `kontiki migrate`. One node is both clusters: pods read its PVCs, and they arrive in another namespace. */

import { fork } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { extentFrame } from '../../../src/backup/volumes/extent-stream.ts';
import { type Api, openApi } from '../../../src/cli/client/api-access.ts';
import { CopyProgress } from '../../../src/cli/migrate/progress.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { type Archive, archiveFormat, keyFileOf, saveArchive } from '../../../src/migrate-engine/archive.ts';
import { partFileOf } from '../../../src/migrate-engine/parts.ts';
import { checkedPlan } from '../../../src/migrate-engine/preflight.ts';
import { copyVolume } from '../../../src/migrate-engine/source/copy.ts';
import { podShell } from '../../../src/migrate-engine/source/reader-pod.ts';
import { isBlock } from '../../../src/migrate-engine/source-volumes.ts';
import { importVolume } from '../../../src/migrate-engine/volume-import.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const kubeconfig = lab.asAdministrator.KUBECONFIG;
const namespace = 'old';
const image = 'tools:1';
const programs = 'sh tar find split sha256sum cksum wc tee cut cat head sleep sync'.split(' ');
const progress = { begin: () => undefined, add: () => undefined, warn: () => undefined };
const { secret, recipient } = await newRecoveryKey();
const archive: Archive = { format: archiveFormat, id: randomUUID(), recipient, entries: [], unreadApis: [], copies: {} };
const opened = { dir: join(lab.dir, 'export'), keys: [secret], archive };
let api: ReturnType<typeof openApi>;

const claim = (name: string, mode: string, volumeMode: string) => `---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ${name}}
spec: {accessModes: [${mode}], volumeMode: ${volumeMode}, resources: {requests: {storage: 32Mi}}}
`;
const application = `---
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch}
  volumes: [{name: files, persistentVolumeClaim: {claimName: files}}, {name: raw, persistentVolumeClaim: {claimName: raw}}]
  containers:
  - name: app
    image: "${image}"
    command: [sleep, "9999"]
    volumeMounts: [{name: files, mountPath: /files}]
    volumeDevices: [{name: raw, devicePath: /raw}]
`;
const listing = 'find /files -type f -printf "%p %U:%G %m %T@\\n"; sha256sum /files/key /raw';
let original: string;

const inApplication = (where: string, script: string) => lab.ok(['-n', where, 'exec', 'app', '--', 'sh', '-ec', script]);
const leftovers = ['-n', namespace, 'get', 'jobs,pods', '-l', 'app.kubernetes.io/name', '-o', 'name'];

async function start(where: string, manifests: string): Promise<void> {
  const file = join(lab.dir, 'manifests.yaml');
  writeFileSync(file, manifests);
  await lab.ok(['-n', where, 'create', '-f', file]);
  await lab.ok(['-n', where, 'wait', '--timeout=200s', '--for=condition=Ready', 'pod/app']);
}

async function readerOf(name: string) {
  const claim = await api.client.get(r.persistentVolumeClaims, name, { namespace });
  const volume = await api.client.get(r.persistentVolumes, claim.spec!.volumeName!);
  return { claim, volume, image, application: { containers: [], securityContext: { runAsUser: 1000, fsGroup: 1000 } } };
}

async function exportClaim(name: string): Promise<void> {
  const reader = await readerOf(name);
  const { claim, volume } = reader;
  const fileOf = partFileOf.bind(undefined, opened, volume.metadata.name);
  const open = () => podShell(api, reader, progress);
  const copy = await copyVolume({ open, isDevice: isBlock(volume), fileOf, recipient, progress });

  claim.metadata.namespace = 'default';
  volume.spec!.claimRef!.namespace = 'default';
  archive.copies[volume.metadata.name] = { ...copy, exportId: archive.id };
  archive.entries.push(
    { resource: { ...r.persistentVolumeClaims, hasStatus: true }, object: claim },
    { resource: { ...r.persistentVolumes, hasStatus: true }, object: volume },
  );
}

test.before(async () => {
  await lab.up(1);
  api = openApi({ kubeconfig });
  const files = Object.assign({}, ...programs.map((name) => programFiles(`/bin/${name}`)));
  writeImageArchive(join(lab.dir, 'image.tar'), { reference: image, files });
  await lab.dev('image', 'import', join(lab.dir, 'image.tar'));
  mkdirSync(opened.dir);
  writeFileSync(keyFileOf(opened.dir), secret);

  await lab.ok(['create', 'namespace', namespace]);
  await start(namespace, claim('files', 'ReadWriteOnce', 'Filesystem') + claim('raw', 'ReadWriteOncePod', 'Block') + application);
  const fill = 'umask 077; head -c 8M /dev/urandom | tee /raw >/files/key; sync /raw';
  original = await inApplication(namespace, `${fill}; ${listing}`);
});

test.after(async () => {
  api?.close();
  await lab.down();
});

test("root in the temporary pod reads another user's files, and cannot write", async () => {
  await using shell = await podShell(api, await readerOf('files'), progress);
  assert.is((await buffer(shell.run('cat "$1/key"', [shell.path]))).length, 8 << 20);
  assert.instance(await buffer(shell.run('echo >"$1/new"', [shell.path])).catch((error) => error), Error);
});

test('a mounted PVC is copied under the restricted profile and a quota, and stays unchanged', async () => {
  await lab.ok(['label', 'namespace', namespace, 'pod-security.kubernetes.io/enforce=restricted']);
  await lab.ok(['-n', namespace, 'create', 'quota', 'small', '--hard=limits.cpu=1,limits.memory=1Gi']);
  await lab.prints('1Gi', ['-n', namespace, 'get', 'quota/small', '-o', 'jsonpath={.status.hard.limits\\.memory}']);

  await exportClaim('files');
  assert.is(await inApplication(namespace, listing), original);
  assert.is(await lab.ok(leftovers), '');
});

test('a ReadWriteOncePod device is copied once its pod has stopped', async () => {
  assert.instance(await exportClaim('raw').catch((error) => error), Error);
  await lab.ok(['-n', namespace, 'delete', 'pod/app']);
  await exportClaim('raw');
});

async function endReader(signal: NodeJS.Signals): Promise<void> {
  const { volume } = await readerOf('files');
  const child = fork(join(import.meta.dirname, 'migration-reader.ts'), [kubeconfig, volume.metadata.name, image]);
  const exited = once(child, 'exit');
  child.once('message', () => child.kill(signal));
  assert.equal(await exited, [null, signal]);
}

test('Ctrl-C removes the pod, and after SIGKILL the cluster does at the deadline', async () => {
  await endReader('SIGINT');
  assert.is(await lab.ok(leftovers), '');

  await endReader('SIGKILL');
  const [job] = (await api.client.list(r.jobs, { namespace })).items;
  // `replace` fails if there is no deadline.
  const sooner = [{ op: 'replace', path: '/spec/activeDeadlineSeconds', value: 1 }];
  await api.client.patch(r.jobs, job!.metadata.name, 'json', sooner, { namespace });
  await lab.eventually('the end of the Job', async () => (await lab.ok(leftovers)) === '' || undefined);
});

test('an interrupted upload resumes, and data that differs on the node is not accepted', async () => {
  const [planned] = (await checkedPlan(api, opened, { class: ['local=mirrored'] })).volumes;
  const sent: number[] = [];
  const attempt = (change: (whole: Buffer) => Buffer) => {
    const stream: Api['stream'] = async (method, path, body) => {
      if (!(body instanceof Readable)) return api.stream(method, path, body);
      const whole = await buffer(body);
      sent.push(whole.length);
      return api.stream(method, path, Readable.from([change(whole)]));
    };
    return importVolume({ ...api, stream }, opened, planned!, (subject) => new CopyProgress(subject)).catch(
      (error: unknown) => error,
    );
  };

  assert.instance(await attempt((whole) => whole.subarray(0, 6 << 20)), Error);
  assert.instance(await attempt((whole) => Buffer.concat([whole, extentFrame({ offset: 0, data: randomBytes(8) })])), Error);
  assert.type(await attempt((whole) => whole), 'string');
  assert.ok(sent[0]! > 8 << 20 && sent[1]! < 4 << 20 && sent[2]! < 1 << 20, `${sent}`);
});

test('the files and the device arrive', async () => {
  await saveArchive(opened.dir, archive);
  const words = ['migrate', 'import', opened.dir, '--yes', '--class', 'local=mirrored', '--kubeconfig', kubeconfig];
  const { code, stdout, stderr } = await execute(resolve('kontiki'), words);
  assert.is(code, 0, stdout + stderr);

  await start('default', application);
  assert.is(await inApplication('default', listing), original);
  assert.is((await api.client.list(r.persistentVolumes)).items.length, 4);
});

test.run();
