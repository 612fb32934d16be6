/** How the agent handles a writer, given the record in the cluster. The replica process is a recording fake. */

import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { changedReplicaRecord, type ReplicaRecord } from '../../../../src/machinery/volumes/replica-record.ts';
import { Mirrors } from '../../../../src/storage/replication/agent/mirrors.ts';
import { linuxReplicaFiles } from '../../../../src/storage/replication/linux/replica-files.ts';
import { isUsable } from '../../../../src/storage/replication/protocol/history.ts';
import { watchedLoops } from '../../../support/failing-loops.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { replicatedVolume } from '../../machinery/volumes/replicated-volume.ts';

const test = suite('the agent and its writer');
const saved: ReplicaRecord = { wanted: 2, step: 5, term: 1, writer: 'a', current: ['a', 'b'], behind: {}, line: 1 };
const struck = changedReplicaRecord(saved, { type: 'strike', term: 1, nodes: ['b'], at: '2026-12-27T00:00:00.000Z' })!;

/** Whether node a stops a writer that has the record `struck`. */
async function stops(inInformer: ReplicaRecord, inCluster: ReplicaRecord): Promise<boolean> {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const served = [{ file: 'pv-data.ext4', copies: { ...struck, equal: undefined }, progress: {}, isStopped: false }];
  const responses: Record<string, unknown> = { served, keep: true, look: { term: 1, line: 1, common: 1 } };
  const called: string[] = [];
  const call = async (name: string) => called.push(name) && responses[name];
  const mirrors = new Mirrors({
    files: linuxReplicaFiles,
    nodeName: 'a',
    process: { hasReplicas: true, mountsDir: '/nonexistent', respond() {}, call, served: async () => served },
    client: { get: async () => replicatedVolume('data', inCluster) },
    ...{ clock, logger: silentLogger, signal: stop.signal },
  } as never);
  const volume = replicatedVolume('data', inInformer);
  volume.metadata.creationTimestamp = new Date(clock.wallMs()).toISOString();
  mirrors.use({ onChange() {}, list: () => [volume] } as never);
  const ended = mirrors.start(stop.signal);
  await clock.advance(6_000);
  stop.abort();
  await ended;
  return called.includes('fail');
}

test('a writer goes on while the informer lags', async () => {
  assert.not.ok(await stops(saved, struck));
  assert.not.ok(await stops(struck, struck));
});

test('a writer is stopped when the cluster was restored under it, also if both records have the same step', async () => {
  const restored = changedReplicaRecord(saved, { type: 'restore' })!;
  for (const record of [restored, { ...restored, step: 2 }]) assert.ok(await stops(record, record));
});

test('a term for a resync that fails to start is retried at the next full reconciliation, not at each change', async () => {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const volume = replicatedVolume('data', { ...struck, writer: undefined });
  volume.metadata.creationTimestamp = new Date(clock.wallMs()).toISOString();
  const ready = { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  const { logger, failing } = watchedLoops(clock);
  let starts = 0;
  const call = async (name: string) => {
    if (name === 'served') return [];
    if (name === 'keep') throw new Error(`start ${++starts} fails`);
  };
  const mirrors = new Mirrors({
    files: linuxReplicaFiles,
    nodeName: 'a',
    process: { hasReplicas: true, mountsDir: '/nonexistent', respond() {}, call, served: async () => [] },
    client: { get: async () => ready },
    ...{ clock, logger, signal: stop.signal },
  } as never);
  let onChange!: (change: object) => void;
  mirrors.use({ onChange: (listener: never) => (onChange = listener), list: () => [volume] } as never);
  const ended = mirrors.start(stop.signal);
  for (let change = 0; change < 10; change++) {
    onChange({ type: 'modified', object: volume });
    await clock.advance(100);
  }
  const atFirst = starts;
  assert.equal(failing(), ['start 1 fails']);
  await clock.advance(5_000);
  stop.abort();
  await ended;
  assert.equal([atFirst, starts], [1, 2]);
});

test('other nodes learn that a replica is lost while only the writer has its deleted file open', async () => {
  const isOffered = async (size: number | undefined) => {
    const mirrors = new Mirrors({
      files: { sizeOf: async () => size },
      process: {
        hasReplicas: true,
        dir: '/replicas',
        respond() {},
        call: async (name: string) => (name === 'unsaved' ? [] : { term: 1, line: 1, common: 1 }),
      },
      client: { get: async () => replicatedVolume('data', saved) },
    } as never);
    return isUsable(await mirrors.stateOf('data'));
  };
  assert.equal([await isOffered(1 << 20), await isOffered(undefined)], [true, false]);
});

test("a pod needs no lease for an earlier PVC's retained volume, unless it may be using that", async () => {
  const pod: Pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'db', namespace: 'shop' },
    spec: { containers: [], volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
  };
  const volumeOf = (name: string, phase: string, writer?: string): PersistentVolume => {
    const volume = replicatedVolume(name, { current: ['a', 'b'], writer });
    return { ...volume, spec: { ...volume.spec, claimRef: { namespace: 'shop', name: 'data' } }, status: { phase } };
  };
  const knowing = (...volumes: PersistentVolume[]) => {
    const unreachable = () => Promise.reject(new Error('unreachable'));
    const process = { hasReplicas: true, respond() {}, call: unreachable };
    const mirrors = new Mirrors({ nodeName: 'a', process, client: { get: unreachable } } as never);
    mirrors.use({ isSynced: true, list: () => volumes, addIndex() {}, byIndex: () => volumes } as never);
    return mirrors;
  };
  const retained = volumeOf('old', 'Released');
  const present = volumeOf('new', 'Bound', 'a');
  const both = ['pv-old.ext4', 'pv-new.ext4'];

  assert.equal(knowing(retained, present).leasedFilesOf(pod), ['pv-new.ext4']);
  assert.not.ok(knowing(retained, { ...present, metadata: { name: 'unreplicated' } }).isNeededBy(pod));

  assert.ok(knowing(retained).isNeededBy(pod), 'no successor');
  assert.equal(knowing(volumeOf('old', 'Released', 'a'), present).leasedFilesOf(pod), both, 'written here');

  const lagging = knowing(retained, present);
  await Promise.allSettled([lagging.using('pv-old', async () => undefined)]);
  assert.equal(lagging.leasedFilesOf(pod), both, 'bound again');
});

test.run();
