/** A month of a node's usage, on a real disk in simulated time: retention, disk space, and what restarts lose. */
import { appendFile, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Measured } from '../../../../src/agent/usage-history/entries.ts';
import { UsageHistory } from '../../../../src/agent/usage-history/usage-history.ts';
import type { Summary } from '../../../../src/host/linux/file-systems/usage-types.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { Clock } from '../../../../src/lib/time/clock.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite<{ dir: string }>('usage history');
const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const startMs = Date.UTC(2030, 0, 1);
const mebibyte = 2 ** 20;

test.before.each(async (context) => {
  context.dir = await mkdtemp(join(tmpdir(), 'kontiki-usage-'));
});
test.after.each(({ dir }) => rm(dir, { recursive: true, force: true }));

interface Used {
  name: string;
  memory: number;
  cpu?: number;
  received?: number;
}

function measured(atMs: number, pods: readonly Used[]): Measured {
  const time = '';
  const memory = { time, usageBytes: 0, rssBytes: 0, pageFaults: 0, majorPageFaults: 0 };
  const summary = {
    node: {
      nodeName: 'n1',
      cpu: { time, usageCoreNanoSeconds: 0, usageNanoCores: 5e8 },
      memory: { ...memory, workingSetBytes: 2 ** 30 },
    },
    pods: pods.map(({ name, memory: workingSetBytes, cpu = 100, received = 0 }) => ({
      podRef: { name, namespace: 'default', uid: name },
      cpu: { time, usageCoreNanoSeconds: 0, usageNanoCores: cpu * 1e6 },
      memory: { ...memory, workingSetBytes },
      network: { time, name: 'eth0', rxBytes: received, txBytes: 0, interfaces: [] },
      volume: [
        {
          time,
          name: 'data',
          pvcRef: { name: 'data', namespace: 'default' },
          usedBytes: workingSetBytes,
          capacityBytes: 2 ** 30,
        },
      ],
    })),
  } as unknown as Summary;
  return { atMs, summary, pressures: new Map([['', { cpuPressure: 12.5 }]]) };
}

/** An agent in simulated time. `usedAt` returns what runs in each minute. */
function agentOn(dir: string, usedAt: (minute: number) => readonly Used[]) {
  let nowMs = startMs;
  let aheadMs = 0;
  const clock = { wallMs: () => nowMs + aheadMs, monotonicMs: () => nowMs } as Clock;
  const open = () =>
    new UsageHistory({
      nodeName: 'n1',
      dir,
      measure: async () => measured(clock.wallMs(), usedAt((nowMs - startMs) / minuteMs)),
      clock,
      logger: silentLogger,
    });
  let history = open();
  return {
    async run(minutes: number) {
      for (let left = minutes; left > 0; left--) {
        await history.keep();
        nowMs += minuteMs;
      }
    },
    setClock(toMs: number) {
      aheadMs = toMs;
    },
    restart(downtimeMs = 0) {
      nowMs += downtimeMs;
      history = open();
    },
    request: (name: string, sinceMs: number, points = 2_000, kind: 'nodes' | 'pods' | 'volumes' = 'pods') =>
      history.query({ kind, name, ...(kind === 'nodes' ? {} : { namespace: 'default' }), sinceMs: nowMs - sinceMs, points }),
  };
}

test('a pod that was killed for memory shows its curve up to that moment, the day after', async ({ dir }) => {
  const agent = agentOn(dir, (minute) =>
    minute <= 30 ? [{ name: 'web', memory: minute * mebibyte, received: minute * 6_400 * 60 }] : [],
  );
  await agent.run(20 * 60);
  const [web] = await agent.request('web', 24 * hourMs);
  assert.is(web?.node, 'n1');
  assert.is(web?.points.length, 30);
  assert.equal(web?.points.at(-1), {
    atMs: startMs + 30 * minuteMs,
    values: { cpu: 100, memory: 30 * mebibyte, received: 6_400, sent: 0 },
  });
  const thin = (await agent.request('web', 24 * hourMs, 144))[0]?.points ?? [];
  assert.ok(thin.length <= 5);
  assert.is(thin.at(-1)?.values.memory, 30 * mebibyte);
  assert.equal((await agent.request('data', 24 * hourMs, 2_000, 'volumes'))[0]?.points[0]?.values, {
    disk: mebibyte,
    size: 2 ** 30,
  });
  assert.is((await agent.request('n1', 24 * hourMs, 2_000, 'nodes'))[0]?.points[0]?.values.cpuPressure, 12.5);
  assert.equal(await agent.request('other', 24 * hourMs), []);
});

test('what is there for a short time only has a curve at once', async ({ dir }) => {
  const agent = agentOn(dir, (minute) => (minute < 600 ? [] : [{ name: 'new', memory: mebibyte }]));
  await agent.run(610);
  assert.is((await agent.request('new', 24 * hourMs, 120))[0]?.points.length, 10);
  assert.ok(((await agent.request('n1', 24 * hourMs, 120, 'nodes'))[0]?.points.length ?? 0) > 100);
});

test('a clock that is ahead for a minute costs that minute', async ({ dir }) => {
  const agent = agentOn(dir, () => [{ name: 'web', memory: mebibyte }]);
  await agent.run(180);
  agent.setClock(40 * 24 * hourMs);
  await agent.run(1);
  agent.setClock(0);
  await agent.run(9);
  const [web] = await agent.request('web', 4 * hourMs);
  const early = web?.points.filter(({ atMs }) => atMs < startMs + hourMs) ?? [];
  assert.ok(early.length > 50, `${early.length} points are left of the first hour`);
});

test('restarts and a kill in the middle of a write cost a minute each', async ({ dir }) => {
  const agent = agentOn(dir, () => [{ name: 'web', memory: mebibyte }]);
  await agent.run(15);
  const day = join(dir, 'day');
  const [file = ''] = await readdir(day);
  await appendFile(join(day, file), Buffer.from([40, 0, 0, 0, 1, 2, 3]));
  agent.restart();
  await agent.run(16);
  const [web] = await agent.request('web', hourMs);
  // An agent's first minute has no baseline.
  assert.is(web?.points.length, 14 + 15);
  // After 25 hours only the monthly log has them, including the ten minutes that contain the restart.
  agent.restart(25 * hourMs);
  await agent.run(3);
  const old = (await agent.request('web', 30 * hourMs))[0]?.points.filter(({ atMs }) => atMs < startMs + hourMs) ?? [];
  assert.equal(
    old.map(({ atMs }) => (atMs - startMs) / minuteMs),
    [9, 19, 29, 30],
  );
});

test('a month of 100 pods takes some megabytes, and an answer about one is as long as asked for', async ({ dir }) => {
  let state = 1;
  const noise = (most: number) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % most;
  };
  const pods = Array.from({ length: 100 }, (_, index) => ({ name: `pod-${index}`, memory: 100 * mebibyte, received: 0 }));
  const agent = agentOn(dir, () => {
    for (const pod of pods) {
      pod.memory += (noise(9) - 4) * 65_536;
      pod.received += noise(1_000_000);
    }
    return pods.map((pod) => ({ ...pod, cpu: 20 + noise(30) }));
  });
  // A few hours prove as much as a month.
  await agent.run(8 * 60);
  const bytesOf = async (log: string) => {
    const files = await readdir(join(dir, log));
    return (await Promise.all(files.map((file) => stat(join(dir, log, file))))).reduce((sum, { size }) => sum + size, 0);
  };
  const [day, month] = [await bytesOf('day'), await bytesOf('month')];
  assert.ok(day * 3 < 2 * mebibyte, `a day takes ${day * 3} bytes`);
  assert.ok(month * 3 * 30 < 6 * mebibyte, `a month takes ${month * 3 * 30} bytes`);
  assert.ok(((await agent.request('pod-7', 24 * hourMs, 100))[0]?.points.length ?? 0) <= 101);
});

test.run();
