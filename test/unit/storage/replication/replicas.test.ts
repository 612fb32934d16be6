import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import {
  initialReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordText,
} from '../../../../src/machinery/volumes/replica-record.ts';
import { Replicas, type ReplicasOptions } from '../../../../src/storage/replication/agent/replicas.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const state = { term: 0, line: 1, common: 1 };

function volumeOn(node: string): PersistentVolume {
  const annotations = { [replicaRecordAnnotation]: replicaRecordText(initialReplicaRecord(node, 1)) };
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: 'db', annotations },
    spec: { csi: localSource('db', node) },
  };
}

/** What becomes of this node's replica. The cache shows the volume on another node, which has the same data. */
async function fate(
  method: 'release' | 'protect',
  { latest = volumeOn('other'), hasState = true, line = 1, isInUse = false },
): Promise<string> {
  const actions: string[] = [];
  const responses = { look: hasState ? { ...state, line } : undefined, rest: !isInUse, unsaved: [] };
  const options = {
    nodeName: 'own',
    process: { hasReplicas: true, dir: 'replicas', mountsDir: 'volumes', call: async (name: 'look' | 'rest') => responses[name] },
    files: {
      sizeOf: async (path: string) => (path === 'replicas/db.ext4' ? 1 : undefined),
      move: async () => actions.push('orphaned'),
      remove: async () => actions.push('deleted'),
    },
    records: { latest: async () => latest, survey: async () => new Map([['other', state]]), readiness: async () => true },
    warn: () => undefined,
    clock: new ManualClock(),
    logger: silentLogger,
  };

  await new Replicas(options as unknown as ReplicasOptions)[method](volumeOn('other'));
  return actions.join() || 'untouched';
}

test('an unlisted replica is deleted when another one has its data', async () => {
  assert.is(await fate('release', {}), 'deleted');
});

test('a replica stays while it is in use, or the latest record lists it', async () => {
  assert.is(await fate('release', { isInUse: true }), 'untouched');
  assert.is(await fate('release', { latest: volumeOn('own'), hasState: false }), 'untouched');
});

test('data without a state file becomes an orphan', async () => {
  for (const method of ['release', 'protect'] as const) assert.is(await fate(method, { hasState: false }), 'orphaned');
});

test('an unlisted replica of another lineage becomes an orphan', async () => {
  assert.is(await fate('release', { line: 2 }), 'orphaned');
});

test.run();
