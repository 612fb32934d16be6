/**
 * `npm run test:long -- disaster [--pvcs 30] [--s3] [--rehearse]`: three nodes are destroyed while PostgreSQL takes writes. One
 * command, which is killed once, and two joins must bring back every pod, and every row that was committed before the backup.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { bridgeAddress, LabNetwork } from '../../../src/local-cluster/network.ts';
import { isReady } from '../../../src/machinery/objects/conditions.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { claimNamesOf } from '../../../src/machinery/volumes/pod-claims.ts';
import { restoredFrom } from '../../../src/machinery/volumes/restoring.ts';
import { condaPrograms } from '../../support/conda.ts';
import { destroyNodes, joinOffer, onFirstNode, startRestore, untilVolumesBackedUp } from '../../support/disaster.ts';
import { execute, Lab } from '../../support/lab.ts';
import { installPrograms, writeTree } from '../../system/gitops/programs.ts';
import { postgresImage } from '../postgres/image.ts';
import { Writer } from '../postgres/writer.ts';
import { chart, claimsMin, workloads } from './workloads.ts';

const { values } = parseArgs({
  options: { pvcs: { type: 'string', default: '30' }, s3: { type: 'boolean' }, rehearse: { type: 'boolean' } },
});
const claimCount = Number(values.pvcs);
assert.ok(claimCount >= claimsMin, `--pvcs must be at least ${claimsMin}`);

const lab = new Lab();
const key = `${lab.dir}/key`;
const to = values.s3 ? 's3://backups/kontiki' : `${lab.dir}/nas`;
const s3 = { endpoint: `http://${bridgeAddress}:9000`, accessKeyId: 'an-administrator', secretAccessKey: 'a-long-password' };
const s3Env = { AWS_ENDPOINT_URL: s3.endpoint, AWS_ACCESS_KEY_ID: s3.accessKeyId, AWS_SECRET_ACCESS_KEY: s3.secretAccessKey };
const psql = ['postgres-0', '--', 'psql', '-h', '/tmp', '-U', 'postgres', '-qAtX'];
const writer = new Writer(['kubectl', 'exec', '-i', ...psql], { ...process.env, ...lab.asAdministrator });
const waitMs = 600_000;
let minio: ChildProcess | undefined;
let restore: ReturnType<typeof startRestore> | undefined;

const step = (what: string) => console.log(`== ${Math.round(process.uptime())} s: ${what}`);
const sql = (query: string) => lab.ok(['exec', ...psql, '-c', query]);
const gateway = () => `--net=${new LabNetwork(lab.state.id).bridgeFile}`;

async function run(command: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await execute(command, words, {
    env: { ...lab.asAdministrator, ...s3Env },
    timeoutMs: waitMs,
  });
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function startMinio(): Promise<void> {
  const program = `${await condaPrograms('minio-server')}/minio`;
  const env = { ...process.env, MINIO_ROOT_USER: s3.accessKeyId, MINIO_ROOT_PASSWORD: s3.secretAccessKey, MINIO_UPDATE: 'off' };
  // MinIO takes a directory for a bucket.
  mkdirSync(`${lab.dir}/minio/backups`, { recursive: true });
  minio = spawn('nsenter', [gateway(), program, 'server', '--address', `${bridgeAddress}:9000`, `${lab.dir}/minio`], {
    env,
    stdio: 'ignore',
  });
  await lab.eventually('the bucket', () =>
    run('nsenter', gateway(), './kontiki', 'backup', 'list', to, '--config', lab.state.peers[0]!.configFile),
  );
}

async function claimMetadata() {
  const { items } = await lab.request((client) => client.list(r.persistentVolumeClaims));
  return items.map(({ metadata: { name, uid, labels, annotations } }) => [name, uid, labels, annotations?.['kontiki.io/backup']]);
}

/** Returns the names of the pods. */
async function deploy(): Promise<string[]> {
  writeImageArchive(`${lab.dir}/files.tar`, busyboxImage('files:test'));
  await lab.kontiki('dev', 'image', 'import', `${lab.dir}/files.tar`);
  writeImageArchive(`${lab.dir}/postgres.tar`, postgresImage('postgres:test'));
  await run('./kontiki', 'image', 'import', `${lab.dir}/postgres.tar`, '--config', lab.state.peers[2]!.configFile);

  await lab.ok(['label', 'node', 'peer-3', 'disk=ssd']);
  await lab.ok(['taint', 'node', 'peer-2', 'reserved:PreferNoSchedule']);
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: workloads(claimCount) }) });
  writeTree(`${lab.dir}/chart`, chart);
  await run('helm', 'install', 'wiki', `${lab.dir}/chart`);

  const allReady = async () => {
    const ready = (await lab.request((client) => client.list(r.pods))).items.filter(isReady);
    return ready.flatMap(claimNamesOf).length === claimCount ? ready.map(({ metadata }) => metadata.name) : undefined;
  };
  return lab.eventually('all pods', allReady, waitMs);
}

/** Returns the rows that were committed before the backup. */
async function backUpUnderLoad(): Promise<number[]> {
  await onFirstNode(lab, 'backup', 'key', 'create', '--yes', key);
  const backup = values.s3 ? { to, s3 } : { to, onRootDisk: true };
  await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup } })]);

  // The pause leaves CPU time for the backups.
  await sql('create table log (number int primary key, pause text default pg_sleep(0.02)::text)');
  writer.start();
  await lab.eventually('rows', async () => writer.acknowledged.length > 200 || undefined);
  const committed = [...writer.acknowledged];
  const sinceMs = Date.now();

  await lab.ok(['annotate', 'pvc', '--all', 'kontiki.io/backup=true']);
  await untilVolumesBackedUp(lab, sinceMs);
  const imageNode = ['--config', lab.state.peers[2]!.configFile];
  // That node first finishes the upload of its images.
  await lab.eventually('a backup of the state', () => run('./kontiki', 'backup', 'create', ...imageNode));
  return committed;
}

async function restoreWithInterruption(): Promise<void> {
  restore = startRestore(lab, [to, '--recovery-key', key], s3Env);
  const offer = await joinOffer(lab);
  await Promise.all(['2', '3'].map((peer) => lab.startPeer(peer, offer)));

  const hasBegun = async () => {
    const { items } = await lab.request((client) => client.list(r.persistentVolumes));
    return items.find(({ metadata }) => metadata.annotations?.[restoredFrom]);
  };
  await lab.eventually('the first transfer', hasBegun, waitMs);
  await restore.kill();

  restore = startRestore(lab, [to, '--recovery-key', key], s3Env);
  const { volumes, seconds } = await restore.report();
  assert.equal(volumes.filter(({ state }) => state === 'restored').length, claimCount);
  step(`the restore took ${seconds} s`);
}

try {
  await installPrograms();
  await lab.up(3);
  if (values.s3) await startMinio();
  else mkdirSync(to);

  step('deploying');
  const pods = await deploy();
  for (const pod of pods)
    await lab.ok(['exec', pod, '--', 'sh', '-c', 'for dir in /data*; do echo $HOSTNAME$dir > $dir/mark; done']);
  step('backing up');
  const committed = await backUpUnderLoad();
  const claims = await claimMetadata();

  step('destroying all nodes');
  await destroyNodes(lab, ['new-1', 'peer-2', 'new-3']);
  await writer.end();
  if (values.rehearse) {
    const options = ['--rehearse', '--recovery-key', key, '--config', lab.state.peers[0]!.configFile];
    console.log(await run('nsenter', gateway(), './kontiki', 'backup', 'restore', to, ...options));
  }
  const restoredMs = Date.now();
  await restoreWithInterruption();

  for (const pod of pods)
    await lab.ok(['exec', pod, '--', 'sh', '-ec', 'for dir in /data*; do grep -x $HOSTNAME$dir $dir/mark; done']);
  const rows = new Set((await sql('select number from log')).trim().split('\n').map(Number));
  const last = Number(await sql('select max(number) from log'));
  const expected = [...committed, ...writer.acknowledged.filter((row) => row <= last)];
  assert.deepEqual(
    expected.filter((row) => !rows.has(row)),
    [],
  );
  assert.deepEqual(await claimMetadata(), claims);
  assert.equal(
    await lab.ok(['get', 'node', 'peer-2', '-o', 'jsonpath={.spec.taints[?(@.key=="reserved")].effect}']),
    'PreferNoSchedule',
  );

  step('upgrading the release, and backing up again');
  await run('helm', 'upgrade', 'wiki', `${lab.dir}/chart`, '--set', 'edition=second', '--wait');
  await lab.prints('second wiki-0/data\n', ['exec', 'wiki-0', '--', 'sh', '-c', 'echo $EDITION $(cat /data/mark)']);
  await untilVolumesBackedUp(lab, restoredMs);
  await lab.eventually('a backup of the state', () => onFirstNode(lab, 'backup', 'create'));
  step(`${pods.length} pods, ${claimCount} PVCs and ${rows.size} rows are back`);
} finally {
  await writer.end();
  await restore?.kill();
  minio?.kill('SIGKILL');
  await lab.down();
}
