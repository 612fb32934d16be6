import * as assert from 'uvu/assert';
import { differingFromWriter } from '../../../../src/cli/volumes/replica-checks.ts';
import { unresolvedReplicas } from '../../../../src/cluster/problems/detectors/volumes.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import {
  initialReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../../../src/machinery/volumes/replica-record.ts';
import {
  differingReplicas,
  lastScrub,
  replicatedSince,
  scrubIntervalMs,
  scrubOf,
  scrubProgress,
  scrubRequest,
} from '../../../../src/machinery/volumes/replica-status.ts';
import { Scrubber } from '../../../../src/storage/replication/verification/scrubber.ts';
import { watchedLoops } from '../../../support/failing-loops.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('scrubbing');
const copies = { ...initialReplicaRecord('a', 2), current: ['a', 'b'] };

/** A volume of three slices. `damaged`: the slice in which the replicas differ. */
function world({ ageMs, damaged, failing }: { ageMs: number; damaged?: number; failing?: number }) {
  const clock = new ManualClock(0);
  const annotations: Record<string, string> = {
    [replicaRecordAnnotation]: replicaRecordText(copies),
    [replicatedSince]: '1.1.0',
  };
  const metadata = { name: 'v', annotations, creationTimestamp: new Date(-ageMs).toISOString() };
  const volume = {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata,
    spec: { csi: localSource('v', 'a') },
  } as PersistentVolume;
  const loops = watchedLoops(clock);
  const slices: number[] = [];
  const events: string[] = [];
  const scrubber = new Scrubber({
    nodeName: 'a',
    volumes: () => [volume],
    async scrub(_, { from }) {
      if (slices.push(from) - 1 === failing) throw new Error('the connection has ended');
      const differing = { b: from === damaged ? 1 << 20 : 0 };
      return { next: from < 2 ? from + 1 : undefined, differing, coversAllData: true };
    },
    async annotate(_, changes) {
      for (const [key, value] of Object.entries(changes)) {
        if (value === null) delete annotations[key];
        else annotations[key] = value;
      }
    },
    warn: (_, reason) => events.push(reason),
    clock,
    logger: loops.logger,
  });
  void scrubber.run(new AbortController().signal);
  const pass = (ms: number) => clock.advance(ms);
  const alerts = () =>
    unresolvedReplicas([{ claim: 'shop/data', record: replicaRecordOf(volume)!, volume }]).map(({ name }) => name);
  return { clock, scrubber, volume, annotations, slices, events, pass, alerts, loops };
}

test('a volume is scrubbed once when its interval is over', async () => {
  const { slices, pass, alerts } = world({ ageMs: scrubIntervalMs - 60_000 });
  await pass(50_000);
  assert.equal(slices, []);
  await pass(200_000);
  assert.equal([slices, alerts()], [[0, 1, 2], []]);
});

test('a requested scrub resumes where it was interrupted', async () => {
  const { volume, annotations, slices, pass } = world({ ageMs: 0, failing: 1 });
  annotations[scrubRequest] = 'now';
  await pass(200_000);
  assert.equal([slices, scrubOf(volume, lastScrub)?.request], [[0, 1, 1, 2], 'now']);
});

test('a difference raises an alert until a person has chosen a replica', async () => {
  const { volume, annotations, events, pass, alerts } = world({ ageMs: scrubIntervalMs, damaged: 1 });
  await pass(200_000);
  assert.equal([differingReplicas(volume), events, alerts()], [['a', 'b'], ['ReplicasDiffer'], ['ReplicasDiffer']]);
  annotations[replicaRecordAnnotation] = replicaRecordText({ ...copies, line: 2 });
  assert.equal(alerts(), []);
});

const ofEarlierRelease = { line: 1, writer: 'a', differing: { b: 0 }, offset: 2, at: new Date(0).toISOString() };

test('a volume of an earlier release is scrubbed at once and from its start, whatever that release has scrubbed', async () => {
  for (const annotation of [undefined, lastScrub, scrubProgress]) {
    for (const coverage of [undefined, 'marked', 'completed']) {
      const { annotations, slices, pass } = world({ ageMs: 0 });
      delete annotations[replicatedSince];
      if (annotation) annotations[annotation] = JSON.stringify({ ...ofEarlierRelease, coverage });
      await pass(200_000);
      assert.equal(slices, [0, 1, 2]);
    }
  }
  assert.throws(() => differingFromWriter(ofEarlierRelease));
});

test('a node without replicated volumes sets no timer until it gets one', async () => {
  const { clock, scrubber, annotations, slices, pass } = world({ ageMs: 0 });
  annotations[replicaRecordAnnotation] = replicaRecordText({ ...copies, writer: 'b' });
  annotations[scrubRequest] = 'now';
  await pass(60_000);
  assert.equal([clock.timers, slices], [0, []]);

  annotations[replicaRecordAnnotation] = replicaRecordText({ ...copies, writer: 'a' });
  scrubber.wake();
  await pass(1_000);
  assert.equal(slices, [0]);
});

test('a scrub that fails is a failing loop, until it goes on or its volume is deleted', async () => {
  for (const isDeleted of [false, true]) {
    const { volume, pass, loops } = world({ ageMs: scrubIntervalMs * 2, failing: 0 });
    await pass(5_000);
    assert.equal(loops.failing(), ['the connection has ended']);

    if (isDeleted) volume.metadata.deletionTimestamp = new Date(0).toISOString();
    await pass(15_000);
    assert.equal(loops.failing(), []);
  }
});

test.run();
