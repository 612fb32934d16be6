/** The calls of administrators and nodes, on a store. */
import * as assert from 'uvu/assert';
import { rebootHandlers } from '../../../../src/cluster/reboot/calls.ts';
import { exchangeHostReport } from '../../../../src/cluster/reboot/orders.ts';
import type { RebootSources } from '../../../../src/cluster/reboot/view.ts';
import { type RebootRecord, rebootRecord } from '../../../../src/cluster/reboot-record.ts';
import { upgradeHandlers } from '../../../../src/cluster/upgrade/calls.ts';
import { upgradeRecord } from '../../../../src/cluster/upgrade/record.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { nodes, type Resource } from '../../../../src/machinery/resources/resources.ts';
import { memberRecords, nodeNameRecords } from '../../../../src/records/cluster-records.ts';
import { test } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';
import { three, viewOf, volume } from './views.ts';

const { signal } = new AbortController();
const outcome = (call: Promise<unknown>) => call.then(() => 'done', errorCode);

async function cluster() {
  const { store } = await storeOfOne();
  const state = { view: viewOf(three()), incarnation: 1, window: undefined as string | undefined };
  const list = async (resource: Resource) => ({ items: resource === nodes ? state.view.nodes : state.view.volumes });
  const sources = {
    store,
    api: { client: () => ({ list }) },
    health: { get: () => ({ verdict: 'alive', agentReady: true, incarnation: state.incarnation }) },
    members: async () => state.view.members,
    window: () => state.window,
    whatIf: async () => ({ effects: [] }),
    clock: { wallMs: () => 7 },
    newId: () => 'r',
  } as unknown as RebootSources;
  const report = (nodeName: string, bootId = 'old') =>
    exchangeHostReport(sources, { nodeName, incarnation: 1, facts: { bootId } }, signal);

  const program = { owner: 'kontiki', architecture: 'amd64', build: 'old' } as const;
  for (const { id } of state.view.members) {
    await memberRecords.at(id).write(store, { id, nodeName: id, addresses: [], apiAddress: '', apiPort: 1, program });
    await nodeNameRecords.at(id).write(store, id);
    await report(id);
  }

  const files = {
    finish: async () => ({ version: '2.1.0', architecture: 'amd64', build: 'new' }),
    keepOnly: async () => {},
  } as never;
  const upgrades = upgradeHandlers({ ownId: 'a', store, files, random: systemRandom, clock: systemClock, isDead: () => false });
  const turn = { id: 'b', name: 'b', bootId: 'old', phase: 'drained', before: {} } as const;
  return {
    store,
    state,
    report,
    sources,
    handlers: rebootHandlers(sources),
    reboot: (names: string[] | 'all' = 'all') => outcome(rebootHandlers(sources)['POST /reboot']({ names }, signal)),
    upgrade: () => outcome(upgrades['POST /upgrade']({ files: ['f'] }, signal)),
    rollBack: () => outcome(upgrades['POST /upgrade/change']({ undo: true, force: true }, signal)),
    drained: (fields: Partial<RebootRecord> = {}) => rebootRecord.write(store, { id: 'r', left: [], done: [], turn, ...fields }),
  };
}

test('of an upgrade and reboots that start together, only one does', async () => {
  for (const order of [
    ['reboot', 'upgrade'],
    ['upgrade', 'reboot'],
  ] as const) {
    const admin = await cluster();
    const outcomes = await Promise.all(order.map((start) => admin[start]()));
    assert.is(outcomes.filter((one) => one === 'done').length, 1);
    assert.equal([await admin.reboot(), await admin.upgrade()], ['RebootRefused', 'UpgradeRefused']);
  }
});

test('reboots follow a finished upgrade, and hold up its rollback', async () => {
  const { store, upgrade, reboot, rollBack } = await cluster();
  await upgrade();
  await upgradeRecord.update(store, (record) => ({ ...record, endedMs: 1 }));
  assert.equal([await reboot(), await rollBack()], ['done', 'UpgradeRefused']);
});

test("an unknown node is refused, and so is one with only an earlier daemon's report", async () => {
  const { state, reboot } = await cluster();
  assert.equal([await reboot(['x']), await reboot([])], ['NoSuchMember', 'RebootRefused']);
  state.incarnation = 2;
  assert.is(await reboot(['b']), 'RebootRefused');
});

test('only the drained node gets an order, again if it asks, and never in another boot', async () => {
  const { store, report, drained } = await cluster();
  await drained();
  assert.is((await report('c')).endBoot, undefined);
  assert.equal(
    [(await report('b')).endBoot, rebootRecord.get(store)?.turn?.phase, (await report('b')).endBoot],
    ['old', 'rebooting', 'old'],
  );

  // As after the restore of a backup.
  await drained();
  assert.is((await report('b', 'new')).endBoot, undefined);
});

test('no order is given after a cancellation or a failure, or if the cluster has come to need the node', async () => {
  const { state, report, drained } = await cluster();
  for (const fields of [{ request: 'cancel' }, { failure: { node: 'b', cause: '' } }] as const) {
    await drained(fields);
    assert.is((await report('b')).endBoot, undefined);
  }

  await drained();
  for (const view of [viewOf(three({ c: { isReady: false } })), viewOf(three(), volume(['b'], ['c']))]) {
    state.view = view;
    assert.is((await report('b')).endBoot, undefined);
  }
});

test('the status has who started and paused, since when a node reboots, and the nodes that need it', async () => {
  const { handlers, sources, state, drained, report } = await cluster();
  const status = () => handlers['GET /reboot'](undefined, signal);
  await handlers['POST /reboot']({ names: 'all' }, signal, undefined, async () => ['ann']);
  await handlers['POST /reboot/change']({ change: 'pause' }, signal, undefined, async () => ['ann', 'bob']);
  const { reboot, window } = await status();
  assert.equal([reboot?.started, reboot?.requested, window], [{ by: 'ann', atMs: 7 }, { by: 'bob', atMs: 7 }, undefined]);

  await drained();
  await report('b');
  assert.is((await status()).reboot?.now?.sinceMs, 7);

  state.window = 'Sun 03:00-05:00 UTC';
  await exchangeHostReport(sources, { nodeName: 'c', incarnation: 1, facts: { bootId: 'old', needsReboot: true } }, signal);
  assert.equal((await status()).window, { setting: state.window, isOpen: false, needy: ['c'] });
});

test('only a dry run gets a plan that cannot start now', async () => {
  const { handlers, drained } = await cluster();
  await drained({ request: 'cancel' });
  const { plan, refusal } = await handlers['POST /reboot/plan']({ names: ['a'], isDryRun: true }, signal);
  assert.equal(plan, [{ node: 'a', effects: [] }]);
  assert.match(refusal ?? '', '--status');
  assert.is(await outcome(handlers['POST /reboot/plan']({ names: ['a'] }, signal)), 'RebootRefused');
});

test.run();
