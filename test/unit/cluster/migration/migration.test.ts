import * as assert from 'uvu/assert';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { alertRecord, alertsIn } from '../../../../src/cluster/alert-record.ts';
import { activeAlerts } from '../../../../src/cluster/alerts/active.ts';
import { isExpired } from '../../../../src/cluster/membership/join/tokens.ts';
import { migrate, migratedRecord } from '../../../../src/cluster/migration/leader.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { decodeJson } from '../../../../src/lib/text/bytes.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { tokenKey, tokenRecords } from '../../../../src/records/cluster-records.ts';
import type { ClusterStore, Write } from '../../../../src/store/types.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';

const { signal } = new AbortController();
const crdKey = '/registry/apiextensions.k8s.io/customresourcedefinitions/wheels.example.com';
const deploymentKey = '/registry/apps/deployments/shop/web';
const eventKey = (name: string) => `/registry/core/events/shop/${name}`;

const event = (name: string, firstTimestamp: string) => ({ apiVersion: 'v1', kind: 'Event', metadata: { name }, firstTimestamp });
const crd = (status: unknown) => ({
  metadata: { name: 'wheels.example.com' },
  spec: { versions: [{ subresources: { status } }] },
});
const alert = (id: string) => ({ id, name: 'Down', about: 'it', cause: 'a secret', cure: 'none', sinceMs: 1, told: ['mail'] });
const [oddTime, goodTime] = ['2026-02-30t24:00:00z', '2026-03-03T00:00:00Z'];

/** As earlier releases have stored them. The odd Event is not on the first page. */
const oldRecords: Record<string, object> = {
  [crdKey]: crd(''),
  [deploymentKey]: { metadata: { name: 'web' }, spec: { template: { metadata: { creationTimestamp: oddTime } } } },
  ...Object.fromEntries(Array.from({ length: 120 }, (_, n) => [eventKey(`fine-${n}`), event(`fine-${n}`, goodTime)])),
  [eventKey('odd')]: event('odd', oddTime),
  [tokenKey('abc')]: { id: 'abc', secretHash: 'ff', expiresMs: 1e12, machinesLeft: 2 },
  [alertRecord.key]: { alerts: ['workloads/Deployment/shop/web', 'copies/lost/shop/data', 'machines/a'].map(alert), by: 'a' },
};

async function put(store: ClusterStore, records: Record<string, object>): Promise<void> {
  const values = Object.entries(records).map(([key, value]) => ({ key, value: Buffer.from(JSON.stringify(value)) }));
  await store.write({ conditions: [], operations: values.map((value) => ({ type: 'put', ...value })) });
}

async function oldCluster(): Promise<ClusterStore> {
  const store = await MemoryCluster.open();
  await put(store, oldRecords);
  return store;
}

const run = (store: ClusterStore, clusterId = 'first') =>
  migrate({ store, clusterId, kinds: () => kinds, clock: systemClock, logger: silentLogger }, signal);

const contentOf = (store: ClusterStore) =>
  Object.fromEntries(store.list('/').records.map(({ key, value }) => [key, decodeJson(value)]));

/** Calls `before` ahead of each write. */
function intercepted(store: ClusterStore, before: (write: Write) => Promise<void>): ClusterStore {
  const write: ClusterStore['write'] = (transaction) => before(transaction).then(() => store.write(transaction));
  const [get, list, barrier] = [store.get.bind(store), store.list.bind(store), store.barrier.bind(store)];
  return { get, list, barrier, write } as ClusterStore;
}

test('old forms are rewritten, and all else stays, also a pod template', async () => {
  const store = await oldCluster();
  await run(store);

  const { [alertRecord.key]: _alerts, ...content } = contentOf(store);
  const { [alertRecord.key]: _oldAlerts, ...before } = oldRecords;
  assert.equal(content, {
    ...before,
    [crdKey]: crd({}),
    [eventKey('odd')]: event('odd', goodTime),
    [tokenKey('abc')]: { ...oldRecords[tokenKey('abc')], ttlMs: 1e12 },
    [migratedRecord.key]: { clusterId: 'first' },
  });

  const { alerts } = alertsIn(store);
  const shown = activeAlerts(alerts).map(({ object, undiagnosed }) => [object?.resource, object?.name, undiagnosed?.cause]);
  assert.equal(shown, [
    ['deployments', 'web', 'it is not healthy'],
    ['persistentvolumeclaims', 'data', undefined],
    [undefined, undefined, undefined],
  ]);
  assert.ok(alerts.every(({ fix, told }) => fix === 'none' && told[0] === 'mail'));
});

test('a token expires at the same time before and after', async () => {
  const store = await oldCluster();
  const expiries = () => [0, 1e12, 1e12 + 1].map((nowMs) => isExpired(tokenRecords.at('abc').get(store)!, nowMs));
  assert.equal(expiries(), [false, false, true]);
  await run(store);
  assert.equal(expiries(), [false, false, true]);
});

test('a second run writes nothing and reads no object, but one after a restore does', async () => {
  const store = await oldCluster();
  await run(store);
  await put(store, { [crdKey]: crd('') });
  const { revision } = store;
  await run(store);
  assert.is(store.revision, revision);

  await run(store, 'restored');
  assert.equal(contentOf(store)[crdKey], crd({}));
});

test('after a stop at any write, the next run gives the same result', async () => {
  const whole = await oldCluster();
  const { revision } = whole;
  await run(whole);
  assert.is(whole.revision - revision, 5);

  for (let writes = 0; writes < 5; writes++) {
    const store = await oldCluster();
    let left = writes;
    const failing = intercepted(store, async () => assert.ok(left-- > 0, 'power cut'));
    assert.is(await run(failing).catch((error: Error) => error.message), 'power cut');
    await run(store);
    assert.equal(contentOf(store), contentOf(whole));
  }
});

test('a concurrent change or deletion is not undone', async () => {
  const store = await oldCluster();
  const changed = { ...event('odd', goodTime), count: 2 };
  await run(
    intercepted(store, async ({ operations }) => {
      const key = operations[0]!.key;
      if (key === eventKey('odd')) await put(store, { [key]: changed });
      if (key === crdKey) await store.write({ conditions: [], operations: [{ type: 'delete', key }] });
    }),
  );
  assert.equal([contentOf(store)[eventKey('odd')], store.get(crdKey)], [changed, undefined]);
});

test.run();
