/** What is rejected before a full key rotation, and which secrets a stolen node knew. */

import * as assert from 'uvu/assert';
import type { MemberAdministration } from '../../../../src/cluster/membership/administration.ts';
import { KeyAdministration, type KeyAdministrationOptions } from '../../../../src/cluster/pki/administration.ts';
import { rotationRecord } from '../../../../src/cluster/pki/record.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { caId } from '../../../../src/machinery/access/credentials.ts';
import type { Resource } from '../../../../src/machinery/resources/resources.ts';
import { caKey, encodeRecord, type MemberRecord, memberKey } from '../../../../src/records/cluster-records.ts';
import { createCa } from '../../../../src/records/pki.ts';
import type { Operation } from '../../../../src/store/types.ts';
import { suite } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';

const test = suite('orders');
const { signal } = new AbortController();
const secret = (name: string, type = 'Opaque') => ({ metadata: { namespace: 'shop', name }, type });
const objects: Record<string, object[]> = {
  secrets: ['db', 'mail', 'site'].map((name) => secret(name)).concat(secret('robot', 'kubernetes.io/service-account-token')),
  pods: [
    {
      metadata: { namespace: 'shop', name: 'p' },
      spec: { containers: [{ name: 'c', envFrom: [{ secretRef: { name: 'db' } }] }] },
    },
  ],
  ingresses: [{ metadata: { namespace: 'shop', name: 'i' }, spec: { tls: [{ secretName: 'site' }] } }],
};

async function cluster(...members: Partial<MemberRecord>[]) {
  const store = await MemoryCluster.open();
  const put = (key: string, value: Uint8Array): Operation => ({ type: 'put', key, value });
  const ca = await createCa(linuxHost(), 'ca');
  const records = members.map((member, at) => {
    const id = `m${at}`;
    return put(memberKey(id), encodeRecord({ id, nodeName: id, addresses: [], apiAddress: '', apiPort: 0, ...member }));
  });
  await store.write({ conditions: [], operations: [put(caKey, encodeRecord(ca)), ...records] });
  const signer = caId(ca.cert);
  const live = [
    { name: 'ann', purpose: 'access', node: 'm0', authority: signer, knownMs: 1_500 },
    { name: 'bob', purpose: 'access', node: 'm1', authority: signer, knownMs: 500 },
    { name: 'carl', purpose: 'seen', authority: signer, knownMs: 500 },
    { name: 'thief', purpose: 'seen', authority: signer, knownMs: 1_500 },
  ];
  const removed: string[] = [];
  const view = { verdict: 'dead', lastHeartbeatMs: 1_000 };
  const nodes: object[] = [];
  const orders = new KeyAdministration({
    store,
    administration: {
      // Completes at once what the leader would do.
      remove: async (name: string, _force: boolean, _signal: AbortSignal, { also }: { also: Operation[] }) => {
        removed.push(name);
        await store.write({ conditions: [], operations: also });
        return `${name} is gone`;
      },
    } as unknown as MemberAdministration,
    api: {
      client: () => ({ list: async ({ resource }: Resource) => ({ items: objects[resource] ?? nodes }) }),
      certificates: { live: () => live },
    } as unknown as KeyAdministrationOptions['api'],
    nodeHealth: { get: () => view } as never,
    clock: { ...systemClock, monotonicMs: () => (rotationRecord.get(store) ? Number.POSITIVE_INFINITY : 0) },
  });
  return { store, orders, removed, view, nodes };
}

const refusal = (attempt: Promise<unknown>) =>
  attempt.then(
    () => 'it was done',
    (error: Error) => error.message,
  );

test('while a node cannot take part, nothing is rotated or removed; the stolen node need not take part', async () => {
  const { store, orders, removed } = await cluster({ followsKeys: true }, {}, {});
  assert.match(await refusal(orders.replaceAll(signal)), /while m1, m2 have never started/);
  assert.match(
    await refusal(orders.removeStolen('m1', undefined, signal)),
    /while m2 has never started.*kontiki member remove m1;/,
  );
  assert.equal([removed, store.get(rotationRecord.key)], [[], undefined]);
  const { orders: others } = await cluster({ followsKeys: true }, {});
  assert.match((await others.removeStolen('m1', undefined, signal)).message, 'm1 is gone');
});

test('a worker knew the Secrets of its pods and of Ingresses, a control-plane node all but those that are regenerated', async () => {
  const { store, orders } = await cluster({ followsKeys: true }, { followsKeys: true, log: 'none' });
  const worker = await orders.removeStolen('m1', undefined, signal);
  assert.equal([worker.heldState, worker.secrets], [false, ['shop/db', 'shop/site']]);
  assert.equal(worker.ended, ['bob', 'thief'], 'issued there, or first seen since the node was last heard');
  assert.equal(rotationRecord.get(store)?.lost, { nodeName: 'm1', peer: 'm1', sinceMs: 1_000 });
  const voter = await orders.removeStolen('m0', 2_000, signal);
  assert.equal([voter.heldState, voter.secrets], [true, ['shop/db', 'shop/mail', 'shop/site']]);
  assert.is(rotationRecord.get(store)?.lost?.sinceMs, 1_000, 'the same keys were lost before');
});

test('a node that was not heard since a restart was lost at the last report in its Node, or else at any time', async () => {
  const reported = { status: { conditions: [{ type: 'Ready', lastHeartbeatTime: new Date(2_000).toISOString() }] } };
  for (const verdict of ['alive', 'dead']) {
    for (const node of [reported, undefined]) {
      const { store, orders, view, nodes } = await cluster({ followsKeys: true }, { followsKeys: true });
      Object.assign(view, { verdict, lastHeartbeatMs: 0 });
      if (node) nodes.push(node);
      await orders.removeStolen('m1', undefined, signal);
      assert.is(rotationRecord.get(store)?.lost?.sinceMs, node ? 2_000 : 0, verdict);
    }
  }
});

test('a node that was already removed needs the time at which it was lost', async () => {
  const { store, orders } = await cluster({ followsKeys: true });
  assert.match(
    await refusal(orders.removeStolen('old', undefined, signal)),
    /member old not found; members: m0\. .*--since TIME/,
  );
  assert.is(rotationRecord.get(store), undefined);
  assert.match((await orders.removeStolen('old', 7, signal)).message, 'was already removed');
  assert.equal(rotationRecord.get(store)?.lost, { nodeName: 'old', sinceMs: 7 });
});

test.run();
