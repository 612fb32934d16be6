/** A container's readiness reaches Services whatever its pod worker is busy with. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { ContainerRun } from '../../../../src/agent/pod-facts/record.ts';
import { Waker } from '../../../../src/agent/pod-facts/waker.ts';
import { ContainerRuns, type ContainerRunsOptions } from '../../../../src/agent/pods/container-runs.ts';
import { systemClock as clock } from '../../../../src/lib/time/clock.ts';
import type { Container, Pod } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';

const bundle = mkdtempSync(join(tmpdir(), 'kontiki-readiness-'));
writeFileSync(join(bundle, 'config.json'), '{"process":{"env":[]}}');
test.after(() => rmSync(bundle, { recursive: true }));

test('readiness is published while the image of a debug container is pulled', async () => {
  const app = { name: 'app', image: 'a', readinessProbe: { exec: { command: ['x'] } } } as Container;
  const pod = { metadata: { uid: 'u' }, spec: { containers: [app], ephemeralContainers: [{ name: 'look', image: 'b' }] } };
  const waker = new Waker(clock);
  let published = 0;
  const stop = new AbortController();
  const pulling = Promise.withResolvers<never>();
  const runs = new ContainerRuns({
    context: {
      ...{ pod: () => pod, record: { containers: {} }, paths: { bundle: () => bundle }, waker, values: () => ({}) },
      ...{ address: () => undefined, publish: () => published++ },
    },
    parts: {
      options: {},
      ...{ clock, events: { record: () => undefined }, images: { pull: () => pulling.promise } },
      composeRoots: { restore: (launch: { pull: () => unknown }) => launch.pull() },
      runtime: { exec: async () => ({ exitCode: 0, output: '', ran: true }) },
    },
    ...{ setup: {}, objects: { secret: () => undefined } },
  } as unknown as ContainerRunsOptions);
  const starts = [{ container: 'look', attempt: 0 }];
  const acting = runs.act({ starts, stops: false, waiting: {}, finished: false }, stop.signal);
  const woken = waker.sleep(waker.count, clock.wallMs() + 10_000, stop.signal);
  runs.probes.begin(pod as unknown as Pod, app, { startedAtMs: 0, attempt: 0 } as ContainerRun, { adopted: false });
  await woken;
  assert.equal([runs.probes.ready('app'), published], [true, 1]);
  runs.probes.stopAll();
  pulling.reject(new Error('enough'));
  assert.is(await acting, false);
});

test.run();
