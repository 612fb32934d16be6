/** Two machines and a witness, which only votes and holds the log. */
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { minimized } from './minimize.ts';
import { simulate } from './simulation.ts';

test('under 150 seeds of faults nothing promised is broken with a witness, and healed clusters go on', async () => {
  let led = 0;
  for (let seed = 1; seed <= 150; seed++) {
    // With members that stay, two machines and the witness are all there is.
    const off = seed % 2 === 0 ? (['memberChanges'] as const) : [];
    const options = { seed, ticks: 1_500, peers: 3, witness: 'p3', off };
    const { failure, tick, witnessLed } = await simulate(options);
    led += witnessLed;
    if (failure) throw new Error(`seed ${seed} at tick ${tick}: ${failure.message}\n${await minimized(options)}`);
  }
  assert.ok(led > 100, `the witness had something to give only ${led} times`);
});

test.run();
