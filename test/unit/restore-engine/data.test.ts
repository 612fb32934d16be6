import * as assert from 'uvu/assert';
import type { LeftOut } from '../../../src/backup/choice/left-out.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { nodes, persistentVolumes, pods } from '../../../src/machinery/resources/resources.ts';
import { localSize, localSource } from '../../../src/machinery/volumes/local.ts';
import type { RunningRestore } from '../../../src/restore-engine/full/context.ts';
import { restoreData } from '../../../src/restore-engine/full/data.ts';
import { test } from '../../support/uvu.ts';

/** Restores a cluster with the node `present`. */
function restoreOf(
  planned: { name: string; formerNode: string; claim: string; isReleased?: boolean }[],
  isOnDisk: boolean,
  leftOut: Partial<LeftOut>[] = [],
  running: object[] = [],
) {
  const volumes = planned.map(({ name, formerNode }) => ({
    metadata: { name, annotations: { [localSize]: '1' } },
    spec: { csi: localSource(name, formerNode) },
  }));
  const objects = new Map<object, object[]>([
    [nodes, [{ metadata: { name: 'present' } }]],
    [persistentVolumes, volumes],
    [pods, running],
  ]);
  const restore = {
    api: {
      clock: systemClock,
      client: { list: async (resource: object) => ({ items: objects.get(resource) ?? [] }) },
      request: async () => isOnDisk,
    },
    plan: { startedMs: 0, nodes: [], leftOut, volumes: planned },
    choices: { backup: [], file: [] },
    timeoutMs: 0,
    progress: () => undefined,
  };
  return restoreData(restore as unknown as RunningRestore);
}

/** Of one volume that has no backup. */
async function outcome(formerNode: string, isOnDisk: boolean, leftOut?: Partial<LeftOut>[]) {
  const { volumes, isComplete } = await restoreOf([{ name: 'db', claim: 'default/db', formerNode }], isOnDisk, leftOut);
  return [volumes[0]?.state, isComplete];
}

test('a restore is complete when a node still has a volume without backups', async () => {
  assert.equal(await outcome('present', true), ['kept', true]);
});

test('a restore is incomplete when a lost volume had no backup', async () => {
  assert.equal(await outcome('destroyed', false), ['no-backup', false]);
});

test('a restore is incomplete when a node does not confirm its volume', async () => {
  assert.equal(await outcome('present', false), ['failed', false]);
});

test('a restore is incomplete when it leaves out newer data unasked', async () => {
  const isCompleteWith = async (leftOut: Partial<LeftOut>) => (await outcome('present', true, [leftOut]))[1];

  assert.not(await isCompleteWith({ claim: 'default/db', reason: 'NotInState' }));
  assert.ok(await isCompleteWith({ claim: 'default/new', reason: 'Later', isIntended: true }));
  assert.not(await isCompleteWith({ claim: 'default/db', reason: 'Missing' }), 'the file on the node may be older');
});

test("a workload's problem is that of its failed volume, but not of a Released one of that name", async () => {
  const spec = { restartPolicy: 'Always', volumes: [{ persistentVolumeClaim: { claimName: 'db' } }] };
  const pod = { metadata: { namespace: 'default', name: 'db' }, spec };
  for (const isReleased of [false, true]) {
    const planned = { name: 'db', claim: 'default/db', formerNode: 'present', isReleased };
    const { volumes, workloads } = await restoreOf([planned], false, [], [pod]);
    assert.is(workloads[0]!.problem!.includes(volumes[0]!.problem!), !isReleased);
  }
});

test.run();
