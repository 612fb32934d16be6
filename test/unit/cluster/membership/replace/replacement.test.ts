/** How a peer with a corrupt log gets a replacement identity, and what it does when no member can grant one. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { JoinService } from '../../../../../src/cluster/membership/join/join-service.ts';
import { MemberResponder } from '../../../../../src/cluster/membership/member-requests.ts';
import { logDamage, noteDamage } from '../../../../../src/cluster/membership/replace/log-damage.ts';
import { finishReplacement, openState, requestReplacement } from '../../../../../src/cluster/membership/replace/replacement.ts';
import type { ConsensusStore } from '../../../../../src/cluster/state/consensus-store.ts';
import { pathsOf } from '../../../../../src/config/config.ts';
import { type Identity, openIdentity, readIdentity, saveIdentity } from '../../../../../src/data-dir/identity.ts';
import { linuxFiles, linuxHost } from '../../../../../src/host/linux/index.ts';
import { createLogger } from '../../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { encodeRecord, type MemberRecord, memberKey, nodeNameKey } from '../../../../../src/records/cluster-records.ts';
import { encodeTransaction, Store } from '../../../../../src/store/index.ts';
import { test } from '../../../../support/uvu.ts';
import { storeOfOne } from '../../state/single-node-store.ts';

const logger = createLogger('test', 'error');
const dirs: string[] = [];
test.after(() => {
  for (const dir of dirs) rmSync(dir, { recursive: true });
});

const record = (id: string, nodeName: string, more: Partial<MemberRecord> = {}): MemberRecord => {
  return { id, nodeName, addresses: [`/ip4/10.0.0.1/tcp/${id.length}`], apiAddress: '10.0.0.1', apiPort: 6443, ...more };
};

/** A node 'one' with the identity 'old' and a log and state on disk, beside the member 'other'. */
async function node(more: Partial<Identity> = {}) {
  const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-replaced-'));
  dirs.push(dataDir);
  const paths = pathsOf(dataDir);
  const identity: Identity = {
    id: 'old',
    privateKey: 'k',
    incarnation: 4,
    nodeName: 'one',
    member: true,
    founder: true,
    ...more,
  };
  saveIdentity(linuxFiles, paths, identity);
  for (const dir of [paths.raft, paths.store]) {
    mkdirSync(dir);
    writeFileSync(join(dir, 'content'), dir);
  }
  const { store, put } = await storeOfOne();
  await put(memberKey('old'), encodeRecord(record('old', 'one', { wanted: 'voter' })));
  await put(memberKey('other'), encodeRecord(record('other', 'two')));
  await put(nodeNameKey('one'), Buffer.from('"old"'));
  const requests = new MemberResponder({
    id: 'other',
    clusterKeys: () => [],
    store,
    clock: systemClock,
    joinService: undefined as unknown as JoinService,
    status: () => undefined as never,
    loggedBy: async () => undefined,
    ca: async () => assert.unreachable() as never,
  });
  const replace = (timeoutMs?: number, responded = (bytes: Uint8Array) => requests.respond('old', bytes)) =>
    requestReplacement({
      paths,
      identity,
      self: record('old', 'one', { incarnation: 4 }),
      members: [record('old', 'one'), record('other', 'two')],
      reason: 'rot',
      strangers: async () => [],
      sendRequest: async (_address, request) => ({ from: 'other', response: await responded(request) }),
      host: linuxHost(),
      logger,
      ...(timeoutMs !== undefined && { timeoutMs }),
    });
  return { dataDir, paths, identity, store, replace };
}

const recordIn = (store: ConsensusStore, id: string) => {
  const found = store.get(memberKey(id));
  return found && (JSON.parse(Buffer.from(found.value).toString()) as MemberRecord);
};

async function refusal(attempt: Promise<unknown>): Promise<{ code: string; message: string }> {
  try {
    await attempt;
  } catch (error) {
    return error as { code: string; message: string };
  }
  throw new Error('it was not refused');
}

test('the new identity inherits the name and role, the old one is marked to leave, and the files are kept', async () => {
  const { dataDir, paths, identity, store, replace } = await node();
  await replace();
  const { id, folder } = identity.replacement!;
  assert.equal(recordIn(store, 'old')?.wanted, 'gone');
  assert.is.not(recordIn(store, 'old')?.nodeName, 'one', 'the node has one record under its name');
  assert.equal(recordIn(store, id), {
    ...record(id, 'one', { wanted: 'voter', incarnation: 4, log: 'held' }),
    addresses: record('old', 'one').addresses,
    ownKeysOnly: true,
    knowsWitness: true,
  });
  assert.is(Buffer.from(store.get(nodeNameKey('one'))!.value).toString(), JSON.stringify(id));
  finishReplacement(linuxFiles, dataDir, paths, identity, logger);
  assert.equal([existsSync(paths.raft), existsSync(paths.store)], [false, false]);
  assert.equal(readdirSync(join(dataDir, folder)).sort(), ['damage.json', 'raft', 'store']);
  const next = readIdentity(linuxFiles, paths)!;
  assert.equal([next.id, next.member, next.founder, next.logged, next.replacement], [id, true, false, undefined, undefined]);
});

test('a crash at any point leaves the old identity spent, and the rest is done at the next start', async () => {
  const { dataDir, paths, identity, store, replace } = await node();
  await refusal(replace(0, async () => Buffer.from('{"type":"replace","outcome":"not now"}')));
  const again = await openIdentity(linuxHost(), dataDir, paths, 'one');
  assert.is(again.replacement?.id, identity.replacement?.id, 'decided before anybody was asked');
  await replace();
  // A retry after the old record was deleted.
  await store.write({ conditions: [], operations: [{ type: 'delete', key: memberKey('old') }] });
  await replace();
  assert.is(recordIn(store, again.replacement!.id)?.nodeName, 'one');
  finishReplacement(linuxFiles, dataDir, paths, again, logger);
  // The crash preceded saving the new identity, and the next start has opened an empty state meanwhile.
  saveIdentity(linuxFiles, paths, again);
  mkdirSync(paths.store);
  finishReplacement(linuxFiles, dataDir, paths, again, logger);
  assert.is(readFileSync(join(dataDir, again.replacement!.folder, 'store', 'content'), 'utf8'), paths.store);
  assert.is(existsSync(paths.store), false);
  assert.is(readIdentity(linuxFiles, paths)?.id, again.replacement!.id);
});

test('without a quorum it gives up, leaves everything in place, and prints what to do', async () => {
  const { paths, replace } = await node();
  const { code, message } = await refusal(replace(0, async () => Buffer.from('{"type":"replace","outcome":"no quorum"}')));
  assert.is(code, 'LogDamaged');
  assert.match(message, /^rot; no member could readmit this node \(two: no quorum\).*kontiki quorum recover/);
  assert.ok(existsSync(join(paths.raft, 'content')));
});

test('members that cannot be reached are no reason to suggest a quorum recovery', async () => {
  const { replace } = await node();
  const { code, message } = await refusal(replace(0, () => Promise.reject(new Error('no route'))));
  assert.is(code, 'LogDamaged');
  assert.not.match(message, 'quorum recover');
});

test('a single node reports that only a snapshot helps', async () => {
  const { paths, identity } = await node();
  const alone = { paths, identity, self: record('old', 'one'), members: [record('old', 'one')], reason: 'rot' };
  const sendRequest = async () => assert.unreachable() as never;
  const { code, message } = await refusal(
    requestReplacement({ ...alone, sendRequest, strangers: sendRequest, host: linuxHost(), logger }),
  );
  assert.is(code, 'LogDamaged');
  assert.match(message, 'kontiki backup restore');
  assert.is(readIdentity(linuxFiles, paths)?.replacement, undefined);
});

test('an identity that was removed is not replaced', async () => {
  const { paths, store, replace } = await node();
  await store.write({ conditions: [], operations: [{ type: 'delete', key: memberKey('old') }] });
  assert.is((await refusal(replace())).code, 'Removed');
  assert.is(readIdentity(linuxFiles, paths)?.removed, true);
});

test('no peer can replace another, nor use an invalid record', async () => {
  const { store } = await node();
  const requests = new MemberResponder({
    id: 'other',
    clusterKeys: () => [],
    store,
    clock: systemClock,
    joinService: undefined as unknown as JoinService,
    status: () => undefined as never,
    loggedBy: async () => undefined,
    ca: async () => assert.unreachable() as never,
  });
  const outcome = async (from: string, member: unknown) => {
    const response = await requests.respond(from, Buffer.from(JSON.stringify({ type: 'replace', member })));
    return (JSON.parse(Buffer.from(response).toString()) as { outcome: string }).outcome;
  };
  assert.is(await outcome('stranger', record('new', 'one')), 'unknown');
  for (const bad of [undefined, {}, record('old', 'one'), { ...record('n/w', 'one') }]) {
    assert.is(await outcome('old', bad), 'malformed request');
  }
  assert.is(recordIn(store, 'old')?.wanted, 'voter');
  // Whatever name it requests, it gets its own.
  assert.is(await outcome('old', record('new', 'two')), 'replaced');
  assert.is(recordIn(store, 'new')?.nodeName, 'one');
});

test('only damage counts as damage', () => {
  for (const code of ['LogCorrupt', 'LogMissing', 'LogSetBack', 'StateMismatch']) {
    assert.is(logDamage(Object.assign(new Error('what'), { code })), 'what');
  }
  assert.is(logDamage(Object.assign(new Error('what'), { code: 'StorageFailed' })), undefined);
});

test('damage that shows only while the peer runs is known to its next start', async () => {
  const { paths, identity, replace } = await node();
  await noteDamage(linuxHost(), paths, identity, 'the log ends early');
  const next = readIdentity(linuxFiles, paths)!.replacement;
  assert.is(next?.reason, 'the log ends early');
  await replace();
  assert.equal(readIdentity(linuxFiles, paths)!.replacement, next);
});

test('an unreadable state is set aside; at most three such directories are kept', async () => {
  const { dataDir, paths } = await node();
  rmSync(paths.store, { recursive: true });
  const store = await Store.open({ dir: paths.store });
  store.apply([
    { index: 1, term: 1, kind: 'normal', data: encodeTransaction({ requestId: 'r', conditions: [], operations: [] }) },
  ]);
  await store.close();
  for (const name of readdirSync(paths.store).filter((file) => file.startsWith('MANIFEST'))) rmSync(join(paths.store, name));
  const opened = await openState(linuxHost(), paths, dataDir, {}, logger);
  assert.is(opened.applied.index, 0);
  await opened.close();
  const damagedDirs = () => readdirSync(dataDir).filter((name) => name.startsWith('damaged-'));
  assert.is(damagedDirs().length, 1);
  const named = (year: number) => `damaged-${year}0101T000000000Z`;
  const [first = ''] = damagedDirs();
  for (const name of [named(1999), named(2000), named(2001), 'damaged-0-photos']) mkdirSync(join(dataDir, name));
  const identity = readIdentity(linuxFiles, paths)!;
  // The clock is behind.
  identity.replacement = { id: 'new', privateKey: 'k', folder: named(1970), reason: 'rot' };
  finishReplacement(linuxFiles, dataDir, paths, identity, logger);
  assert.equal(damagedDirs().sort(), ['damaged-0-photos', named(1970), named(2001), first]);
});

test.run();
