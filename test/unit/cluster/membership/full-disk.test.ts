/** Files that are written from listeners: a full disk must neither crash the daemon nor leave them stale. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { decommission } from '../../../../src/cluster/membership/leave/decommission.ts';
import { OwnMembership } from '../../../../src/cluster/membership/node.ts';
import { backupTargetWriter } from '../../../../src/cluster/settings/backup-target-file.ts';
import type { StateReplica } from '../../../../src/cluster/state/state-replica.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import { parseConfig } from '../../../../src/config/linux/load.ts';
import type { Files } from '../../../../src/host/host.ts';
import { linuxFiles } from '../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { Member } from '../../../../src/peer/peer-protocol.ts';
import { memberRecords } from '../../../../src/records/cluster-records.ts';
import { hostWith } from '../../../support/host.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';

const test = suite('full disk');
let root = '';

test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'ktk-full-'));
});
test.after.each(() => rmSync(root, { recursive: true }));

function node() {
  const config = parseConfig(JSON.stringify({ nodeName: 'one', dataDir: join(root, 'data') }), 'test');
  mkdirSync(config.dataDir);
  const clock = new ManualClock();
  const disk = { isFull: false };
  const write: Files['write'] = (path, content) => {
    if (disk.isFull) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    linuxFiles.write(path, content);
  };
  const failed: unknown[] = [];
  const warn = ({ code, file }: Record<string, unknown>) => void (code === 'FileWriteFailed' && failed.push(file));
  const context = {
    config,
    paths: pathsOf(config.dataDir),
    identity: { id: 'one', privateKey: '', incarnation: 1, nodeName: 'one', member: true, founder: true },
    host: { ...hostWith(clock), files: { ...linuxFiles, write } },
    clock,
    logger: { ...silentLogger, warn },
  };
  return { ...context, context, disk, failed };
}

async function controlPlane() {
  const it = node();
  const { store, local } = await storeOfOne();
  const connected: string[] = [];
  const peer = { setMembers: (members: Member[]) => connected.push(members.map(({ id }) => id).join()) };
  const state = { local, cluster: store, peer, onPeerRequest: () => {} } as unknown as StateReplica;
  const unused = () => assert.unreachable() as never;
  const membership = new OwnMembership({ ...it.context, state, readToken: unused, onRemoved: unused, onDismissed: unused });
  const add = (id: string) => {
    const record = { id, nodeName: id, addresses: [], apiAddress: '10.0.0.1', apiPort: 6443 };
    return store.write({ conditions: [], operations: [memberRecords.at(id).put(record)] });
  };
  await add('one');
  membership.watchMembers();
  const saved = () =>
    [read(it.paths.members), read(it.config.noteFile).members].map((members: Member[]) => members.map(({ id }) => id).join());
  return { ...it, membership, add, connected, saved };
}

const read = (file: string) => JSON.parse(readFileSync(file, 'utf8'));

test('a new member is connected at once, and saved when there is free space again', async () => {
  const { paths, config, clock, disk, failed, add, connected, saved } = await controlPlane();
  disk.isFull = true;
  await add('two');
  await clock.advance(60_000);
  await add('zeta');
  assert.equal(connected, ['one', 'one,two', 'one,two,zeta']);
  assert.equal(failed, [paths.members, config.noteFile]);
  assert.equal(saved(), ['one', 'one']);
  disk.isFull = false;
  await clock.advance(60_000);
  assert.equal(saved(), ['one,two,zeta', 'one,two,zeta']);
  assert.is(clock.timers, 0);
});

test('a retry does not outlive the daemon', async () => {
  const { clock, disk, membership, add, saved } = await controlPlane();
  disk.isFull = true;
  await add('two');
  await membership.close();
  disk.isFull = false;
  await clock.advance(60_000);
  assert.equal(saved(), ['one', 'one']);
});

test('the backup target is saved when there is free space again', async () => {
  const { context, config, clock, disk } = node();
  disk.isFull = true;
  backupTargetWriter({ ...context, signal: new AbortController().signal })({ backup: undefined, backupOfFiles: 'mark' });
  disk.isFull = false;
  await clock.advance(60_000);
  assert.equal(read(config.backupTargetFile), { backupOfFiles: 'mark' });
});

test('a removed node stops and kills its containers, although it cannot save its identity', async () => {
  const { context, paths, disk, failed } = node();
  disk.isFull = true;
  const steps: string[] = [];
  const step = (name: string) => async () => void steps.push(name);
  await decommission({ ...context, stop: step('stop'), endContainers: step('containers') });
  assert.equal([steps, failed], [['stop', 'containers'], [paths.identity]]);
});

test.run();
