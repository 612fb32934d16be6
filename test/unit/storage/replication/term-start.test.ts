/** The start of a term on node a, with a real directory, and a record and a replica process in memory. */

import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  type ReplicaRecord,
} from '../../../../src/machinery/volumes/replica-record.ts';
import { importedReplica } from '../../../../src/machinery/volumes/restored-pair.ts';
import { isStorageError } from '../../../../src/storage/errors.ts';
import { Replicas } from '../../../../src/storage/replication/agent/replicas.ts';
import { startTerm } from '../../../../src/storage/replication/agent/term-start.ts';
import { linuxReplicaFiles } from '../../../../src/storage/replication/linux/replica-files.ts';
import type { ReplicaState } from '../../../../src/storage/replication/protocol/history.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { replicatedVolume } from '../../machinery/volumes/replicated-volume.ts';

const test = suite<{ dir: string }>('the start of a term');
test.before.each((context) => {
  context.dir = mkdtempSync(join(tmpdir(), 'ktk-term-'));
  for (const name of ['places', 'replicas']) mkdirSync(join(context.dir, name));
});
test.after.each(({ dir }) => rmSync(dir, { recursive: true }));

const at = '2026-12-27T00:00:00.000Z';
const file = 'pv-data.ext4';

/** Resolves with the state of the replica that is served; undefined when the node refuses. Node b answers, and has no replica. */
async function start(dir: string, copies: ReplicaRecord, state?: ReplicaState): Promise<ReplicaState | undefined> {
  const [mountsDir, directory] = [join(dir, 'places'), join(dir, 'replicas')];
  let served: ReplicaState | undefined;
  const calls: Record<string, (argument: ReplicaState) => unknown> = {
    keep: () => false,
    rest: () => true,
    served: () => [],
    unsaved: () => [],
    abandon() {},
    look: () => state,
    forget: () => (state = undefined),
    adopt: ({ term, line }) => (state = { term, line, common: 1 }),
    serve: () => (served = state),
  };
  const process = {
    mountsDir,
    dir: directory,
    hasReplicas: true,
    call: async (name: string, argument: never) => calls[name]!(argument),
  };
  const records = {
    read: async () => copies,
    replace: async (_name: string, _before: ReplicaRecord, after: ReplicaRecord) => (copies = after),
    survey: async () => new Map([['b', undefined]]),
  };
  const shared = { nodeName: 'a', process: process as never, records: records as never, warn() {}, clock: new ManualClock() };
  const replicas = new Replicas({ files: linuxReplicaFiles, ...shared, logger: silentLogger });
  const takeFile = async () => {
    renameSync(join(mountsDir, file), join(directory, file));
    return true;
  };
  await startTerm({ ...shared, replicas, takeFile, onBehind() {} }, replicatedVolume('data', copies)).catch((error) => {
    if (!isStorageError(error, 'Volume')) throw error;
  });
  return served;
}

const older: ReplicaState = { term: 3, line: 1, common: 9 };
const imported = importedReplica({ wanted: 2, step: 9, term: 4, current: ['b'], behind: { a: { since: at } }, line: 1 }, 'a', at);

test('a volume that had not begun to replicate starts from its file after a restore', async ({ dir }) => {
  writeFileSync(join(dir, 'places', file), 'data');
  const placed = changedReplicaRecord(initialReplicaRecord('a', 2), { type: 'place', node: 'b', at })!;
  assert.ok(await start(dir, changedReplicaRecord(placed, { type: 'restore' })!));
  assert.ok(existsSync(join(dir, 'replicas', file)));
});

test('an older replica is not served while the imported file is on its way', async ({ dir }) => {
  writeFileSync(join(dir, 'replicas', file), 'older');
  assert.is(await start(dir, imported, older), undefined);
});

test('an imported file replaces an older replica, also after a restore', async ({ dir }) => {
  for (const copies of [imported, changedReplicaRecord(imported, { type: 'restore' })!]) {
    writeFileSync(join(dir, 'replicas', file), 'older');
    writeFileSync(join(dir, 'places', file), 'imported');
    assert.equal(await start(dir, copies, older), { term: 4, line: 2, common: 1 });
  }
});

test('a file in the mount point is kept as an orphan when the only replica in sync is served', async ({ dir }) => {
  writeFileSync(join(dir, 'replicas', file), 'in sync');
  writeFileSync(join(dir, 'places', file), 'from a disk image');
  const record: ReplicaRecord = { wanted: 2, step: 9, term: 3, current: ['a'], behind: { b: { since: at } }, line: 1 };
  assert.equal(await start(dir, record, older), older);
  const kept = readdirSync(join(dir, 'places')).map((name) => [name === file, readFileSync(join(dir, 'places', name), 'utf8')]);
  assert.equal(kept, [[false, 'from a disk image']]);
  assert.is(readFileSync(join(dir, 'replicas', file), 'utf8'), 'in sync');
});

test('a file in the mount point is kept as an orphan when another node writes, unless it is the served volume', async ({
  dir,
}) => {
  const [mountsDir, directory] = [join(dir, 'places'), join(dir, 'replicas')];
  const record: ReplicaRecord = { wanted: 2, step: 5, term: 2, current: ['b'], behind: { a: { since: at } }, line: 1 };
  const filesAfter = async (writer: string | undefined, served: object[]) => {
    const call = async (name: string) => ({ served, unsaved: [], rest: true })[name];
    const process = { mountsDir, dir: directory, hasReplicas: true, call };
    const options = {
      nodeName: 'a',
      process,
      files: linuxReplicaFiles,
      warn() {},
      clock: new ManualClock(),
      logger: silentLogger,
    };
    await new Replicas(options as never).protect(replicatedVolume('data', { ...record, writer }));
    const described = (name: string) => `${name.includes('orphan') ? 'orphan' : name}: ${readFileSync(join(mountsDir, name))}`;
    return readdirSync(mountsDir).map(described).sort();
  };
  writeFileSync(join(mountsDir, file), 'old');
  assert.equal(await filesAfter(undefined, []), [`${file}: old`]);
  assert.equal(await filesAfter('b', [{ file }]), [`${file}: old`]);
  writeFileSync(join(directory, file), 'without state');
  assert.equal(await filesAfter('b', []), ['orphan: old', 'orphan: without state']);
});

test.run();
