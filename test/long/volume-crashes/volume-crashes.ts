/**
 * Kills agents during every volume operation: each is eventually completed or rolled back, no data is lost, and nothing leaks.
 * `VOLUME_SEED=S npm run test:long -- volume-crashes` runs it for longer.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../src/lib/random.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { provisionedBy } from '../../../src/machinery/volumes/binding.ts';
import {
  awaitsBackup,
  localFinalizer,
  localProvisioner,
  localSize,
  localSource,
  localVolumeOf,
  onNode,
} from '../../../src/machinery/volumes/local.ts';
import { moveTarget } from '../../../src/machinery/volumes/moving.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../../system/agent/support/agent-lab.ts';
import { type NodeName, VolumeCluster } from './volume-cluster.ts';

const test = suite('volume crashes');
const rounds = Number(process.env.VOLUME_ROUNDS ?? 1);
const seed = Number(process.env.VOLUME_SEED ?? 1);
const isLong = rounds > 1;
const killsPerRound = isLong ? 12 : 4;
const mebibyte = 1 << 20;

const writers = new Set<ChildProcess>();

/** Appends numbers to a file until stopped; resolves with the last one. */
function writer(log: string): () => Promise<number> {
  const script = 'trap "exit" TERM; i=0; while i=$((i+1)); do echo $i >> "$0"; done';
  const child = spawn('sh', ['-c', script, log], { stdio: 'ignore' });
  writers.add(child);
  return async () => {
    writers.delete(child);
    child.kill('SIGTERM');
    await once(child, 'exit');
    return countOf(readFileSync(log, 'utf8'));
  };
}

/** Counts the numbers in a log, which must have no gaps. */
function countOf(log: string): number {
  const lines = log.split('\n').slice(0, -1);
  assert.ok(lines.every((line, index) => line === String(index + 1)));
  return lines.length;
}

/** Killed agents do not respond, so requests are retried. */
const again = <T>(what: string, work: () => Promise<T>): Promise<NonNullable<T>> =>
  until(what, () =>
    work().catch((error) => (/^5|hang up|ECONN|ENOENT|aborted/.test(error.message) ? undefined : Promise.reject(error))),
  );

async function round(cluster: VolumeCluster, number: number): Promise<void> {
  const { client } = cluster;
  const named = (what: string) => `${what}-${number}`;
  const [used, mover, grower] = ['used', 'mover', 'grower'].map(named) as [string, string, string];
  for (const name of [used, mover, grower]) await cluster.claim(name, '72Mi', 'one');
  writeFileSync(join(await cluster.mount(mover), 'file'), 'moved');
  cluster.unmount(mover);
  const log = join(await cluster.mount(used), 'log');
  const end = writer(log);
  await until('it writes', () => readFileSync(log).length > 100);
  const stop = cluster.strike(seededRandom(seed + number), cluster.kills + killsPerRound);

  const volume = (await cluster.volumeOf(used))!.metadata.name;
  const copied = cluster.claim(named('copy'), '72Mi', 'one', { dataSource: { kind: 'PersistentVolumeClaim', name: used } });
  const move = async (...destinations: NodeName[]) => {
    const { name } = (await cluster.volumeOf(mover))!.metadata;
    for (const to of destinations) {
      await client.patch(r.persistentVolumes, name, 'merge', { metadata: { annotations: { [moveTarget]: to } } });
      await until(`moved to ${to}`, async () => localVolumeOf((await cluster.volumeOf(mover))!)?.node === to);
    }
  };
  const moved = isLong ? move('two', 'one', 'two') : move('two');
  const resources = { requests: { storage: '96Mi' } };
  await client.patch(r.persistentVolumeClaims, grower, 'merge', { spec: { resources } }, { namespace: 'default' });
  const grown = until('grown', async () => (await cluster.claimed(grower)).status?.capacity?.storage === '96Mi');
  const ended = Promise.all([copied, moved, grown]);
  // A failure is reported below.
  ended.catch(() => undefined);
  const backup = await again('saved', () => cluster.request('one', 'GET', `/volumes/${volume}/backup?extents=true`));
  const restored = named('restored');
  await client.create<PersistentVolume>(r.persistentVolumes, {
    metadata: {
      ...{ name: restored, finalizers: [localFinalizer] },
      annotations: { [awaitsBackup]: 'true', [provisionedBy]: localProvisioner },
    },
    spec: {
      ...{ accessModes: ['ReadWriteOnce'], capacity: { storage: '72Mi' }, storageClassName: 'local', volumeMode: 'Filesystem' },
      ...{ csi: localSource(restored, 'two'), nodeAffinity: onNode('two'), persistentVolumeReclaimPolicy: 'Delete' },
      claimRef: { namespace: 'default', name: restored },
    },
  });
  const isFilled = async () => (await client.get(r.persistentVolumes, restored)).metadata.annotations?.[localSize];
  await again('restored', async () => {
    if (!(await isFilled())) await cluster.request('two', 'POST', `/volumes/${restored}/backup`, Readable.from([backup]));
    return isFilled();
  });
  await cluster.claim(restored, '72Mi', 'two', { volumeName: restored });
  await ended;
  if (number % 2 === 1) await cluster.changeLeader();
  stop();

  const before = countOf(readFileSync(log, 'utf8'));
  await until('writes go on', () => countOf(readFileSync(log, 'utf8')) > before);
  const count = await end();
  cluster.unmount(used);
  for (const name of [named('copy'), restored]) {
    const lines = countOf(readFileSync(join(await cluster.mount(name), 'log'), 'utf8'));
    assert.ok(lines > 0 && lines <= count, `${name} is of one moment`);
    cluster.unmount(name);
  }
  assert.is(readFileSync(join(await cluster.mount(mover), 'file'), 'utf8'), 'moved');
  cluster.unmount(mover);
  const { blocks, bsize } = statfsSync(await cluster.mount(grower));
  assert.ok(blocks * bsize > 72 * mebibyte);
  cluster.unmount(grower);

  const all = [used, mover, grower, restored, named('copy')];
  for (const name of all) await client.delete(r.persistentVolumeClaims, name, { namespace: 'default' });
  await until('the disks are empty', () => [...cluster.filesOn('one'), ...cluster.filesOn('two')].length === 0);
}

test('whatever is killed, volumes are copied, moved, grown, saved and restored', async () => {
  const cluster = await VolumeCluster.open();
  try {
    for (let number = 0; number < rounds; number++) await round(cluster, number);
    assert.ok(cluster.kills > 0, 'agents were killed');
    const loops = execFileSync('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE'], { encoding: 'utf8' });
    assert.not(loops.includes(cluster.root), 'no loop device is left');
  } catch (error) {
    const files = [cluster.filesOn('one'), cluster.filesOn('two')];
    const { items } = await cluster.client.list(r.persistentVolumes);
    const volumes = items.map(({ metadata, status }) => ({ ...metadata, managedFields: undefined, status }));
    throw new Error(`${(error as Error).message}\n${JSON.stringify({ files, volumes, events: cluster.events }, null, 1)}`);
  } finally {
    for (const child of writers) child.kill('SIGKILL');
    await cluster.close();
  }
});

test.run();
