/** The cluster key: generated once, sent only to members, and stored in a file that only root can read. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { openClusterKey } from '../../../../../src/cluster/membership/join/cluster-key.ts';
import { JoinService } from '../../../../../src/cluster/membership/join/join-service.ts';
import { MemberResponder } from '../../../../../src/cluster/membership/member-requests.ts';
import { Encryption } from '../../../../../src/cluster/state/encryption.ts';
import {
  ClusterKeyFile,
  clusterKeysMax,
  readClusterKeys,
  writeClusterKeys,
} from '../../../../../src/data-dir/cluster-key-file.ts';
import { linuxFiles, linuxHost } from '../../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { encodeRecord, type MemberRecord, memberKey } from '../../../../../src/records/cluster-records.ts';
import { encodePeerRequest } from '../../../../../src/rpc/peer-requests.ts';
import { encryptedBy, namedBySecret } from '../../../../../src/store/index.ts';
import { suite } from '../../../../support/uvu.ts';
import { storeOfOne } from '../../state/single-node-store.ts';

const test = suite('cluster key');
const { signal } = new AbortController();
let dir = '';

test.before.each(() => {
  dir = mkdtempSync(join(tmpdir(), 'ck-'));
});
test.after.each(() => rmSync(dir, { recursive: true }));

const record = (id: string, more: Partial<MemberRecord> = {}): MemberRecord => ({
  ...{ id, nodeName: id, addresses: [`/at/${id}`], apiAddress: '10.0.0.1', apiPort: 6443 },
  ...more,
});

async function cluster() {
  const { store, put } = await storeOfOne();
  for (const id of ['one', 'two']) await put(memberKey(id), encodeRecord(record(id)));
  const asked: string[] = [];
  const files = { one: join(dir, 'one.key'), two: join(dir, 'two.key') };
  const asks = new MemberResponder({
    id: 'one',
    store,
    clock: systemClock,
    joinService: new JoinService(store, linuxHost()),
    status: async () => Promise.reject(new Error('not asked here')),
    loggedBy: async () => undefined,
    ca: async () => assert.unreachable() as never,
    clusterKeys: () => readClusterKeys(linuxFiles, files.one),
  });
  const open = (ownId: 'one' | 'two', claims: string = ownId) =>
    openClusterKey({
      ...{ file: files[ownId], store, ownId, host: linuxHost(), logger: silentLogger, signal },
      sendRequest: async (address, request) => {
        asked.push(address);
        return { from: address.slice('/at/'.length), response: await asks.respond(claims, request) };
      },
    });
  return { store, put, asks, asked, files, open };
}

test('the first node generates it, in a file of its own; the next node fetches it, once', async () => {
  const { asked, files, open } = await cluster();
  const key = (await open('one')).inUse!;
  assert.is(statSync(files.one).mode & 0o777, 0o600);
  assert.ok(readClusterKeys(linuxFiles, files.one)[0]?.equals(key));
  assert.equal(asked, []);
  assert.ok((await open('two')).inUse!.equals(key));
  assert.equal(asked, ['/at/one']);
  assert.ok((await open('two')).inUse!.equals(key));
  assert.is(asked.length, 1);
});

test('a key of another cluster in the file gives way to the right one', async () => {
  const { files, open } = await cluster();
  const key = (await open('one')).inUse!;
  writeClusterKeys(linuxFiles, files.two, [randomBytes(32)]);
  assert.ok((await open('two')).inUse!.equals(key));
  assert.ok(readClusterKeys(linuxFiles, files.two)[0]?.equals(key));
});

test('the file keeps former keys behind the one in use, and an earlier release reads that one', async () => {
  const { files, open } = await cluster();
  const file = await open('one');
  const former = file.inUse!;
  const later = Array.from({ length: clusterKeysMax + 1 }, () => randomBytes(32));
  for (const key of later) {
    file.add([key]);
    assert.ok(file.inUse!.equals(former), 'another key is kept beside it');
  }
  const next = later.at(-1)!;
  assert.not.ok(file.use('0123456789abcdef'));
  assert.ok(file.use(namedBySecret(next).id));
  const read = new ClusterKeyFile(linuxFiles, files.one);
  assert.equal(read.all.slice(0, 2), [next, former]);
  assert.is(read.all.length, clusterKeysMax);
  assert.ok(Buffer.from(readFileSync(files.one, 'utf8').trim(), 'base64').equals(next), 'as earlier releases read it');
});

test('non-members and nodes that are being removed do not get it', async () => {
  const { put, asks, open } = await cluster();
  await open('one');
  await put(memberKey('leaving'), encodeRecord(record('leaving', { wanted: 'gone' })));
  for (const requester of ['stranger', 'leaving']) {
    const response = await asks.respond(requester, encodePeerRequest({ type: 'cluster-key' }));
    assert.equal(JSON.parse(Buffer.from(response).toString()), { type: 'cluster-key' });
  }
});

test('a founder that reads the log from its beginning again, when it was alone, asks the others for the key', async () => {
  const { store, asks, files, open } = await cluster();
  const key = (await open('one')).inUse!;
  let isBehind = true;
  const behind = Object.assign(Object.create(store) as typeof store, {
    get: store.get.bind(store),
    list: (prefix: string) => {
      const { records, ...rest } = store.list(prefix);
      return { ...rest, records: isBehind ? records.filter((one) => one.key !== memberKey('one')) : records };
    },
    barrier: async () => {
      isBehind = false;
    },
  });
  const opened = await openClusterKey({
    ...{ file: files.two, store: behind, ownId: 'two', host: linuxHost(), logger: silentLogger, signal },
    sendRequest: async (address, request) => ({
      from: address.slice('/at/'.length),
      response: await asks.respond('two', request),
    }),
  });
  assert.ok(opened.inUse!.equals(key));
});

test('alone and without the key, a node reports what is missing', async () => {
  const { store, open, files } = await cluster();
  await open('one');
  await store.write({ conditions: [], operations: [{ type: 'delete', key: memberKey('one') }] });
  assert.not.ok(existsSync(files.two));
  const error = await open('two').then(
    () => undefined,
    (thrown: { code: string; message: string }) => thrown,
  );
  assert.is(error?.code, 'ClusterKeyMissing');
  assert.match(error?.message ?? '', 'docs/user/recovery.md');
});

test('what is configured is encrypted, and the keys of service account tokens always', async () => {
  const { store, open } = await cluster();
  const { find: clusterKeys } = await open('one');
  const encryption = new Encryption({ store, clusterKeys, resources: ['secrets', 'widgets.example.com'], logger: silentLogger });
  const encrypts = (key: string) => encryption.store.encrypts(key);
  assert.ok(encrypts('/registry/core/secrets/default/a'));
  assert.ok(encrypts('/registry/example.com/widgets/default/a'));
  assert.ok(encrypts('/kontiki/service-account-keys'));
  assert.not.ok(encrypts('/registry/core/secretsandmore/default/a'));
  assert.not.ok(encrypts('/kontiki/members/one'));
  const { newest } = encryption.keys();
  const rotated = await encryption.rotate(signal);
  assert.not.equal(rotated, newest);
  assert.equal(encryption.keys(), { newest: rotated, older: 1 });
  encryption.close();
});

test('the leader encrypts existing objects as soon as encryption is enabled for their kind', async () => {
  const { store, open } = await cluster();
  const { find: clusterKeys } = await open('one');
  const encryption = new Encryption({ store, clusterKeys, resources: ['secrets'], logger: silentLogger });
  const key = '/registry/core/configmaps/default/a';
  const isEncrypted = () => encryptedBy(store.get(key)!.value) !== undefined;
  await encryption.store.write({ conditions: [], operations: [{ type: 'put', key, value: Buffer.from('a') }] });
  const stopping = new AbortController();
  const rewriting = encryption.keepRewriting(stopping.signal);
  await new Promise((resolve) => setImmediate(resolve));
  assert.not.ok(isEncrypted());
  const { revision } = store;
  encryption.encrypt(['secrets', 'configmaps']);
  await store.waitForRevision(revision + 1, signal);
  assert.ok(isEncrypted());
  stopping.abort(new Error('over'));
  await rewriting.then(
    () => assert.unreachable(),
    (error: Error) => assert.is(error.message, 'over'),
  );
  encryption.close();
});

test.run();
