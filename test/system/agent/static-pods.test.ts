/** Static pods run without the API server, have mirror pods in it, and track their files. */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { StaticDir } from '../../../src/agent/pods/static/linux/static-directory.ts';
import { podOfManifest } from '../../../src/agent/pods/static/static-manifest.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { nodes, pods } from '../../../src/machinery/resources/resources.ts';
import { badRequest } from '../../../src/machinery/values/status.ts';
import { test } from '../../support/uvu.ts';
import { getText } from './support/agent-client.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

let lab: AgentLab;
const dir = mkdtempSync(join(tmpdir(), 'kontiki-static-'));
test.before(async () => {
  lab = await AgentLab.open();
  await lab.stopAgent();
  lab.options.staticPodPath = dir;
  await lab.startAgent();
});
test.after(async () => {
  await lab.close();
  rmSync(dir, { recursive: true });
});

const manifest = (word: string) => `
apiVersion: v1
kind: Pod
metadata: {name: own, labels: {app: own}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: ${image}
    command: [sh, -c, 'echo ${word}; trap "exit 0" TERM; sleep 1000 & wait']
`;
const name = 'own-test-node';
const file = join(dir, 'own.yaml');
function put(text: string): void {
  writeFileSync(join(dir, '.new'), text);
  renameSync(join(dir, '.new'), file);
}
const idOf = (pod: Pod) => pod.status?.containerStatuses?.[0]?.containerID;
const waitForLog = (word: string) =>
  until(`it says ${word}`, async () => {
    const { code, text } = await getText(lab.options.agentSocket, `/logs/default/${name}/main`).catch(() => ({
      code: 0,
      text: '',
    }));
    return code === 200 && text === `${word}\n`;
  });

test('it runs, and its mirror pod shows it and is recreated after deletion', async () => {
  put(manifest('one'));
  const mirror = await lab.running(name);
  const { annotations = {}, ownerReferences } = mirror.metadata;
  const hash = annotations['kubernetes.io/config.hash'];
  assert.ok(hash);
  assert.is(annotations['kubernetes.io/config.mirror'], hash);
  assert.is(annotations['kubernetes.io/config.source'], 'file');
  const node = await lab.api.get(nodes, 'test-node');
  assert.equal(ownerReferences, [
    { apiVersion: 'v1', kind: 'Node', name: 'test-node', uid: node.metadata.uid, controller: true },
  ]);
  assert.ok(mirror.status?.conditions?.some(({ type, status }) => type === 'PodScheduled' && status === 'True'));
  await lab.deletePod(name, 30);
  const next = await lab.podUntil(
    name,
    'is mirrored again',
    ({ phase }, { metadata }) => phase === 'Running' && metadata.uid !== mirror.metadata.uid && !metadata.deletionTimestamp,
  );
  assert.is(idOf(next), idOf(mirror), 'the container has not noticed');
  await waitForLog('one');
});

test('without the API a changed file is another pod, and a broken one changes nothing', async () => {
  const before = await lab.running(name);
  lab.nodeClient.disconnect();
  put(manifest('two'));
  await waitForLog('two');
  put('kind: {');
  lab.nodeClient.reconnect();
  await until('the Node reports the broken file', async () =>
    lab.events.some(
      ({ pod, reason, message }) => pod === 'test-node' && reason === 'InvalidStaticPod' && message.startsWith(`${file}: yaml: `),
    ),
  );
  const after = await lab.podUntil(
    name,
    'has the other hash',
    ({ phase }, { metadata }) =>
      phase === 'Running' &&
      metadata.annotations?.['kubernetes.io/config.hash'] !== before.metadata.annotations?.['kubernetes.io/config.hash'],
  );
  assert.is.not(idOf(after), idOf(before));
});

test('a new agent takes it up again, and removes mirrors of what is not here', async () => {
  put(manifest('two'));
  const before = await lab.running(name);
  await lab.stopAgent();
  const metadata = { annotations: { 'kubernetes.io/config.mirror': 'gone' } };
  await lab.createPod('stray-test-node', { containers: [{ name: 'main', image }] }, metadata);
  await lab.startAgent();
  await until('the stray mirror is gone', async () => {
    const { items } = await lab.api.list(pods);
    return !items.some((pod) => pod.metadata.name === 'stray-test-node');
  });
  const after = await lab.running(name);
  assert.is(idOf(after), idOf(before));
  assert.is(after.metadata.uid, before.metadata.uid);
});

test('a mirror pod that the API rejects is reported, and does not block the others', async () => {
  lab.nodeClient.intercept = ({ verb, name }) => {
    if (verb === 'create' && name?.startsWith('a-refused')) throw badRequest('spec.x: Invalid value: 7');
  };
  const refused = join(dir, 'a.yaml');
  writeFileSync(refused, manifest('one').replace('name: own', 'name: a-refused'));
  await until('the Node reports it', async () =>
    lab.events.some(({ pod, reason, message }) => pod === 'test-node' && reason === 'FailedMirrorPod' && /spec\.x/.test(message)),
  );
  await lab.deletePod(name, 30);
  await lab.podUntil(name, 'is mirrored again', ({ phase }, pod) => phase === 'Running' && !pod.metadata.deletionTimestamp);
  rmSync(refused);
  lab.nodeClient.intercept = undefined;
});

test('without its file it ends, and its mirror with it', async () => {
  rmSync(file);
  await until(
    'nothing of it is left',
    async () => (await lab.api.list(pods)).items.length === 0 && (await lab.cgroups.list()).length === 0,
  );
});

const origin = { file: '/f.yaml', nodeName: 'n', nowMs: 0 };

test('a manifest means the same as for kubectl, however it was saved', () => {
  const written = `apiVersion: v1
kind: Pod
metadata: {name: edge}
x-common: &common {image: b}
spec:
  hostNetwork: yes
  containers:
  - {name: a, <<: *common}
  volumes:
  - name: info
    downwardAPI:
      defaultMode: 0440
      items: [{path: name, mode: 0400, fieldRef: {fieldPath: metadata.name}}]
---
kind: Service
`;
  const saved = {
    'as it is': written,
    'with a byte-order mark': Buffer.from(`\ufeff${written}`),
    'by Windows, as Unicode': Buffer.from(`\ufeff${written.replaceAll('\n', '\r\n')}`, 'utf16le'),
    'in big-endian UTF-16': Buffer.from(`\ufeff${written}`, 'utf16le').swap16(),
  };
  for (const [how, content] of Object.entries(saved)) {
    const { pod, warnings } = podOfManifest(content, origin);
    assert.is(pod.spec?.hostNetwork, true, how);
    assert.is(pod.spec?.containers[0]?.image, 'b', how);
    const { defaultMode, items } = pod.spec?.volumes?.[0]?.downwardAPI ?? {};
    assert.equal([defaultMode, items?.[0]?.mode], [0o440, 0o400], how);
    assert.equal(warnings, ['unknown field "x-common"', 'only the first document of a file is read'], how);
  }
  assert.throws(() => podOfManifest(Buffer.from('kind: Pod\n# M\u00fcller\n', 'latin1'), origin), /not UTF-8/);
});

const spec = '{containers: [{name: a, image: b}]';
const refusals: [text: string, why: RegExp][] = [
  ['kind: Deployment', /does not contain a v1 Pod/],
  ['[', /./],
  ['{apiVersion: v1, kind: Pod, metadata: {name: a}}', /spec: Required value/],
  ['{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: []}}', /spec.containers: Required value/],
  [`{apiVersion: v1, kind: Pod, metadata: {name: A_}, spec: ${spec}}}`, /metadata.name: /],
  [
    `{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: ${spec}, serviceAccountName: x}}`,
    /may not reference a service account/,
  ],
  [`{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: ${spec}, volumes: [{name: v, secret: {secretName: s}}]}}`, /secrets/],
  [`{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: ${spec}, hostNetwork: 7}}`, /cannot unmarshal number/],
];
for (const [text, why] of refusals) {
  test(`a manifest that is none: ${why}`, () => {
    assert.throws(() => podOfManifest(text, origin), why);
  });
}

test('a directory keeps the last valid version of a file, and skips invalid ones', async () => {
  const path = mkdtempSync(join(tmpdir(), 'kontiki-static-'));
  try {
    const options = { path, nodeName: 'n', clock: systemClock, logger: silentLogger };
    assert.equal(await new StaticDir({ ...options, path: join(path, 'none') }).read(), []);
    const dir = new StaticDir(options);
    writeFileSync(join(path, '.hidden'), manifest('x'));
    writeFileSync(join(path, 'large'), `${manifest('x')}#${' '.repeat(2 ** 20)}`);
    writeFileSync(join(path, 'a.yaml'), manifest('one'));
    writeFileSync(join(path, 'b.json'), JSON.stringify({ ...podOfManifest(manifest('two'), origin).pod, status: undefined }));
    writeFileSync(join(path, 'c.yaml'), manifest('also one'));
    const first = await dir.read();
    assert.equal(
      first.map(({ metadata }) => metadata.name),
      ['own-n', 'own-n-n'],
    );
    assert.match(first[0]!.spec!.containers[0]!.command![2]!, 'echo one;');
    assert.match(dir.problems[0]!, /c\.yaml: Pod default\/own-n is already defined in another file/);
    assert.match(dir.problems[1]!, /large: it is larger than/);
    writeFileSync(join(path, 'a.yaml'), 'kind: {');
    const second = await dir.read();
    assert.is(second[0], first[0]);
    rmSync(join(path, 'a.yaml'));
    const third = await dir.read();
    assert.equal(
      third.map(({ metadata }) => metadata.name),
      ['own-n-n', 'own-n'],
    );
    assert.match(third[1]!.spec!.containers[0]!.command![2]!, 'echo also one;');
  } finally {
    rmSync(path, { recursive: true });
  }
});

test('the uid is a function of node, file and text', () => {
  const text = manifest('x');
  const uid = (more: object = {}, wanted = text) => podOfManifest(wanted, { ...origin, ...more }).pod.metadata.uid;
  assert.is(uid(), uid({ nowMs: 5 }));
  const others = [uid({ nodeName: 'm' }), uid({ file: '/g.yaml' }), uid({}, manifest('y'))];
  assert.is(new Set([uid(), ...others]).size, 4);
});

test('a pod from the API cannot pass as a static pod, which is never evicted and may preempt others', async () => {
  const fieldRef = { fieldPath: "metadata.annotations['kubernetes.io/config.source']" };
  const container = { name: 'main', image, command: ['sleep', '1000'], env: [{ name: 'SOURCE', valueFrom: { fieldRef } }] };
  await lab.createPod('claimant', { containers: [container] }, { annotations: { 'kubernetes.io/config.source': 'file' } });
  await lab.running('claimant');

  assert.is((await lab.shell('claimant', 'echo $SOURCE')).trim(), 'api');
});

test.run();
