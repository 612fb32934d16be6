/** Full key rotation across leader changes, node crashes and any key state on disk. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { signingKeyIds, signingKeysKey, withNewSigningKey } from '../../../../src/api/access/tokens/signing-keys.ts';
import { openClusterKey } from '../../../../src/cluster/membership/join/cluster-key.ts';
import type { JoinService } from '../../../../src/cluster/membership/join/join-service.ts';
import { MemberResponder } from '../../../../src/cluster/membership/member-requests.ts';
import type { Reconciler } from '../../../../src/cluster/part.ts';
import { RotationTask, type RotationTaskOptions } from '../../../../src/cluster/pki/leader.ts';
import { clusterKeySync } from '../../../../src/cluster/pki/node.ts';
import { rotationRecord } from '../../../../src/cluster/pki/record.ts';
import { Encryption } from '../../../../src/cluster/state/encryption.ts';
import { ClusterKeyFile, newClusterKey, readClusterKeys } from '../../../../src/data-dir/cluster-key-file.ts';
import { HistoricalState } from '../../../../src/history/historical-state.ts';
import type { HistoryReader } from '../../../../src/history/reader.ts';
import { historySource } from '../../../../src/history/source.ts';
import { linuxFiles, linuxHost } from '../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import { tokenKeyAnnotation } from '../../../../src/machinery/client/account-tokens.ts';
import type { Resource } from '../../../../src/machinery/resources/resources.ts';
import { caKey, encodeRecord, memberKey, tokenKey } from '../../../../src/records/cluster-records.ts';
import { caOf, createCa } from '../../../../src/records/pki.ts';
import { decodeKeys, encodeKeys, encryptionKeysKey, firstKeys, namedBySecret } from '../../../../src/store/index.ts';
import type { ClusterStore } from '../../../../src/store/types.ts';
import { hostWith } from '../../../support/host.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';

const test = suite('replacement of all keys');
const { signal } = new AbortController();
const secretKey = '/registry/core/secrets/default/db';
const put = (store: ClusterStore, key: string, value: Uint8Array) =>
  store.write({ conditions: [], operations: [{ type: 'put', key, value }] });

interface Process {
  keys: ClusterKeyFile;
  encryption: Encryption;
  reconciler: Reconciler;
  task: RotationTask;
}

/** Nodes with their own disks and one shared state, as under consensus. `slowMs`: the latency of a reply to a running node. */
async function cluster(dir: string, count: number, slowMs = () => 0) {
  const clock = new ManualClock();
  const store = await MemoryCluster.open();
  const ids = Array.from({ length: count }, (_, at) => `m${at}`);
  const running = new Map<string, Process>();
  const files = (id: string) => join(dir, `${id}.key`);
  /** What agents have reported about their pods' tokens. */
  const tokenReports = new Map<string, string>();
  const revoked: string[] = [];
  const api = {
    client: () => ({
      list: async ({ resource }: Resource) => ({
        items:
          resource === 'nodes'
            ? ids.map((name) => ({ metadata: { name, annotations: { [tokenKeyAnnotation]: tokenReports.get(name) } } }))
            : [],
      }),
    }),
    certificates: {
      list: () => [],
      live: () => [
        { id: 'ann', purpose: 'access', knownMs: clock.wallMs() },
        { id: 'thief', purpose: 'seen', knownMs: clock.wallMs() },
      ],
      revoke: async (ids: string[]) => revoked.push(...ids),
      revokeIssuedOn: async (node: string) => revoked.push(node),
    },
  } as unknown as RotationTaskOptions['api'];
  const nodeHealth = { get: (id: string) => ({ verdict: running.has(id) ? 'alive' : 'dead' }) } as never;
  const requests = (id: string) =>
    new MemberResponder({
      id,
      store,
      clock,
      joinService: {} as JoinService,
      status: () => Promise.reject(new Error('not asked here')),
      loggedBy: async () => undefined,
      ca: async () => assert.unreachable() as never,
      clusterKeys: () => readClusterKeys(linuxFiles, files(id)),
    });
  const start = async (id: string) => {
    const sendRequest = async (address: string, request: Uint8Array) => {
      if (!running.has(address)) throw new Error('it is dead');
      return { from: address, response: await requests(address).respond(id, request) };
    };
    const keys = await openClusterKey({
      file: files(id),
      store,
      ownId: id,
      sendRequest,
      host: hostWith(clock),
      logger: silentLogger,
      signal,
    });
    const encryption = new Encryption({ store, clusterKeys: keys.find, resources: ['secrets'], logger: silentLogger });
    const common = { keys, store, ownId: id, clock, logger: silentLogger };
    const requestSlowly: typeof sendRequest = async (address, request) => {
      await delay(clock, slowMs(), signal);
      return sendRequest(address, request);
    };
    const keySync = clusterKeySync({ ...common, sendRequest: requestSlowly });
    const task = new RotationTask({ ...common, encryption, api, nodeHealth, host: hostWith(clock) });
    running.set(id, { keys, encryption, reconciler: keySync, task });
    keySync.start();
  };
  const stop = async (id: string) => {
    const { encryption, reconciler } = running.get(id)!;
    running.delete(id);
    encryption.close();
    let isOver = false;
    void reconciler.stop().then(() => {
      isOver = true;
    });
    await clock.until(() => isOver, 'it stops');
  };
  const first = newClusterKey(linuxHost().random);
  await put(store, encryptionKeysKey, encodeKeys(firstKeys(first)));
  for (const id of ids) {
    await put(store, memberKey(id), encodeRecord({ id, nodeName: id, addresses: [id], apiAddress: '', apiPort: 0, log: 'held' }));
    new ClusterKeyFile(linuxFiles, files(id)).add([first]);
    await start(id);
  }
  const { encryption } = running.get('m0')!;
  await put(encryption.store, caKey, encodeRecord(await createCa(hostWith(clock), 'ca')));
  await put(encryption.store, signingKeysKey, withNewSigningKey());
  await put(encryption.store, secretKey, Buffer.from('password'));
  await put(encryption.store, tokenKey('t'), encodeRecord({ id: 't', secretHash: '', expiresMs: 0, ttlMs: 0 }));
  /** How many disks have the key without which the state is lost. */
  const disksWithKey = () => {
    const { clusterKey } = decodeKeys(store.get(encryptionKeysKey)!.value);
    return ids.filter((id) => readClusterKeys(linuxFiles, files(id)).some((key) => namedBySecret(key).id === clusterKey)).length;
  };
  const begin = () =>
    store.write({ conditions: [], operations: [rotationRecord.put({ begunMs: clock.wallMs(), step: 'cluster-key' })] });
  return { clock, store, ids, running, start, stop, reported: tokenReports, disksWithKey, begin, first, revoked };
}

async function withDir(run: (dir: string) => Promise<void>): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'rotation-'));
  try {
    await run(dir);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

test('whenever leaders and nodes crash, the state never needs a key that a majority of disks lacks, and the rotation completes', () =>
  withDir(async (dir) => {
    for (let seed = 1; seed <= 25; seed++) {
      const random = seededRandom(seed);
      const count = seed % 2 === 0 ? 5 : 3;
      mkdirSync(join(dir, String(seed)));
      const world = await cluster(join(dir, String(seed)), count, () => random.int(20_000));
      const { clock, store, ids, running, start, stop, reported, disksWithKey, begin } = world;
      const majority = Math.floor(count / 2) + 1;
      await begin();
      const anyOf = (all: readonly string[]) => all[random.int(all.length)]!;
      const makeLeader = async (id: string) => {
        await running.get(id)!.task.round(signal);
        await clock.advance([0, 300, 12_000][random.int(3)]!);
      };
      for (let step = 0; step < 30; step++) {
        const dead = ids.filter((id) => !running.has(id));
        if (random.int(4) === 0 && running.size > majority) await stop(anyOf([...running.keys()]));
        else if (random.int(4) === 0 && dead.length > 0) await start(anyOf(dead));
        await makeLeader(anyOf([...running.keys()]));
        assert.ok(disksWithKey() >= majority, `seed ${seed}, step ${step}: only ${disksWithKey()} disks have the key`);
      }
      for (const id of ids) if (!running.has(id)) await start(id);
      for (let round = 0; rotationRecord.get(store) && round < 100; round++) {
        const { encryption } = running.get('m0')!;
        const [key = ''] = signingKeyIds(encryption.store.get(signingKeysKey)!.value);
        for (const id of ids) reported.set(id, key);
        await running.get('m0')!.task.round(signal);
        await clock.advance(5_000);
      }
      assert.is(rotationRecord.get(store), undefined, `seed ${seed}: it ends`);
      assert.is(disksWithKey(), count);
      for (const { keys, encryption } of running.values()) {
        assert.not.equal(keys.inUse, world.first);
        assert.is(Buffer.from(encryption.store.get(secretKey)!.value).toString(), 'password');
        assert.is(encryption.store.get(tokenKey('t')), undefined, 'a join token of before is worth nothing');
        assert.is(signingKeyIds(encryption.store.get(signingKeysKey)!.value).length, 1);
        assert.ok(caOf(encryption.store).former?.every(({ retired }) => retired));
      }
      for (const id of ids) await stop(id);
    }
  }));

test('no new key is generated while the lost node is still a member, and pods keep their tokens until all have new ones', () =>
  withDir(async (dir) => {
    const { clock, store, running, ids, reported, stop, revoked } = await cluster(dir, 3);
    const { task, encryption } = running.get('m0')!;
    const then = new HistoricalState(store.revision, new Map(store.list('/').records.map((record) => [record.key, record])));
    const lost = { nodeName: 'm2', peer: 'm2', sinceMs: clock.wallMs() };
    const operations = [rotationRecord.put({ begunMs: clock.wallMs(), lost, step: 'cluster-key' })];
    await store.write({ conditions: [], operations });
    const rounds = async (count: number) => {
      for (let round = 0; round < count; round++) {
        await task.round(signal);
        await clock.advance(1_000);
      }
    };
    const before = store.revision;
    await rounds(5);
    assert.is(store.revision, before);
    await stop('m2');
    ids.pop();
    await store.write({ conditions: [], operations: [{ type: 'delete', key: memberKey('m2') }] });
    await rounds(5);
    assert.is(rotationRecord.get(store)?.step, 'tokens');
    assert.equal(revoked, ['m2', 'thief']);
    const { former = [] } = caOf(encryption.store);
    assert.equal([former.length, former[0]?.lostMs, former[0]?.retired], [1, lost.sinceMs, undefined]);
    const signers = () => signingKeyIds(encryption.store.get(signingKeysKey)!.value);
    assert.is(signers().length, 2);
    reported.set('m0', signers()[0]!);
    await rounds(100);
    assert.is(signers().length, 2, 'm1 has not told that its pods have new tokens');
    reported.set('m1', signers()[0]!);
    await rounds(70);
    assert.is(signers().length, 2, 'clients may still use what they have read');
    await rounds(10);
    assert.is(signers().length, 1);
    assert.is(rotationRecord.get(store), undefined);
    await clock.advance(60_000);
    await task.round(signal);
    assert.is(caOf(encryption.store).former, undefined, 'nobody uses it any more');
    const historical = await historySource(
      { stateAt: async () => then } as unknown as HistoryReader,
      encryption.clusterKeys,
    ).stateAt(1);
    assert.is(Buffer.from(historical.get(secretKey)!.value).toString(), 'password', 'the history opens as before');
    for (const id of ids) await stop(id);
  }));

test.run();
