/** The volumes of a full restore whose files nodes still have, against the real API and agents that only keep a list of files. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { noSecrets } from '../../../src/backup/encryption.ts';
import { DirectoryTarget } from '../../../src/backup/targets/directory.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import { nodes, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { seriesHistoryOf } from '../../../src/machinery/volumes/backup-series.ts';
import { localSize, localSource, localVolumeOf, onNode } from '../../../src/machinery/volumes/local.ts';
import { missingFile } from '../../../src/machinery/volumes/lost.ts';
import {
  initialReplicaRecord,
  type ReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../../src/machinery/volumes/replica-record.ts';
import { formerHandle, pendingChoices } from '../../../src/machinery/volumes/restoring.ts';
import type { RunningRestore } from '../../../src/restore-engine/full/context.ts';
import { type Choices, checkChoices } from '../../../src/restore-engine/full/existing-files.ts';
import type { PlannedVolume } from '../../../src/restore-engine/full/plan.ts';
import { VolumeRestore } from '../../../src/restore-engine/full/volumes.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { backUpImage } from '../../support/volume-backups.ts';
import { bareTestClient } from '../api/test-client.ts';

const dir = mkdtempSync(join(tmpdir(), 'ktk-existing-'));
const target = new DirectoryTarget({ dir, onRootDisk: true });
test.after(() => rmSync(dir, { recursive: true }));

/** A restored state with the volumes `data` and `wal` of one pod, which were on the node `a`. `files` are NODE/HANDLE. */
async function restoredCluster(files: string[], dataReplicas?: ReplicaRecord) {
  const client = await bareTestClient({ namespaces: [] });
  const disks = new Set(files);
  for (const name of ['a', 'b']) {
    await client.create(nodes, { metadata: { name } });
    const status = { conditions: [{ type: 'Ready', status: 'True' }] };
    await client.patch(nodes, name, 'merge', { status }, { subresource: 'status' });
  }

  const volumes: PlannedVolume[] = [];
  for (const name of ['data', 'wal']) {
    const replicas = name === 'data' ? dataReplicas : undefined;
    const record = replicas && { [replicaRecordAnnotation]: replicaRecordText(initialReplicaRecord('a', 2)) };
    const spec = { csi: localSource(`new-${name}`, 'a'), nodeAffinity: onNode('a') };
    await client.create(persistentVolumes, {
      metadata: { name, annotations: { [localSize]: '1', [missingFile]: 'true', [formerHandle]: name, ...record } },
      spec: { ...spec, accessModes: ['ReadWriteOnce'], capacity: { storage: '1Mi' } },
    });
    const backup = await backUpImage(target, 1_000, Buffer.alloc(1), { claim: name });
    const former = { handle: name, replicas };
    volumes.push({
      name,
      claim: `a/${name}`,
      formerNode: 'a',
      point: { group: 'db' },
      backup,
      former,
    } as unknown as PlannedVolume);
  }

  const volumeOf = (name: string) => client.get<PersistentVolume>(persistentVolumes, name);
  const handleOf = async (name: string) => localVolumeOf(await volumeOf(name))!.handle;
  async function request(method: string, path: string): Promise<unknown> {
    const [, , , , node, , , name = '', what] = path.split('/');
    if (what === 'trash') return [];
    if (what === 'formats') return { extents: true };
    if (!what) return [...disks].filter((file) => file.startsWith(`${node}/`)).map((file) => ({ file, handle: file.slice(2) }));
    if (method === 'GET') return disks.has(`${node}/${await handleOf(name)}`);

    disks.add(`${node}/${await handleOf(name)}`);
    await client.patch(persistentVolumes, name, 'merge', { metadata: { annotations: { [missingFile]: null } } });
    return [];
  }

  /** One run of the command. Returns the states of `data` and `wal`. */
  async function run(choices: Partial<Choices> = {}, allowsMixed = false): Promise<string[]> {
    const restore = new VolumeRestore({
      api: { client, clock: systemClock, request, stream: request },
      plan: { nodes: [{ name: 'a' }], volumes },
      ...{ target, secrets: noSecrets, successors: { a: 'a' }, progress: () => undefined },
      ...{ choices: { backup: [], file: [], ...choices }, allowsMixed },
    } as unknown as RunningRestore);
    await until(() => restore.pass([], true).then(() => restore.left === 0));
    return restore.results.map(({ state }) => state);
  }
  return { run, disks, volumes, volumeOf, handleOf, client, request };
}

test('volumes without files get their backups, also when the command is repeated', async () => {
  const { run } = await restoredCluster(['a/unrelated']);
  assert.equal(await run({ file: ['all'] }), ['restored', 'restored']);
  assert.equal(await run(), ['restored', 'restored']);
  assert.equal(await run({ file: ['a/data'] }), ['failed', 'restored']);
});

test("a file on any node makes its pod's volumes wait until the owner chooses the backup", async () => {
  for (const file of ['a/data', 'b/data']) {
    const { run, disks } = await restoredCluster([file]);
    assert.equal([await run(), [...disks]], [['failed', 'failed'], [file]]);
    assert.equal(await run({ backup: ['a/data'] }), ['restored', 'restored']);
    assert.equal(await run(), ['restored', 'restored']);
  }
});

test('the choice is pending for all volumes of the pod until it is made, whichever it is', async () => {
  for (const choices of [{ backup: ['all'] }, { file: ['all'] }]) {
    const { run, client } = await restoredCluster(['a/data', 'a/wal']);
    const pending = async () => [...pendingChoices((await client.list(persistentVolumes)).items).keys()];
    await run();
    assert.equal(await pending(), ['data', 'wal']);
    await run(choices);
    assert.equal(await pending(), []);
  }
});

test('the owner can choose the files, and a repeated command keeps to that', async () => {
  const { run, handleOf, volumeOf } = await restoredCluster(['a/data', 'a/wal']);
  assert.equal(await run({ file: ['all'] }), ['kept', 'kept']);
  assert.equal([await handleOf('data'), await handleOf('wal')], ['data', 'wal']);
  assert.is(seriesHistoryOf(await volumeOf('data')).length, 2, 'new backups displace no earlier ones');
  assert.equal(await run(), ['kept', 'kept']);
  assert.equal(await run({ backup: ['a/data'] }), ['failed', 'kept']);
});

test('a file and a backup in one pod need --allow-mixed', async () => {
  const { run, handleOf } = await restoredCluster(['a/data']);
  assert.equal([await run({ file: ['all'] }), await handleOf('data')], [['failed', 'failed'], 'new-data']);
  assert.equal(await run({ file: ['all'] }, true), ['kept', 'restored']);
});

test('a file that is missing, or on another node, is not replaced by the backup', async () => {
  const { run, disks } = await restoredCluster(['b/data']);
  assert.equal([await run({ file: ['a/data', 'a/wal'] }, true), [...disks]], [['failed', 'failed'], ['b/data']]);
});

test('data that was imported by hand counts only once the owner accepts it', async () => {
  const { run, request } = await restoredCluster([]);
  await request('POST', '/api/v1/nodes/a/proxy/volumes/data/backup');
  assert.equal(await run({ backup: ['all'] }, true), ['failed', 'restored']);
  assert.equal(await run({ file: ['a/data'] }), ['kept', 'restored']);
});

test('a file does not stand in for unusable backups unasked', async () => {
  const { run, volumes } = await restoredCluster(['a/data', 'a/wal']);
  for (const volume of volumes) Object.assign(volume, { backup: undefined, problem: 'no backup is usable' });
  assert.equal(await run(), ['failed', 'failed']);
  assert.equal(await run({ backup: ['all'] }), ['failed', 'failed']);
  assert.equal(await run({ file: ['all'] }), ['kept', 'kept']);
});

test('chosen replicas are compared before a pod uses them', async () => {
  const replicas = { ...initialReplicaRecord('a', 2), term: 7, writer: 'a', current: ['a', 'b'] };
  const { run, volumeOf } = await restoredCluster(['a/data', 'b/data', 'a/wal'], replicas);
  assert.equal(await run({ file: ['all'] }), ['kept', 'kept']);

  const { term, writer, unverified } = replicaRecordOf(await volumeOf('data'))!;
  assert.equal([term, writer, unverified], [7, undefined, ['a', 'b']]);
});

test('the handle of a volume that does not wait for its data is immutable', async () => {
  const { client } = await restoredCluster([]);
  const patch = { spec: { csi: { volumeHandle: 'other' } } };
  assert.ok(isReason(await client.patch(persistentVolumes, 'data', 'merge', patch).catch((error) => error), 'Invalid'));
});

test('a choice must name a PVC of the plan, once', async () => {
  const { volumes } = await restoredCluster([]);
  checkChoices({ backup: ['all'], file: ['a/data'] }, volumes);
  assert.throws(() => checkChoices({ backup: ['data'], file: [] }, volumes));
  assert.throws(() => checkChoices({ backup: ['all'], file: ['all'] }, volumes));
});

test('a Released volume can be chosen apart from the PVC that has its former name', async () => {
  const cases: [Choices, string[]][] = [
    [{ backup: ['a/data'], file: ['wal'] }, ['restored', 'kept']],
    [{ backup: ['wal'], file: ['a/data'] }, ['kept', 'restored']],
    [{ backup: ['a/data'], file: [] }, ['restored', 'restored']],
  ];
  for (const [choices, states] of cases) {
    const { run, volumes } = await restoredCluster(['a/data', 'a/wal']);
    Object.assign(volumes[1]!, { claim: 'a/data', isReleased: true, point: { group: 'wal' } });
    checkChoices(choices, volumes);
    assert.equal(await run(choices), states);
  }
});

test.run();
