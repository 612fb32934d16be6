/** How long a deleted pod keeps running for the clients of its Services. */

import * as assert from 'uvu/assert';
import { drainEndpoints, timeoutMs, withdrawalMs, withdrawEndpoints } from '../../../../src/agent/pods/endpoint-drain.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { EndpointSlice, Pod } from '../../../../src/machinery/kinds/types.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const pod = { metadata: { name: 'web', namespace: 'default', uid: 'u1' } } as Pod;
const slice = (conditions: object, uid = 'u1', resourceVersion = '7') =>
  ({
    metadata: { namespace: 'default', resourceVersion },
    endpoints: [{ addresses: ['10.0.0.1'], targetRef: { uid }, conditions }],
  }) as never;

/**
 * Simulated milliseconds until the pod may be stopped, if its slices change after `changeMs` and all nodes have synced after
 * `othersMs`.
 */
async function waited(
  before: EndpointSlice[],
  changeMs: number,
  after: EndpointSlice[],
  othersMs = 0,
  of = pod,
): Promise<number> {
  const clock = new ManualClock();
  const awaitEndpointSync = async (revision: number, signal: AbortSignal) => {
    assert.is(revision, 7);
    if (clock.monotonicMs() < othersMs) await delay(clock, othersMs - clock.monotonicMs(), signal);
  };
  let endedMs: number | undefined;
  const slices = () => (clock.monotonicMs() >= changeMs ? after : before);
  void drainEndpoints(of, { slices, awaitEndpointSync, clock }, new AbortController().signal).then(() => {
    endedMs = clock.monotonicMs();
  });
  await clock.until(() => endedMs !== undefined, 'the pod has departed');
  return endedMs!;
}

test('a pod is stopped once no Service routes new connections to it', async () => {
  const ready = slice({ ready: true, terminating: false });
  const leaving = slice({ ready: false, serving: true, terminating: true });
  assert.is(await waited([], 0, []), 0, 'no service has it');
  assert.is(await waited([slice({ ready: true }, 'u2')], 0, [slice({ ready: true }, 'u2')]), 0, 'a service has another pod');
  const evicted = slice({ ready: false, serving: false, terminating: true });
  assert.ok((await waited([evicted], 0, [evicted], 700)) > 700, 'the proxies of a node that returns still route to it');
  const soon = await waited([ready], 100, [leaving]);
  assert.ok(soon > 100 && soon < 400, `others need time to act: ${soon} ms`);
  const known = await waited([leaving], 0, [leaving], 700);
  assert.ok(known > 700 && known < 1_000, `others may still lead clients to a pod that is known to leave: ${known} ms`);
  for (const [slices, othersMs] of [[[ready], 0] as const, [[leaving], 60_000] as const]) {
    const late = await waited([...slices], 60_000, [], othersMs);
    assert.ok(late <= timeoutMs + 200, `it does not wait for ever: ${late} ms`);
  }
  const short = { metadata: { ...pod.metadata, deletionGracePeriodSeconds: 2 } } as Pod;
  assert.ok((await waited([leaving], 0, [leaving], 60_000, short)) <= 1_200, "a short grace period is mostly the program's");
});

test('a stopped pod keeps its network while a Service has no other pod and still routes to it', async () => {
  const leaving: EndpointSlice = slice({ ready: false, serving: true, terminating: true });
  const ended = slice({ ready: false, serving: false, terminating: true });
  /** Simulated milliseconds until its network may go, if its slice is `after` from its report on. */
  async function kept(before: EndpointSlice, after: EndpointSlice) {
    const clock = new ManualClock();
    let [current, isOver] = [before, false];
    const parts = { slices: () => [current], awaitEndpointSync: () => delay(clock, 50), clock };
    const report = () => {
      current = after;
    };
    const withdrawn = withdrawEndpoints(pod, report, parts, new AbortController().signal).then(() => {
      isOver = true;
      return clock.monotonicMs();
    });
    await clock.until(() => isOver, 'the pod is withdrawn');
    return withdrawn;
  }

  assert.is(await kept(leaving, ended), 50);
  assert.is(await kept(leaving, leaving), withdrawalMs);
  assert.is(await kept(ended, ended), 0);
  assert.is(await kept({ ...leaving, endpoints: [...leaving.endpoints!, { addresses: ['10.0.0.2'] }] }, ended), 0);
});

test.run();
