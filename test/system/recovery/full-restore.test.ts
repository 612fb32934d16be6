/** `kontiki backup restore --rehearse` and `--full`, with one node. The long test `disaster` has three. */
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import type { RestoreReport } from '../../../src/restore-engine/full/data.ts';
import { destroyNodes, joinOffer, onFirstNode, startRestore, untilVolumesBackedUp } from '../../support/disaster.ts';
import { execute, Lab } from '../../support/lab.ts';
import { type LabRegistry, startRegistry } from '../../support/registry.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('full restore');
const lab = new Lab();
const target = `${lab.dir}/nas`;
const key = `${lab.dir}/key`;
/** An address of the cluster's gateway, which stands for the outside. */
const outside = '192.0.2.1';
const registryHost = `${outside}:5000`;
const agent = { insecureRegistries: [registryHost] };
const reachOutside = `timeout 5 wget -qO- http://${registryHost}/v2/`;
let registry: LabRegistry | undefined;

const pod = (name: string, image: string, isReady: string, spec: object, container = {}) => {
  const readinessProbe = { exec: { command: ['sh', '-c', isReady] }, periodSeconds: 1, timeoutSeconds: 30 };
  const containers = [{ name, image, command: ['sleep', '9999'], readinessProbe, ...container }];
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: { containers, terminationGracePeriodSeconds: 0, ...spec } };
};
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '8Mi' } } };
const claim = (metadata: object, spec = {}) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata,
  spec: { ...claimSpec, ...spec },
});
const mounted = [
  { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
  { name: 'cache', persistentVolumeClaim: { claimName: 'cache' } },
  { name: 'scratch', ephemeral: { volumeClaimTemplate: { spec: claimSpec } } },
];
const items = [
  claim({ name: 'data' }),
  claim({ name: 'cache', annotations: { 'kontiki.io/backup': 'false' } }, { storageClassName: 'mirrored' }),
  pod(
    'db',
    'imported:1',
    'grep precious /data/mark && touch /cache/file /scratch/file',
    { nodeSelector: { disk: 'ssd' }, volumes: mounted },
    { imagePullPolicy: 'Never', volumeMounts: mounted.map(({ name }) => ({ name, mountPath: `/${name}` })) },
  ),
  pod('isolated', `${registryHost}/pulled:1`, `! ${reachOutside}`, { hostNetwork: true }),
  pod('shipped', 'kontiki.internal/default/shipped:1', 'true', {}),
];

const onGateway = (...command: string[]) => execute('nsenter', [`--net=${new LabNetwork(lab.state.id).bridgeFile}`, ...command]);
const targetFiles = () => readdirSync(target, { recursive: true }).sort();

test.before(() => lab.up(1, { agent }));
test.after(async () => {
  await registry?.stop();
  await lab.down();
});

test('the state, a volume and an imported image are backed up', async () => {
  await onGateway('ip', 'address', 'add', `${outside}/32`, 'dev', 'lo');
  const netnsFile = new LabNetwork(lab.state.id).bridgeFile;
  registry = await startRegistry(lab, { netnsFile, host: registryHost, dir: `${lab.dir}/registry` });
  for (const name of ['imported', 'pulled', 'shipped'])
    writeImageArchive(`${lab.dir}/${name}.tar`, busyboxImage(`${name}:1`, { cmd: [name] }));
  await registry.push(`${lab.dir}/pulled.tar`, 'pulled:1');
  await onFirstNode(lab, 'image', 'import', `${lab.dir}/imported.tar`);
  await onFirstNode(lab, 'image', 'pin', 'imported:1');
  await onFirstNode(lab, 'image', 'import', `${lab.dir}/shipped.tar`, '-n', 'default');

  await lab.ok(['label', 'node', 'peer-1', 'disk=ssd']);
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  await lab.ok(['wait', 'pod/db', 'pod/isolated', '--for=jsonpath={.status.phase}=Running', '--timeout=200s']);
  await lab.ok(['exec', 'db', '--', 'sh', '-c', 'echo precious > /data/mark']);
  await lab.ok(['exec', 'isolated', '--', 'sh', '-c', reachOutside]);

  mkdirSync(target);
  await onFirstNode(lab, 'backup', 'key', 'create', '--yes', key);
  const settings = { spec: { backup: { to: target, onRootDisk: true } } };
  await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify(settings)]);
  await lab.ok(['annotate', 'pvc', 'data', 'kontiki.io/backup=true']);
  await untilVolumesBackedUp(lab, 1, ['data']);
  await onFirstNode(lab, 'backup', 'create');
});

test('a rehearsal pulls images, but its pods cannot reach the outside, and it leaves nothing behind', async () => {
  const config = `${lab.dir}/spare.yaml`;
  writeFileSync(config, JSON.stringify({ dataDir: `${lab.dir}/spare`, nodeIp: outside, agent }));
  const before = targetFiles();

  const words = ['backup', 'restore', target, '--rehearse', '--recovery-key', key, '--config', config, '-o', 'json'];
  const { code, stdout, stderr } = await onGateway('./kontiki', ...words, '--timeout', '2m');

  assert.is(code, 0, stdout + stderr);
  const { workloads } = JSON.parse(stdout).report as RestoreReport;
  assert.equal(
    workloads.map(({ name, ready, dataSavedAt }) => [name, ready, dataSavedAt !== undefined]),
    [
      ['default/db', 1, true],
      ['default/isolated', 1, false],
      ['default/shipped', 1, false],
    ],
  );
  assert.equal(targetFiles(), before);
  assert.not(existsSync(`${lab.dir}/spare-rehearsal`));
});

test('a host with a new name gets everything back, although the command is killed, and then takes over the target', async () => {
  await lab.ok(['delete', 'pod', 'isolated']);
  await onFirstNode(lab, 'backup', 'create');
  await destroyNodes(lab, ['new']);

  const interrupted = startRestore(lab, [target, '--recovery-key', key, '--nodes', '2']);
  await joinOffer(lab).finally(interrupted.kill);
  assert.ok(JSON.parse(await onFirstNode(lab, 'status', '-o', 'json')).backups.isPaused);
  const { volumes } = await startRestore(lab, [target, '--recovery-key', key, '--nodes', '1']).report();

  assert.equal(
    volumes.map(({ state, node }) => [state, node]),
    [
      ['empty', 'new'],
      ['restored', 'new'],
      ['empty', 'new'],
    ],
  );
  assert.is(await lab.ok(['exec', 'db', '--', 'cat', '/data/mark']), 'precious\n');
  assert.ok(JSON.parse(await onFirstNode(lab, 'image', 'list', '-o', 'json'))[0].pinned);
  await lab.ok(['exec', 'shipped', '--', 'true']);

  await onFirstNode(lab, 'backup', 'create');
  const { stdout } = await execute('./kontiki', [
    'backup',
    'verify',
    target,
    '--recovery-key',
    key,
    '-o',
    'json',
    '--config',
    `${lab.dir}/spare.yaml`,
  ]);
  assert.is(JSON.parse(stdout).header.nodeName, 'new');
});

test('a file that the node still has is used only if the owner chooses it', async () => {
  const words = [target, '--recovery-key', key];
  const dataOf = ({ volumes }: RestoreReport) => volumes.find(({ claim }) => claim === 'default/data')!;
  await untilVolumesBackedUp(lab, 1, ['data']);
  await onFirstNode(lab, 'backup', 'create');
  await lab.ok(['exec', 'db', '--', 'sh', '-c', 'echo other >> /data/mark; sync']);
  await destroyNodes(lab, ['new'], 'keep');

  const { state, files = [] } = dataOf(await startRestore(lab, words).report(1));
  assert.equal([state, files.map(({ node }) => node)], ['failed', ['new']]);

  assert.is(dataOf(await startRestore(lab, [...words, '--use-file', 'default/data']).report()).state, 'kept');
  assert.is(await lab.ok(['exec', 'db', '--', 'cat', '/data/mark']), 'precious\nother\n');
});

test.run();
