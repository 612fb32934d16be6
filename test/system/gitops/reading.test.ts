/** Reading sources with the real kustomize and Helm in their sandbox, and files that the real sops has written. */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { generateHybridIdentity, identityToRecipient } from 'age-encryption';
import * as assert from 'uvu/assert';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { linuxGitops } from '../../../src/cluster/gitops/linux/index.ts';
import { type SandboxJob, sandboxWith } from '../../../src/cluster/gitops/linux/sandbox.ts';
import { filesOf } from '../../../src/cluster/gitops/manifests/files.ts';
import { Sops } from '../../../src/cluster/gitops/manifests/sops/index.ts';
import { contentsAt } from '../../../src/cluster/gitops/manifests/source-tree.ts';
import { toolsOf } from '../../../src/cluster/gitops/tools.ts';
import { errorCode, errorMessage } from '../../../src/lib/errors.ts';
import { trustSystemCas } from '../../../src/lib/net/system-trust.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { pacerOf } from '../../../src/machinery/manifests/pacer.ts';
import { manifestsIn } from '../../../src/machinery/manifests/reading.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { startRegistry } from '../images/docker-registry.ts';
import { chartFiles, configMap, encrypted, installPrograms, registryTls, type Tree, writeTree } from './programs.ts';

const { signal } = new AbortController();
const scratch = mkdtempSync(join(tmpdir(), 'kontiki-reading-'));
const [key, otherKey] = [await newRecoveryKey(), await newRecoveryKey()];
await installPrograms();
test.after(() => rmSync(scratch, { recursive: true }));

async function read(tree: Tree, path = '', keys = [otherKey.secret, key.secret]) {
  const files = filesOf(new Map(Object.entries(tree).map(([name, content]) => [name, Buffer.from(content)])));
  const tools = { ...toolsOf(linuxGitops(systemClock), undefined as never, systemClock, signal), ageKeys: async () => keys };
  return (await contentsAt(files, path, tools)).manifests.map(({ object }) => object as typeof object & Record<string, unknown>);
}

const refusal = (reading: Promise<unknown>) =>
  reading.then(
    () => assert.unreachable('it was accepted'),
    (error) => (errorCode(error) === 'BadManifest' ? errorMessage(error) : Promise.reject(error)),
  ) as Promise<string>;
const sops = (name: string, content: string | Buffer, ...options: string[]) =>
  encrypted(scratch, key.recipient, name, content, ...options);

test('the objects are those of kustomize build', async () => {
  const tree = {
    'base/kustomization.yaml': 'resources: [all.yaml]\nconfigurations: [more.yaml]\n',
    'base/more.yaml': 'namePrefix: [{path: metadata/name}]\n',
    'base/all.yaml': `${configMap('conf')}---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: web, namespace: default}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: web}
subjects: [{kind: ServiceAccount, name: web, namespace: default}]
---
{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: web, image: "hello:0"}]}}
`,
    'prod/kustomization.yaml': `namespace: shop
resources: [../base]
configMapGenerator: [{name: conf, behavior: merge, envs: [.env], files: [key=crlf.yaml]}]
images: [{name: "hello:0", newTag: "1"}]
transformers: [plugins]
replacements: [{path: replace.yaml}]
`,
    'prod/.env': 'B=2\n',
    'prod/crlf.yaml': 'a: 1\r\n',
    'prod/plugins/kustomization.yaml': 'resources: [patcher.yaml]\n',
    'prod/plugins/patcher.yaml': '{apiVersion: builtin, kind: PatchTransformer, metadata: {name: p}, path: patch.yaml}\n',
    'prod/patch.yaml': '{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {subdomain: new}}\n',
    'prod/replace.yaml':
      'source: {kind: ServiceAccount}\ntargets: [{select: {kind: Pod}, fieldPaths: [spec.hostname], options: {create: true}}]\n',
  };
  writeTree(scratch, tree);
  const expected = manifestsIn(execFileSync('kustomize', ['build', join(scratch, 'prod')]), 'output').map(({ object }) => object);
  const objects = await read(tree, 'prod');
  assert.equal(objects, expected);
  const of = (kind: string) => objects.find((object) => object.kind === kind)!;
  assert.equal(of('ClusterRoleBinding').subjects, [{ kind: 'ServiceAccount', name: 'web', namespace: 'shop' }]);
  assert.equal([of('ConfigMap').metadata.name, of('ConfigMap').data], ['conf', { B: '2', key: 'a: 1\r\n', value: '1' }]);
  assert.equal(of('Pod').spec, { containers: [{ image: 'hello:1', name: 'web' }], hostname: 'web', subdomain: 'new' });
});

test('files mean the same with a BOM, CRLF, CR alone or in UTF-16', async () => {
  const tree = {
    'app/kustomization.yaml': 'resources:\n- ../two.yaml\nconfigMapGenerator:\n- name: c\n  envs: [c.env]\n',
    'two.yaml': `${configMap('a')}---\n${configMap('b')}`,
    'app/c.env': 'A=1\nB=2\n',
  };
  const expected = await read(tree, 'app');
  assert.is(expected.length, 3);
  for (const save of [
    (text: string) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
    (text: string) => text.replaceAll('\n', '\r'),
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  ]) {
    assert.equal(await read(Object.fromEntries(Object.entries(tree).map(([name, text]) => [name, save(text)])), 'app'), expected);
  }
});

test('a build reads nothing outside its source, and runs no plugin', async () => {
  const outside = join(scratch, 'outside.yaml');
  writeTree(scratch, { 'outside.yaml': configMap('outside') });
  let requests = 0;
  const server = createServer((_, response) => response.end(configMap(`remote-${++requests}`))).listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/a.yaml`;
  const plugin =
    "{apiVersion: a/v1, kind: A, metadata: {name: a, annotations: {config.kubernetes.io/function: 'exec: {path: ./run}'}}}\n";
  try {
    for (const [text, why] of [
      [`resources: [${outside}]`, 'no such file'],
      [`resources: [../..${outside}]`, 'is outside the source'],
      [`configMapGenerator: [{name: a, files: [../..${outside}]}]`, 'no such file'],
      [`resources: ["${url}"]`, 'is a remote resource'],
      [`configMapGenerator: [{name: a, files: ["${url}"]}]`, 'unreachable'],
      ['generators: [plugin.yaml]', 'external plugins disabled'],
      ['resource: [a.yaml]', 'unknown field "resource"'],
    ] as const) {
      assert.match(await refusal(read({ 'kustomization.yaml': `${text}\n`, 'plugin.yaml': plugin })), why);
    }
    assert.is(requests, 0);
  } finally {
    server.close();
  }
});

test('the sandbox limits time and memory, and ends with its signal', async () => {
  const clock = new ManualClock();
  const run = (command: string[], abort = signal) => {
    const job: SandboxJob = { commands: [command], files: new Map(), hasNetwork: false, timeoutMs: 5_000 };
    return sandboxWith(clock)(job, abort).then(() => 'done', errorMessage);
  };
  const slow = run(['sleep', '600']);
  await clock.advance(5_000);
  assert.match(await slow, 'limit of 5 s');
  assert.match(await run(['dd', 'if=/dev/null', 'bs=2G']), 'memory exhausted');
  const controller = new AbortController();
  const stopped = run(['sleep', '600'], controller.signal);
  controller.abort(new Error('stopped'));
  assert.is(await stopped, 'stopped');
  assert.match(await run(['no-such-program']), 'no-such-program is not installed');
});

test('a sandbox that is aborted while it starts leaves no process behind', async () => {
  const job: SandboxJob = { commands: [['sleep', '600']], files: new Map(), hasNetwork: false, timeoutMs: 600_000 };
  // The result comes when the last process has closed its output. The delays spread the aborts over the start.
  for (let delayMs = 0; delayMs < 40; delayMs++)
    assert.is(await sandboxWith(systemClock)(job, AbortSignal.timeout(delayMs)).catch(({ name }) => name), 'TimeoutError');
});

test('helmCharts renders a chart of the source', async () => {
  const kustomization = 'helmCharts: [{name: demo, releaseName: local, valuesInline: {b: inline}}]\n';
  const [map] = await read({ 'kustomization.yaml': kustomization, ...chartFiles('charts/demo') });
  assert.equal([map?.metadata.name, map?.data], ['local', { value: '{"a":"default","b":"inline"}' }]);
});

test('helmCharts pulls from an OCI registry whose CA the node trusts', async () => {
  const { ca, tls } = await registryTls(scratch);
  const { registry, host } = await startRegistry(scratch, { http: { addr: '127.0.0.1:0', tls } });
  trustSystemCas();
  const trusted = getCACertificates('default');
  try {
    writeTree(scratch, chartFiles('demo'));
    const helm = (...args: string[]) =>
      execFileSync('helm', args, { cwd: scratch, env: { PATH: process.env.PATH, HOME: scratch }, stdio: 'pipe' });
    helm('package', 'demo');
    helm('push', '--ca-file=ca.pem', 'demo-1.0.0.tgz', `oci://${host}/charts`);
    const tree = {
      'kustomization.yaml': `helmCharts: [{name: demo, repo: "oci://${host}/charts", version: 1.0.0, releaseName: pulled}]\n`,
    };
    assert.match(await refusal(read(tree)), 'x509');
    setDefaultCACertificates([ca]);
    assert.is((await read(tree))[0]?.metadata.name, 'pulled');
  } finally {
    setDefaultCACertificates(trusted);
    registry.kill();
  }
});

const secret = `# A comment
apiVersion: v1
kind: Secret
metadata:
  name: db
  labels: {enabled: "yes", since: "2020-01-01"}
  finalizers:
  # A comment in a list
  - example.com/a
immutable: false
stringData:
  password: "pässwörd: hunter2"
  "2": second
  "1": "007"
  empty: ""
  key: |
    first line
    second line
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: thing}
spec: {count: 3, share: 0.25, none: null, list: [[a], {b: true}]}
`;
const objectsOf = (text: string) => manifestsIn(Buffer.from(text), 'plain').map(({ object }) => object);

test('SOPS files give the objects that were encrypted', async () => {
  for (const options of [[], ['--encrypted-regex', '^(data|stringData)$']])
    assert.equal(await read({ 's.yaml': sops('s.yaml', secret, ...options) }), objectsOf(secret), options.join(' '));
  const config = join(scratch, 'partial.yaml');
  writeTree(scratch, {
    'partial.yaml': 'creation_rules: [{encrypted_regex: ^stringData$, mac_only_encrypted: true}]\n',
    's.yaml': secret,
  });
  const partial = execFileSync('sops', ['--config', config, 'encrypt', '--age', key.recipient, 's.yaml'], {
    cwd: scratch,
  }).toString();
  assert.match(partial, 'mac_only_encrypted: true');
  assert.equal(await read({ 's.yaml': Buffer.from(`\ufeff${partial.replaceAll('\n', '\r\n')}`, 'utf16le') }), objectsOf(secret));
  const [first] = objectsOf(secret);
  assert.equal(await read({ 's.json': sops('s.json', JSON.stringify(first)) }), [first]);
});

test('a post-quantum key decrypts, and a key that is of no use is explained', async () => {
  const hybrid = await generateHybridIdentity();
  const recipient = await identityToRecipient(hybrid);
  const tree = { 's.yaml': encrypted(scratch, recipient, 's.yaml', secret) };
  assert.equal(await read(tree, '', [`${key.secret}\r\n# public key: ${recipient}\r\n${hybrid}\r\n`]), objectsOf(secret));

  const mistyped = hybrid.replace(/.$/, (last) => (last === 'Q' ? 'P' : 'Q'));
  for (const [keyFile, expected] of [
    [key.secret, recipient.slice(0, 40)],
    [mistyped, 'checksum'],
    ['AGE-PLUGIN-YUBIKEY-1QQ', 'plugins'],
  ] as const) {
    const message = await refusal(read(tree, '', [keyFile]));
    assert.match(message, expected);
    assert.not.match(message, /kubectl create|AGE-/);
  }
});

test('kustomize gets env files, binary files and patches decrypted', async () => {
  const plain = {
    'a.env': '# A comment\nA=b=c ü\nEMPTY=\n',
    'key.bin': Buffer.from([0, 200, 255, 10]),
    'patch.yaml': 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {value: "no"}\n',
  };
  const rest = {
    'kustomization.yaml':
      'resources: [a.yaml]\npatches: [{path: patch.yaml}]\nsecretGenerator: [{name: s, envs: [a.env], files: [key.bin]}]\n',
    'a.yaml': configMap('a'),
  };
  const hidden = Object.fromEntries(Object.entries(plain).map(([name, content]) => [name, sops(name, content)]));
  assert.equal(await read({ ...rest, ...hidden }), await read({ ...rest, ...plain }));
  assert.match(await refusal(read({ ...rest, ...hidden }, '', [])), 'kubectl create secret generic sops-age');
  const changed = hidden['a.env']!.replace(/^A=.*\n/m, '');
  assert.match(
    await refusal(
      new Sops({ ageKeys: async () => [key.secret], pacer: pacerOf(systemClock) }).decrypted(Buffer.from(changed), 'a.env'),
    ),
    'MAC mismatch',
  );
});

test('a SOPS file that was changed or has no key is refused, and no error shows a value', async () => {
  const file = sops('s.yaml', secret, '--encrypted-regex', '^stringData$');
  const [first = ''] = file.split('\nsops:');
  for (const [text, why] of [
    [file.replace('name: db', 'name: other'), 'MAC mismatch'],
    [file.replace(/^ +password: .*\n/m, ''), 'MAC mismatch'],
    [file.slice(0, file.indexOf('\n---\n') + 1), 'MAC mismatch'],
    [file.replace('password:', 'renamed:'), 'cannot decrypt stringData.renamed'],
    [`${first}\n`, 'holds SOPS ciphertext'],
  ] as const) {
    assert.match(await refusal(read({ 's.yaml': text })), why);
  }
  assert.match(await refusal(read({ 's.yaml': file }, '', [otherKey.secret])), 'no age key');
  const patch = sops('p.yaml', '{apiVersion: v1, kind: Secret, metadata: {name: hunter2}}\n');
  const message = await refusal(read({ 'kustomization.yaml': 'patches: [{path: p.yaml}]\n', 'p.yaml': patch }));
  assert.ok(message.includes('***') && !message.includes('hunter2'), message);
});

test.run();
