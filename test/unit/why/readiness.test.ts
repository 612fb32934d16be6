/** When lost readiness is a cause. test/system/why/reports.test.ts has a real probe that flaps. */
import * as assert from 'uvu/assert';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { limitFindings } from '../../../src/why/diagnosis/limits.ts';
import { Sources, type SourcesOptions } from '../../../src/why/sources.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('lost readiness');
const nowMs = Date.UTC(2030, 0);
const ago = (seconds: number) => new Date(nowMs - seconds * 1_000).toISOString();

/** The times are in seconds. Without `readyFor`, it is unready. */
function podOf(name: string, { runsFor = 3_600, readyFor = 0, owner = name, restartPolicy = 'Always' }): Pod {
  const ready = { type: 'Ready', status: readyFor ? 'True' : 'False', lastTransitionTime: ago(readyFor || 300) };
  return {
    metadata: { name, namespace: 'web', uid: name, ownerReferences: [{ kind: 'ReplicaSet', uid: owner, controller: true }] },
    spec: { nodeName: 'a', restartPolicy, containers: [{ name: 'app' }] },
    status: { conditions: [ready], containerStatuses: [{ name: 'app', state: { running: { startedAt: ago(runsFor) } } }] },
  } as Pod;
}

async function verdict(readinessLosses: number, pod: Pod, ...others: Pod[]): Promise<string> {
  const counters = { name: 'app', oomKills: { recent: 0, total: 0 }, cpuPeriods: { all: 0, throttled: 0 }, readinessLosses };
  const sources = new Sources({
    client: { list: async () => ({ items: [pod, ...others] }), create: async () => ({ status: { allowed: true } }) },
    callAgent: async () => [{ uid: pod.metadata.uid, containers: [counters], fullVolumes: [] }],
    records: () => [],
    nowMs,
    signal: new AbortController().signal,
  } as unknown as SourcesOptions);

  const { causes = [], notes = [] } = await limitFindings(pod, sources);
  return [...causes.map(({ code }) => code), ...notes.map(() => 'note')].join();
}

test('a container flaps from its third loss on', async () => {
  const blog = podOf('blog', { readyFor: 5 });
  assert.equal([await verdict(0, blog), await verdict(2, blog), await verdict(3, blog)], ['', 'note', 'readiness-flaps']);
  assert.is(await verdict(3, podOf('blog', {})), 'readiness-flaps');
});

test('flapping has ended once the pod stays ready much longer than it did', async () => {
  assert.is(await verdict(30, podOf('blog', { readyFor: 20 })), 'readiness-flaps');
  assert.is(await verdict(30, podOf('blog', { readyFor: 90 })), 'note');
  assert.is(await verdict(3, podOf('blog', { readyFor: 150 })), 'readiness-flaps');
  assert.is(await verdict(5, podOf('blog', { runsFor: 120, readyFor: 90 })), 'note');
});

test('outages that end when a server is back are no flapping', async () => {
  const database = podOf('database', { runsFor: 60, readyFor: 45 });
  assert.is(await verdict(3, podOf('blog', { readyFor: 40 }), database), 'note');
  assert.is(await verdict(3, podOf('blog', { readyFor: 45 }), database), 'note');
  assert.is(await verdict(4, podOf('blog', { readyFor: 5 }), database), 'readiness-flaps');
  assert.is(await verdict(4, podOf('blog', {}), database), 'readiness-flaps');
});

test('no other pod excuses flapping', async () => {
  const others = [
    podOf('sibling', { runsFor: 60, readyFor: 45, owner: 'blog' }),
    podOf('job', { runsFor: 60, readyFor: 45, restartPolicy: 'Never' }),
    podOf('later', { runsFor: 60, readyFor: 20 }),
    podOf('flapping', { runsFor: 1_800, readyFor: 45 }),
    podOf('unready', { runsFor: 60 }),
  ];
  for (const other of others)
    assert.is(await verdict(3, podOf('blog', { readyFor: 40 }), other), 'readiness-flaps', other.metadata.name);

  const older = podOf('older', { runsFor: 400, readyFor: 45 });
  assert.is(await verdict(3, podOf('blog', { runsFor: 300, readyFor: 40 }), older), 'readiness-flaps');
});

test.run();
