/** What node b reports, through the API's admission, to alerts, `why` and `volume list`. */

import * as assert from 'uvu/assert';
import { refusalOf } from '../../../../src/api/admission/nodes/volume-replicas.ts';
import { replicasCell } from '../../../../src/cli/volumes/volume-replicas-text.ts';
import { overwrittenDifferences } from '../../../../src/cluster/problems/detectors/volumes.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import { listedReplicas } from '../../../../src/machinery/volumes/listed-replicas.ts';
import { replicaRecordOf } from '../../../../src/machinery/volumes/replica-record.ts';
import { hungNodesOf, keptDifferences } from '../../../../src/machinery/volumes/replica-status.ts';
import { ReplicaReports, repeatEventMs } from '../../../../src/storage/replication/agent/replica-reports.ts';
import type { ServedVolume } from '../../../../src/storage/replication/process/process-calls.ts';
import { describeReplicas } from '../../../../src/why/volumes/volume-replicas.ts';
import { watchedLoops } from '../../../support/failing-loops.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { replicatedVolume } from '../../machinery/volumes/replicated-volume.ts';

function annotated(volume: PersistentVolume, changes: Record<string, string | null>): PersistentVolume {
  const entries = Object.entries({ ...volume.metadata.annotations, ...changes }).filter(([, text]) => text !== null);
  return { ...volume, metadata: { ...volume.metadata, annotations: Object.fromEntries(entries) as Record<string, string> } };
}

function nodeWith(volume: PersistentVolume, served?: Partial<ServedVolume>, isUnsupported = false) {
  const node = { volume, keepsFiles: false, isRefused: false, events: [] as string[], clock: new ManualClock() };
  const copies = replicaRecordOf(volume)!;
  const all = served ? [{ file: 'pv-data.ext4', copies, progress: {}, isStopped: false, ...served }] : [];
  const { logger, failing } = watchedLoops(node.clock);
  const unsaved: string[] = [];
  const call = async () => unsaved as never;
  const reports = new ReplicaReports({
    ...{ nodeName: 'b', clock: node.clock, logger },
    process: { dir: '/agent/volume-copies', hasReplicas: true, isUnsupported, served: async () => all, call },
    files: { hasEntries: async () => node.keepsFiles, sizeOf: async () => undefined },
    warn: (_, reason) => node.events.push(reason),
    records: {
      async annotate(before, changes) {
        const after = annotated(before, changes);
        if (node.isRefused || refusalOf('b', before, after)) throw new Error('forbidden');
        node.volume = after;
      },
    },
  });
  return Object.assign(node, { reports, failing, unsaved, publish: () => reports.publish([node.volume]) });
}

const followed = replicatedVolume('data', { current: ['a', 'b'] });
const alertsOf = (volume: PersistentVolume) =>
  overwrittenDifferences([{ claim: 'shop/data', record: replicaRecordOf(volume)!, volume }]).map(({ name }) => name);

test('kept differences are reported until their files are removed', async () => {
  const node = nodeWith(followed);
  node.keepsFiles = true;
  await node.publish();
  await node.publish();
  assert.equal([node.events, alertsOf(node.volume)], [['ReplicaDifferencesKept'], ['ReplicaDifferencesKept']]);
  assert.match(describeReplicas(node.volume, ['a', 'b'], 0).fixes.join(), '/agent/volume-differences/pv-data.ext4');

  node.keepsFiles = false;
  await node.publish();
  assert.equal([node.volume, alertsOf(node.volume)], [followed, []]);
});

test('their Event is repeated, and does not depend on an API server that accepts the annotation', async () => {
  const node = Object.assign(nodeWith(followed), { keepsFiles: true, isRefused: true });
  await node.publish();
  await node.clock.advance(repeatEventMs);
  await node.publish();
  assert.is(node.events.length, 2);
});

test('a follower changes only its own entry, and a node without a replica only withdraws it', () => {
  const keeping = (entries: object, more = {}) => annotated(followed, { [keptDifferences]: JSON.stringify(entries), ...more });
  const before = keeping({ c: '/c' });
  assert.not.ok(refusalOf('b', before, keeping({ b: '/b', c: '/c' })));
  assert.not.ok(refusalOf('c', before, followed));

  assert.ok(refusalOf('b', before, keeping({ b: '/b' })));
  assert.ok(refusalOf('b', before, keeping({ b: '/b', c: '/c' }, { other: 'x' })));
  assert.ok(refusalOf('b', before, keeping({ b: '/b'.repeat(10_000), c: '/c' })));
  assert.ok(refusalOf('c', followed, before));
});

test("the list shows a resync's progress, and the time left once that is known", async () => {
  const late = { since: '2026-12-27T00:00:00Z', mixed: true };
  const volume = replicatedVolume('data', { wanted: 3, current: ['b'], behind: { a: late, c: late } });
  const node = nodeWith(volume, { progress: { a: 0.625, c: 0 }, secondsLeft: { a: 200 } });
  await node.publish();
  assert.is(replicasCell(listedReplicas(node.volume)!, 0), '1/3 b; a 62 %, 3m20s left; c 0 %');
});

test('a hung disk is published, and withdrawn if the process does not report it', async () => {
  const node = nodeWith(replicatedVolume('data', { current: ['b'] }), { hung: ['a'] });
  await node.publish();
  assert.equal(hungNodesOf(node.volume), ['a']);

  const earlier = nodeWith(node.volume, {});
  await earlier.publish();
  assert.equal(hungNodesOf(earlier.volume), []);
});

test('the agent reports the deleted file of an only replica for an unsupported process', async () => {
  const node = nodeWith(replicatedVolume('data', { current: ['b'] }), {}, true);
  await node.publish();
  assert.equal(node.events, ['ReplicaFileDeleted']);
});

test('a resync that fails, and a deleted file that cannot be saved, are failing loops while they last', async () => {
  const failures: Record<string, string> = { a: 'no space' };
  const node = nodeWith(followed, { failures });
  node.unsaved.push('pv-data.ext4');
  node.reports.onRescue(followed, { type: 'failed', why: 'free 1 GiB' });
  await node.publish();
  assert.match(node.failing().join(), /^free 1 GiB.*,no space$/);

  delete failures.a;
  node.unsaved.pop();
  await node.publish();
  assert.equal(node.failing(), []);
});

test.run();
