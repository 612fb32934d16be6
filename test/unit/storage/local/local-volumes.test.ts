/** How an agent reconciles its local volumes with their PersistentVolumes. The disk is a recording fake. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { claimVolumes } from '../../../../src/agent/volumes/types/claim.ts';
import { HostError } from '../../../../src/host/errors.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { nodes, persistentVolumes } from '../../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../../src/machinery/values/status.ts';
import { fullInMs } from '../../../../src/machinery/volumes/filling-up.ts';
import { localFinalizer, localSize, localSource } from '../../../../src/machinery/volumes/local.ts';
import { isMissing } from '../../../../src/machinery/volumes/lost.ts';
import {
  initialReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordText,
} from '../../../../src/machinery/volumes/replica-record.ts';
import { copyOf } from '../../../../src/machinery/volumes/snapshots.ts';
import { DriverVolumes } from '../../../../src/storage/csi/driver-volumes.ts';
import { KubeletDir } from '../../../../src/storage/csi/kubelet-dir.ts';
import { VolumeRecords } from '../../../../src/storage/csi/volume-records.ts';
import { StorageError } from '../../../../src/storage/errors.ts';
import { LocalVolumes } from '../../../../src/storage/local/local-volumes.ts';
import { removeTemporary } from '../../../../src/storage/local/temporary-dirs.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { type TestClient, testClient } from '../../api/test-client.ts';
import { nodeNamed } from '../../controllers/cluster.ts';
import { volumeSpec } from '../../machinery/volumes/volume-spec.ts';
import { podOf } from '../../scheduler/decide.ts';

const hour = 3_600_000;

/** `clone` copies a volume. Resolves when the agent has stopped. */
async function withVolumes(
  clone: (original: string, handle: string) => Promise<number>,
  run: (client: TestClient, clock: ManualClock, removed: string[], volumes: LocalVolumes, dataDir: string) => Promise<void>,
): Promise<void> {
  const [clock, random] = [new ManualClock(), seededRandom(1)];
  const dataDir = mkdtempSync(join(tmpdir(), 'ktk-volumes-'));
  const client = await testClient();
  const removed: string[] = [];
  const left = () => 12 * hour - clock.monotonicMs();
  const volume = () => ({ handle: 'db', spare: left(), held: 0 });
  const disk = {
    clone,
    remove: async (handle: string) => removed.push(handle) > 0,
    moveToTrash: async (handle: string) => removed.push(`${handle} to the trash`) > 0,
    inspect: async () => ({ isBlank: false, isCompleteReplica: false }),
    freeSpaceForReplica: async () => {},
    trash: { run: async () => {}, erase: async () => false, bytes: () => 0, has: async (handle: string) => handle === 'trashed' },
    restore: async (handle: string) => removed.push(`${handle} from the trash`),
    has: async (handle: string) => handle !== 'trashed' || removed.includes('trashed from the trash'),
    used: async () => new Map(),
    copies: { adopt: async () => {}, isResting: async () => false, hasCopy: async () => false, dropUnfinished: async () => {} },
    snapshots: { tidy: async () => {} },
    devices: { release: async () => {} },
    // The disk and the volume db fill up within 12 hours.
    space: { release: async () => {}, share: async () => {}, free: async () => left(), list: () => [volume()] },
  };
  const add = (name: string, annotations: Record<string, string>, phase: string, kind: string) =>
    client.put(persistentVolumes, {
      metadata: { name, annotations, finalizers: [localFinalizer] },
      spec: {
        ...volumeSpec,
        csi: localSource(name, 'one'),
        persistentVolumeReclaimPolicy: 'Delete',
        claimRef: { kind, name, namespace: 'default' },
      },
      status: { phase },
    });
  await add('db', { [localSize]: '1048576' }, 'Released', 'PersistentVolumeClaim');
  await add('snapshot', { [copyOf]: 'db' }, 'Pending', 'VolumeSnapshot');
  const removeTemporary = async (path: string) => void removed.push(path);
  const stop = new AbortController();
  const parts = { client, clock, random, logger: silentLogger, events: { record: () => undefined } };
  const volumes = new LocalVolumes({
    disk: disk as never,
    dataDir,
    read: async () => [] as never,
    recipient: async () => undefined,
    removeTemporary,
    nodeName: 'one',
    ...parts,
  });
  const ended = volumes.start(stop.signal);
  await run(client, clock, removed, volumes, dataDir);
  stop.abort(new Error('end of test'));
  await ended;
  rmSync(dataDir, { recursive: true });
}

test('a volume deleted during a copy keeps its files until the copy completes', () => {
  const copied = Promise.withResolvers<number>();
  const copying: string[] = [];
  const clone = (original: string, handle: string) => {
    copying.push(`${original} to ${handle}`);
    return copied.promise;
  };
  return withVolumes(clone, async (client, clock, removed) => {
    await clock.until(() => copying.length > 0, 'the copy is begun');
    await client.delete(persistentVolumes, 'db');
    await clock.advance(30_000);
    assert.equal([copying, removed], [['db to snapshot'], []]);
    copied.resolve(1_048_576);
    await clock.until(() => client.find(persistentVolumes, 'db') === undefined, 'it goes');
    assert.equal([copying, removed], [['db to snapshot'], ['db to the trash']]);
  });
});

test("a node and its volumes report when they will be full, as a timestamp, even while the agent's cache is stale", () =>
  withVolumes(
    async () => 1,
    async (client, clock) => {
      await client.create(nodes, nodeNamed('one'));
      await clock.advance(1);
      client.hold(persistentVolumes);
      await client.patch(persistentVolumes, 'db', 'merge', { metadata: { labels: { changed: 'meanwhile' } } });
      await clock.advance(3 * hour);
      const inHours = [client.find(nodes, 'one')!, client.find(persistentVolumes, 'db')!].map((one) =>
        Math.round((fullInMs(one, clock.wallMs()) ?? 0) / hour),
      );
      assert.equal(inHours, [9, 9]);
    },
  ));

test('volumes on disk without a PersistentVolume are reported, with their former PVC', () =>
  withVolumes(
    async () => 1,
    async (client, clock, _removed, volumes, dataDir) => {
      const { signal } = new AbortController();
      const dir = join(dataDir, 'volumes');
      mkdirSync(dir);
      for (const name of ['db', 'snapshot', 'stranger']) writeFileSync(join(dir, `${name}.ext4`), 'x');
      const reported = async () => (await volumes.left(signal)).map(({ handle, claim }) => [handle, claim]);
      await clock.until(
        () => client.find(persistentVolumes, 'snapshot')?.metadata.annotations?.[localSize] !== undefined,
        'made',
      );
      assert.equal(await reported(), [['stranger', undefined]]);
      await client.patch(persistentVolumes, 'db', 'merge', { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
      await client.delete(persistentVolumes, 'db');
      await clock.until(() => client.find(persistentVolumes, 'db') === undefined, 'it goes');
      assert.equal(await reported(), [
        ['db', 'default/db'],
        ['stranger', undefined],
      ]);
    },
  ));

test("a file of a replicated volume is reported and can be purged only where it is neither a replica nor on a replica's node", () =>
  withVolumes(
    async () => 1,
    async (client, clock, removed, volumes, dataDir) => {
      const { signal } = new AbortController();
      const cases = [
        ['stray', 'volumes', ['two']],
        ['listed', 'volumes', ['two', 'one']],
        ['dropped', 'volume-copies', ['two']],
      ] as const;
      for (const [name, dir, current] of cases) {
        mkdirSync(join(dataDir, dir), { recursive: true });
        writeFileSync(join(dataDir, dir, `${name}.ext4`), 'x');
        const copies = replicaRecordText({ ...initialReplicaRecord('two', 2), current });
        const metadata = { name, annotations: { [localSize]: '1', [replicaRecordAnnotation]: copies } };
        await client.put(persistentVolumes, { metadata, spec: { ...volumeSpec, csi: localSource(name, 'two') } });
      }
      await clock.advance(1_000);
      assert.equal(
        (await volumes.left(signal)).map(({ handle }) => handle),
        ['stray'],
      );
      const outcomes = cases.map(([name]) =>
        volumes.purge(name, signal).then(
          () => 'purged',
          (error) => isReason(error, 'Conflict'),
        ),
      );
      // A file that is renamed meanwhile can be missing from a listing. Its volume is still in use.
      rmSync(join(dataDir, 'volumes', 'listed.ext4'));
      assert.equal([await Promise.all(outcomes), removed], [['purged', true, true], ['stray']]);
    },
  ));

test('files below /tmp go with their volume, unless another volume has them or they are to stay', () =>
  withVolumes(
    async () => 1,
    async (client, clock, removed) => {
      const add = (name: string, path: string, policy = 'Delete', phase = 'Released') =>
        client.put(persistentVolumes, {
          metadata: { name, finalizers: ['kubernetes.io/pv-protection'] },
          spec: { ...volumeSpec, hostPath: { path }, persistentVolumeReclaimPolicy: policy },
          status: { phase },
        });
      await add('used', '/tmp/shared/part', 'Delete', 'Bound');
      const paths = ['/tmp', '/tmp/data/', '/tmp/shared', '/tmp/../srv', '/srv/tmp/a'];
      for (const [index, path] of paths.entries()) await add(`v${index}`, path);
      await add('kept', '/tmp/kept', 'Retain');
      await clock.advance(1_000);
      for (const name of [...paths.keys()].map((index) => `v${index}`).concat('kept')) {
        await client.delete(persistentVolumes, name);
        await client.patch(persistentVolumes, name, 'merge', { metadata: { finalizers: [] } });
      }
      // It vanishes without a deletion, as after a cluster snapshot restore.
      await add('vanished', '/tmp/vanished');
      await client.patch(persistentVolumes, 'vanished', 'merge', { metadata: { finalizers: [] } });
      await client.delete(persistentVolumes, 'vanished');
      await clock.advance(1_000);
      assert.equal(
        removed.filter((path) => path.startsWith('/')),
        ['/tmp/data/'],
      );
    },
  ));

test('the second replica goes to the trash when its volume was deleted, but not when it only vanishes', () =>
  withVolumes(
    async () => 1,
    async (client, clock, removed) => {
      const copies = replicaRecordText({ ...initialReplicaRecord('two', 2), current: ['two', 'one'] });
      for (const name of ['vanished', 'deleted']) {
        const finalizers = name === 'deleted' ? [localFinalizer] : [];
        await client.put(persistentVolumes, {
          metadata: { name, annotations: { [localSize]: '1', [replicaRecordAnnotation]: copies }, finalizers },
          spec: { ...volumeSpec, csi: localSource(name, 'two'), persistentVolumeReclaimPolicy: 'Delete' },
          status: { phase: 'Released' },
        });
        await clock.advance(1_000);
        await client.delete(persistentVolumes, name);
      }
      await clock.advance(10_000);
      assert.equal(removed, [], 'the node that answers for it goes first');
      await client.patch(persistentVolumes, 'deleted', 'merge', { metadata: { finalizers: [] } });
      await clock.until(() => removed.length > 0, 'it is trashed');
      assert.equal(removed, ['deleted to the trash']);
    },
  ));

test('a volume that a restored snapshot of the cluster brings back leaves the trash', () =>
  withVolumes(
    async () => 1,
    async (client, clock, removed) => {
      await client.put(persistentVolumes, {
        metadata: { name: 'trashed', annotations: { [localSize]: '1' } },
        spec: { ...volumeSpec, csi: localSource('trashed', 'one') },
        status: { phase: 'Bound' },
      });
      await clock.until(() => removed.length > 0, 'it is taken out');
      await clock.advance(1_000);
      assert.equal([removed, isMissing(client.find(persistentVolumes, 'trashed')!)], [['trashed from the trash'], false]);
    },
  ));

test("a symlink below /tmp does not get its target's files deleted", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-temporary-'));
  const removed: string[] = [];
  const executor = { check: async (_command: string, args: readonly string[]) => removed.push(args.at(-1)!) as never };
  try {
    symlinkSync('/usr', join(dir, 'link'));
    for (const name of ['link', 'link/share', 'none', '.'])
      await removeTemporary(executor, join(dir, name), { reason: { type: 'command', command: 'test' }, logger: silentLogger });
    assert.equal(removed, [dir]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a snapshot that could not be taken is tried again after a minute', () => {
  let tries = 0;
  const clone = async () => {
    tries += 1;
    if (tries < 3) throw new StorageError('Volume', 'the disk is full');
    return 1_048_576;
  };
  return withVolumes(clone, async (client, clock) => {
    const snapshot = () => client.find(persistentVolumes, 'snapshot');
    await clock.until(() => snapshot()?.status?.phase === 'Failed', 'it says why');
    await clock.advance(50_000);
    assert.equal([tries, snapshot()?.status?.message], [1, 'the disk is full']);
    await clock.advance(80_000);
    assert.equal([tries, snapshot()?.metadata.annotations?.[localSize]], [3, '1048576']);
  });
});

test('a volume whose files were not all given to the group of the pod is not left so', async () => {
  const dir = join(mkdtempSync(join(tmpdir(), 'kontiki-volume-')), 'data');
  const done: string[] = [];
  let isLost = true;
  const claim = { metadata: { name: 'db', uid: '1' }, spec: { volumeName: 'db' }, status: { phase: 'Bound' } };
  const volume = { metadata: { name: 'db' }, spec: { csi: localSource('db', 'one'), claimRef: { uid: '1' } } };
  const type = claimVolumes({
    paths: { dir: dirname(dir), volumes: dirname(dir) },
    nodeName: 'one',
    node: () => ({ metadata: { name: 'one' } }),
    disk: { mount: async () => void done.push('mounted') } as never,
    executor: {
      check: async (_: string, args: string[]) => {
        if (isLost) throw new HostError('ExecutorLost', 'the executor process ended');
        done.push(...args.slice(2, 4));
      },
    } as never,
    driverVolumes: {} as never,
    claim: async () => claim as never,
    persistentVolume: async () => volume as never,
  });
  const setUpOptions = {
    ...{ volume: { name: 'data', persistentVolumeClaim: { claimName: 'db' } }, dir },
    pod: podOf('db', { securityContext: { fsGroup: 2000 } }),
  };
  const { signal } = new AbortController();
  const setUp = (isMounted: boolean) => type.setUp({ ...setUpOptions, isMounted }, signal);
  assert.is(await setUp(false).catch(errorMessage), 'the executor process ended');
  isLost = false;
  await setUp(true);
  assert.equal(done, ['mounted', `volume=${dir}`, 'group=2000']);
  await setUp(true);
  assert.is(done.length, 3, 'once is enough');
  rmSync(dirname(dir), { recursive: true });
});

test("an agent starts although a power failure has emptied its record of a driver's volume", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-volume-'));
  const dir = new KubeletDir({ dataDir, executor: {} as never });
  const records = new VolumeRecords(dir);
  const kept = { podUid: '1', name: 'kept', driver: 'd', handle: 'k', begun: true };
  const lost = { podUid: '2', name: 'lost', driver: 'd', handle: 'l', begun: false };
  for (const record of [kept, lost]) await records.write(record);
  truncateSync(join(records.dirOf(lost), 'volume.json'));
  const volumes = new DriverVolumes({ dir } as never);
  await volumes.start();
  assert.equal(await volumes.inUse(), [kept]);
  rmSync(dataDir, { recursive: true });
});

test.run();
