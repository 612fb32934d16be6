import '../kernel/index.ts';
import { createHook } from 'node:async_hooks';
import { execFileSync } from 'node:child_process';
import { open, readFile } from 'node:fs/promises';
import * as assert from 'uvu/assert';
import { isLongForm } from '../../../support/long-form.ts';
import { test } from '../../../support/uvu.ts';
import { current } from '../kernel/current.ts';
import type { SimDirectory } from '../kernel/disk.ts';
import { SimDisk, SimHost, World } from '../kernel/index.ts';
import { type Plan, planOf } from '../plan.ts';
import { runPlan } from '../run.ts';
import { shrink, timeline } from '../shrink.ts';

const seconds = 30;
const repeatedSeconds = isLongForm ? seconds : 8;

// Seed 1 is in test/simulator/quick-seed.test.ts.
for (const seed of isLongForm ? [2, 3, 4] : [3]) {
  test(`seed ${seed} breaks no invariant`, async () => {
    const plan = planOf(seed, seconds * 1_000);
    if ((await runPlan(plan)).violation) throw new Error(await timeline(plan));
  });
}

test('a seed gives the same digest in a new process as after other runs, and another seed another', async () => {
  const [seven, eight] = [await runPlan(planOf(7, repeatedSeconds * 1_000)), await runPlan(planOf(8, repeatedSeconds * 1_000))];
  const printed = execFileSync(process.execPath, [
    'scripts/sim.ts',
    '--cluster',
    '--seed',
    '7',
    '--seconds',
    `${repeatedSeconds}`,
  ]);
  assert.match(printed.toString(), seven.digest);
  assert.is.not(seven.digest, eight.digest);
});

test('simulated code starts no real timer, I/O or thread pool work, not even in a restore, an upgrade or a recovery', async () => {
  // These are synchronous, or run before the next event.
  const harmless = /^(PROMISE|TickObject|Microtask|HTTP|STREAM_END_OF_STREAM|ZLIB$|DERIVEBITS)/;
  const real = new Set<string>();
  const hook = createHook({
    init(_id, type) {
      const stack = current.getStore() && !harmless.test(type) ? `${new Error(type).stack}` : undefined;
      if (stack && !/setupConnectionsTracking|freeParser|utcDate|\bcache\b/.test(stack)) real.add(stack);
    },
  }).enable();
  const steps: Plan['steps'] = [
    [0, 'create', 1],
    [0, 'restore', 1],
    [60_000, 'upgrade', 1],
    [180_000, 'recover quorum', 1],
  ];
  const { violation, reached } = await runPlan({ seed: 1, nodes: 2, witness: true, steps }).finally(() => hook.disable());
  assert.is(violation, undefined);
  assert.equal(
    steps.slice(1).map(([, name]) => reached.get(`operator: ${name}`)),
    [1, 1, 1],
  );
  assert.equal([...real], []);
});

test('a power loss keeps what was synced, and may drop the rest', async () => {
  const found = new Set<string>();
  for (let seed = 0; seed < 20; seed++) {
    const world = new World(seed);
    const host = new SimHost(world, 'h', '192.0.2.1');
    async function write(): Promise<void> {
      await using file = await open('/sim/h/file', 'w');
      await file.writeFile('synced');
      await file.sync();
      await file.writeFile(', not synced');
    }
    await world.run(() => host.spawn('writer').run(write));
    host.powerOff();
    host.powerOn();
    found.add(await world.run(() => host.spawn('reader').run(() => readFile('/sim/h/file', 'utf8'))));
  }
  assert.equal([...found].sort(), ['synced', `synced${'\0'.repeat(12)}`, 'synced, not synced']);
});

const limits = { logEntriesMax: 8, segmentBytes: 65_536, snapshotChunkBytes: 8_192, windowRevisionsMax: 16 };

test('with small limits, logs are compacted and a node that joins gets a snapshot', async () => {
  const { violation, reached } = await runPlan({ seed: 1, nodes: 1, limits, steps: [[5_000, 'join', 1]] });
  assert.is(violation, undefined);
  assert.ok(reached.has('log compacted'));
  assert.ok(reached.has('snapshot installed'));
});

for (const [directory, invariant] of [
  ['raft', 'Raft acknowledges only what is synced'],
  ['store', 'the log keeps what the state has not synced'],
] as const) {
  test(`a missing sync in ${directory}/ is found without a power loss`, async () => {
    const { sync } = SimDisk.prototype;
    SimDisk.prototype.sync = function (file) {
      const dataDir = this.root.get('kontiki') as SimDirectory | undefined;
      const files = dataDir?.get(directory) as SimDirectory | undefined;
      if (!files?.values().some((one) => one === file)) sync.call(this, file);
    };

    try {
      const { violation } = await runPlan({ seed: 1, nodes: 1, limits, steps: [] });
      assert.is(violation?.invariant, invariant);
    } finally {
      SimDisk.prototype.sync = sync;
    }
  });
}

test('disks that lose synced writes are found out, and the run is shrunk to what it needs', async () => {
  const { losePower } = SimDisk.prototype;
  SimDisk.prototype.losePower = function () {
    this.putBack(undefined);
  };
  try {
    const steps: Plan['steps'] = [
      [0, 'watch', 1],
      [100, 'read and write', 1],
      [1_000, 'power loss', 1],
    ];
    const plan = { seed: 1, nodes: 1, steps };
    const { violation } = await runPlan(plan);
    assert.ok(violation);
    const smallest = await shrink(plan, violation);
    const needed = smallest.steps.map(([, name]) => name);
    assert.equal([needed.includes('watch'), needed.includes('power loss')], [false, true]);
    assert.match(await timeline(smallest), violation.invariant);
  } finally {
    SimDisk.prototype.losePower = losePower;
  }
});

test.run();
