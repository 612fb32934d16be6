/**
 * Plants secrets of every kind on a node, uses the features that start processes, and searches what a local user or a viewer can
 * read. strace records the arguments of all descendants of the daemon and the CLI, however short their life.
 */
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { onPeer } from '../../../src/local-cluster/peers.ts';
import { helmCharts } from '../../../src/machinery/helm/helm-charts.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { startRegistry } from '../../support/registry.ts';
import { test } from '../../support/uvu.ts';
import { chartFiles, configMap, encrypted, installPrograms, registryTls, writeTree } from './programs.ts';

const lab = new Lab();
const node = () => lab.state.peers[0]!;
/** The test's own files, which the search leaves out. */
const own = join(lab.dir, 'own');
/** Ports in the node's network namespace. Nothing listens on the last: error messages must not show secrets either. */
const [web, registry, closed] = ['127.0.0.1:8879', '127.0.0.1:5879', '127.0.0.1:9'];
const namespace = 'default';
const stops: (() => unknown)[] = [];

/** The secrets, by kind. */
const planted = new Map<string, string>();

function secret(kind: string): string {
  if (!planted.has(kind)) planted.set(kind, `s${randomBytes(10).toString('hex')}`);
  return planted.get(kind)!;
}

const traceFile = join(own, 'trace');
const strace = [
  'strace',
  '-DDf',
  '-qq',
  '--seccomp-bpf',
  '--trace=execve,execveat',
  '--signal=none',
  '-s65536',
  '-Ao',
  traceFile,
];
const traced = [...strace, resolve('kontiki')];
const trace = () => readFileSync(traceFile, 'utf8');
const eventually = <T>(what: string, probe: () => Promise<T | undefined>) => lab.eventually(what, probe, 90_000);
const started = (text: string) => eventually(`a process with ${text}`, async () => trace().includes(text) || undefined);

const createSecret = (name: string, stringData: Record<string, string>, type = 'Opaque', where = namespace) =>
  lab.request((client) => client.create(r.secrets, { metadata: { name }, type, stringData }, { namespace: where }));
const apply = (input: string) => lab.ok(['apply', '--validate=false', '-f', '-'], { input });
const changeSettings = (spec: object) => lab.request((client) => client.patch(r.clusterSettings, 'cluster', 'merge', { spec }));

/** A stand-in for the browser is first on its PATH. */
function kontiki(...args: string[]) {
  const env = { ...lab.asAdministrator, DISPLAY: ':0', XDG_CACHE_HOME: lab.dir, PATH: `${own}/bin:${process.env.PATH}` };
  return execute(traced[0]!, [...traced.slice(1), ...args], { env });
}

test.before(async () => {
  await installPrograms();
  await lab.up(1, { agent: { podRoutes: 'wireguard', insecureRegistries: [registry] } });
  writeTree(own, {
    ...chartFiles('demo'),
    'demo/templates/fail.yaml': '{{ if .Values.fail }}{{ fail .Values.password }}{{ end }}',
    'bin/xdg-open': '#!/bin/sh\n',
    'httpd.conf': `/charts:ann:${secret('chart repository')}\n/cgi-bin:${secret('Git token')}:\n`,
    'www/cgi-bin/git': `#!/bin/sh\nGIT_PROJECT_ROOT=${own} GIT_HTTP_EXPORT_ALL=1 exec git http-backend\n`,
    'source/map.yaml': configMap('from-git'),
  });
  for (const script of ['bin/xdg-open', 'www/cgi-bin/git']) chmodSync(join(own, script), 0o755);
  const httpd = ['busybox', 'httpd', '-f', '-p', web, '-h', join(own, 'www'), '-c', join(own, 'httpd.conf')];
  const server = spawn('nsenter', onPeer(lab.state, node(), httpd), { stdio: 'ignore' });
  stops.push(() => server.kill('SIGKILL'));

  await lab.dev('stop', '1');
  const proxy = [`HTTPS_PROXY=http://ann:${secret('proxy')}@${closed}`, 'NO_PROXY=10.0.0.0/8,127.0.0.1'];
  await lab.startPeer('1', {}, ['env', ...proxy, ...traced]);
});
test.after(async () => {
  for (const stop of stops) await stop();
  await lab.down();
});

test('a pod with a private image, Secrets, a probe, a hook and a replicated volume', async () => {
  const password = secret('registry');
  const accounts = execFileSync('perl', ['-e', `print 'ann:', crypt('${password}', '$2y$04$${'u'.repeat(22)}')`]).toString();
  const { netnsFile } = new LabNetwork(lab.state.id).peer(1);
  const server = await startRegistry(lab, { netnsFile, host: registry, dir: join(own, 'registry'), accounts });
  stops.push(server.stop);
  writeImageArchive(join(own, 'image.tar'), busyboxImage('app:1'));
  await server.push(join(own, 'image.tar'), 'app:1', `ann:${password}`);

  const auth = btoa(`ann:${password}`);
  planted.set('registry login', auth);
  const config = JSON.stringify({ auths: { [registry]: { auth } } });
  await createSecret('pull', { '.dockerconfigjson': config }, 'kubernetes.io/dockerconfigjson');
  await createSecret('app', { WORD: secret('pod') });
  await apply(`
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, annotations: {kontiki.io/backup: "true"}}
spec: {storageClassName: mirrored, accessModes: [ReadWriteOnce], resources: {requests: {storage: 32Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  imagePullSecrets: [{name: pull}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}, {name: secret, secret: {secretName: app}}]
  containers:
  - name: app
    image: ${registry}/app:1
    command: [sleep, "9999"]
    envFrom: [{secretRef: {name: app}}]
    volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret}]
    startupProbe: {exec: {command: ["true"]}, periodSeconds: 1, timeoutSeconds: 30}
    lifecycle: {postStart: {exec: {command: [busybox, cp, /secret/WORD, /data]}}}
`);
  await lab.ok(['wait', 'pod/app', '--for=condition=Ready', '--timeout=90s']);
  planted.set(
    'service account',
    await lab.ok(['exec', 'app', '--', 'cat', '/var/run/secrets/kubernetes.io/serviceaccount/token']),
  );
  for (const program of ['mirror.js', 'conmon', '"wg"']) await started(program);
});

test('an Ingress with a certificate and a password', async () => {
  await registryTls(own);
  const [cert = '', key = ''] = ['tls.crt', 'tls.key'].map((name) => readFileSync(join(own, name), 'utf8'));
  planted.set('TLS key', key.split('\n')[2]!);
  await createSecret('tls', { 'tls.crt': cert, 'tls.key': key }, 'kubernetes.io/tls');
  await createSecret('users', { auth: `ann:{PLAIN}${secret('Ingress login')}` });
  const login = ['type=basic', 'secret=users'].map((text) => `--annotation=nginx.ingress.kubernetes.io/auth-${text}`);
  await lab.ok(['create', 'ingress', 'app', '--rule=app.test/*=app:80,tls=tls', ...login]);
  await started('["haproxy"');
});

test('backups, alerts and OIDC', async () => {
  const { code, stderr } = await kontiki('backup', 'key', 'off', '--yes');
  assert.is(code, 0, stderr);
  await changeSettings({
    backup: { to: 's3://bucket', s3: { endpoint: `http://${closed}`, accessKeyId: 'id', secretAccessKey: secret('S3') } },
    alerts: { receivers: [{ type: 'webhook', url: `http://${closed}/${secret('alert URL')}`, token: secret('alert token') }] },
    openId: { clientSecret: secret('OIDC') },
  });
});

test('Git repositories, and a kustomization with SOPS', async () => {
  const commit = 'git init -q && git add . && git -c user.name=Ann -c user.email=ann@example.com commit -qm first';
  execFileSync('sh', ['-c', commit], { cwd: join(own, 'source') });
  await createSecret('git', { password: secret('Git password'), 'ssh-privatekey': secret('SSH key'), known_hosts: '# none' });
  const repositories = [
    { git: `http://${secret('Git token')}@${web}/cgi-bin/git/source` },
    ...['https', 'ssh'].map((scheme) => ({ git: `${scheme}://${closed}/${scheme}`, secret: 'default/git' })),
  ];
  await changeSettings({ manifests: { repositories } });

  const age = await newRecoveryKey();
  planted.set('age key', age.secret);
  await createSecret('sops-age', { key: age.secret }, 'Opaque', 'kube-system');
  const manifest = `apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {password: ${secret('SOPS')}}\n`;
  writeTree(join(dirname(node().configFile), 'manifests/db'), {
    'kustomization.yaml': 'resources: [db.yaml]\n',
    'db.yaml': encrypted(own, age.recipient, 'db.yaml', manifest, '--encrypted-regex', '^stringData$'),
  });

  await eventually('the commit', () => lab.request((client) => client.get(r.configMaps, 'from-git', { namespace })));
  await eventually('the decrypted Secret', () => lab.request((client) => client.get(r.secrets, 'db', { namespace })));
  for (const program of ['remote-https', '["ssh"', '["kustomize"']) await started(program);
});

test('HelmCharts that are installed, and that fail', async () => {
  const env = { ...process.env, HOME: own };
  execFileSync('sh', ['-c', 'helm package demo -d www/charts && helm repo index www/charts'], { cwd: own, env });
  const password = secret('chart repository');
  await createSecret('helm', { username: 'ann', password, values: `password: ${secret('Helm values')}` });
  const valuesSecrets = [{ name: 'helm', keys: ['values'] }];
  const demo = { repo: `http://${web}/charts`, chart: 'demo', authSecret: { name: 'helm' }, valuesSecrets };

  for (const [name, reason, spec] of [
    ['repo', 'Deployed', { ...demo, set: { key: secret('Helm set') } }],
    ['archive', 'Deployed', { chart: `http://ann:${password}@${web}/charts/demo-1.0.0.tgz` }],
    ['missing', 'Failed', { chart: `http://ann:${password}@${web}/charts/none.tgz?token=${secret('chart URL')}` }],
    ['quoting', 'Failed', { ...demo, set: { fail: 'true' } }],
    ['inline', 'Failed', { ...demo, set: { fail: 'true', password: secret('Helm set') } }],
  ] as const) {
    await lab.request((client) => client.create(helmCharts, { metadata: { name }, spec }, { namespace }));
    await eventually(`the Event ${reason} of ${name}`, async () => {
      const { items } = await lab.request((client) => client.list(r.events, { fieldSelector: `involvedObject.name=${name}` }));
      assert.is(items.at(-1)?.reason, reason, items.at(-1)?.message);
      return true;
    });
  }
});

test('a sign-in link and a join token', async () => {
  const link = (await kontiki('ui')).stdout.trim();
  planted.set('sign-in code', link.split('#code=')[1]!);
  assert.match(readFileSync(join(lab.dir, 'kontiki/sign-in.html'), 'utf8'), link);
  await started('["xdg-open"');
  planted.set('join token', (await kontiki('token', 'create')).stdout.trim());
});

test('no secret is in arguments, logs, Events or world-readable files', async () => {
  for (const program of ['/backup.js', '/volume-backup.js']) await started(program);
  const { dataDir, logFile } = node();
  for (const file of ['cluster.key', 'agent/mirror-secret', 'agent/network/wireguard.key'])
    planted.set(file, readFileSync(join(dataDir, file), 'utf8').trim());
  planted.set('node key', JSON.parse(readFileSync(join(dataDir, 'identity.json'), 'utf8')).privateKey);
  planted.set('kubeconfig', /client-key-data: (\S+)/.exec(readFileSync(lab.asAdministrator.KUBECONFIG, 'utf8'))![1]!);

  // The data directory must protect itself, without the private directories of the local cluster above it.
  const roots = [lab.dir, dirname(dataDir)].flatMap((dir) => readdirSync(dir).map((name) => join(dir, name)));
  const skipped = ['(', '-path', own, '-o', '-type', 'd', '!', '-perm', '-o=x', ')', '-prune'];
  const found = execFileSync('find', [...roots, ...skipped, '-o', '-type', 'f', '-perm', '-o=r', '-print'], { encoding: 'utf8' });
  const files = [traceFile, logFile, ...found.split('\n').filter(existsSync)];
  const texts = new Map(files.map((file) => [file, readFileSync(file, 'utf8')]));
  texts.set('Events', JSON.stringify(await lab.request((client) => client.list(r.events))));

  const leaks = [...planted].flatMap(([kind, value]) =>
    [...texts].filter(([, text]) => text.includes(value) || text.includes(btoa(value))).map(([where]) => `${kind} in ${where}`),
  );
  assert.equal(leaks, []);
});

test.run();
