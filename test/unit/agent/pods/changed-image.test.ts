/** Correcting a pod's image skips the back-off of the wrong one. */

import * as assert from 'uvu/assert';
import { planPod } from '../../../../src/agent/pod-facts/plan.ts';
import { podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { Waker } from '../../../../src/agent/pod-facts/waker.ts';
import { ContainerRuns, type ContainerRunsOptions } from '../../../../src/agent/pods/container-runs.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

test('a container whose image cannot be pulled is tried at once with another', async () => {
  const clock = new ManualClock();
  const pulled: string[] = [];
  const pull = async (reference: string) => {
    pulled.push(reference);
    throw new Error('not found');
  };
  const podWith = (image: string) =>
    ({ metadata: { name: 'p', uid: 'u' }, spec: { containers: [{ name: 'app', image }] } }) as unknown as Pod;
  let pod = podWith('wrong');
  const record = { containers: {} };
  const runs = new ContainerRuns({
    context: { pod: () => pod, record, paths: podPaths('/nowhere', 'u'), waker: new Waker(clock), values: () => ({}) },
    parts: {
      options: {},
      clock,
      images: { pull },
      composeRoots: { restore: (launch: { pull: () => unknown }) => launch.pull() },
      events: { record: () => undefined },
    },
    setup: {},
    objects: { secret: () => undefined },
  } as unknown as ContainerRunsOptions);
  const signal = new AbortController().signal;
  const step = async (objectsChanged: boolean) => {
    const plan = planPod(pod.spec!, { record, podLabel: 'p', nowMs: clock.wallMs(), started: () => true });
    runs.waits.follow(plan, objectsChanged);
    await runs.act(plan, signal);
    return runs.waits.reasons.app?.reason;
  };
  assert.is(await step(false), 'ErrImagePull');
  await clock.advance(1_000);
  assert.is(await step(false), 'ImagePullBackOff');
  pod = podWith('right');
  assert.is(await step(true), 'ErrImagePull');
  assert.equal(pulled, ['wrong', 'right']);
});

test.run();
