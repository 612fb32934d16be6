import * as assert from 'uvu/assert';
import type { ContainerRun, PodPaths } from '../../../../../src/agent/pod-facts/record.ts';
import { PodProbes, type ProbeParts } from '../../../../../src/agent/pods/probes/probes.ts';
import { delay } from '../../../../../src/lib/time/clock.ts';
import type { Container, Pod, Probe } from '../../../../../src/machinery/kinds/types.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

interface Server {
  /** Whether it responds, by the time since its start. */
  isUp(ms: number): boolean;
  kind?: 'readinessProbe' | 'startupProbe' | 'livenessProbe';
  probe?: Probe;
  attemptMs?: number;
  containers?: number;
  /** What an earlier agent has recorded. */
  probed?: ContainerRun['probed'];
}

/** What happens in a server's first minute. */
async function firstMinute({ isUp, kind = 'readinessProbe', probe, attemptMs = 0, containers = 1, probed }: Server) {
  const clock = new ManualClock();
  const startMs = clock.monotonicMs();
  const nowMs = () => clock.monotonicMs() - startMs;
  const seen = { attempts: [] as number[], events: [] as number[], changes: [] as number[], restarts: [] as number[] };
  const parts = {
    clock,
    events: { record: () => seen.events.push(nowMs()) },
    composeServicesOf: () => [],
    async tcpProbe() {
      seen.attempts.push(nowMs());
      if (attemptMs > 0) await delay(clock, attemptMs);
      return isUp(nowMs()) ? { ok: true, message: '' } : { ok: false, message: 'refused' };
    },
  } as unknown as ProbeParts;
  const probes = new PodProbes({
    parts,
    paths: {} as PodPaths,
    address: () => '10.0.0.1',
    onChange: () => seen.changes.push(nowMs()),
    onUnhealthy: () => seen.restarts.push(nowMs()),
  });

  for (let index = 0; index < containers; index++) {
    const container = { name: `c${index}`, [kind]: { tcpSocket: { port: 80 }, ...probe } } as Container;
    const run = { startedAtMs: clock.wallMs(), probed } as ContainerRun;
    probes.begin({ metadata: { name: 'p' } } as Pod, container, run, { adopted: probed !== undefined });
  }
  await clock.advance(59_999);
  probes.stopAll();
  await clock.advance(attemptMs);
  return seen;
}

const everyPeriod = [0, 10_000, 20_000, 30_000, 40_000, 50_000];

test('a container is ready soon after its server is, and is then probed once a period', async () => {
  for (const upMs of [50, 300, 2_000, 15_000]) {
    const { attempts, changes } = await firstMinute({ isUp: (ms) => ms >= upMs });
    const [readyMs = Number.NaN] = changes;
    assert.ok(readyMs <= Math.max(upMs + 100, upMs * 1.25), `up at ${upMs}, ready at ${readyMs}`);
    assert.is(Math.round(attempts[attempts.indexOf(readyMs) + 1]! - readyMs), 10_000);
  }
});

test('extra attempts record no Events, and end', async () => {
  const { attempts, events } = await firstMinute({ isUp: () => false });
  assert.equal(events.map(Math.round), everyPeriod);
  assert.ok(attempts.length < 35, `${attempts.length} attempts`);
  assert.is(attempts.filter((ms) => ms > 39_000).length, 2);
});

test('the initial delay and the success threshold hold', async () => {
  const probe = { initialDelaySeconds: 5, successThreshold: 2 };
  const { attempts, changes } = await firstMinute({ isUp: (ms) => ms >= 5_050, probe });
  assert.equal([attempts.slice(0, 3), changes], [[5_000, 5_100, 15_100], [15_100]]);
});

test('failures that count towards a threshold are a period apart', async () => {
  for (const kind of ['startupProbe', 'livenessProbe'] as const)
    assert.equal((await firstMinute({ isUp: () => false, kind })).restarts, [20_000]);
  assert.equal((await firstMinute({ isUp: (ms) => ms === 0 })).attempts, everyPeriod);
  assert.equal((await firstMinute({ isUp: () => false, probed: { ready: true, started: true } })).changes, [20_000]);
});

test('extra attempts take a small share of the time, however many containers start', async () => {
  for (const containers of [1, 10, 100]) {
    const { attempts, events } = await firstMinute({ isUp: () => false, attemptMs: 200, containers });
    const extraMs = (attempts.length - events.length) * 200;
    assert.ok(extraMs <= 40_000 / 3, `${extraMs} ms for ${containers} containers`);
  }
});

test.run();
