import * as assert from 'uvu/assert';
import { StoppedNodes } from '../../../src/controllers/stopped-nodes.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

test('a Node that registers and is deleted between two checks gets the whole grace period again', async () => {
  const clock = new ManualClock();
  const listeners: ((change: object) => void)[] = [];
  const nodes = { get: () => undefined, onChange: (listener: (change: object) => void) => listeners.push(listener) };
  const stopped = new StoppedNodes({ clock, nodes } as never);
  const graceMs = stopped.missingInMs('one')!;
  assert.ok(graceMs > 0);
  stopped.missingInMs('two');
  await clock.advance(graceMs);
  for (const type of ['added', 'deleted']) {
    for (const listener of listeners) listener({ type, object: { metadata: { name: 'one' } } });
  }
  assert.equal([stopped.missingInMs('one'), stopped.missingInMs('two')], [graceMs, 0]);
});

/** The node `one` is tainted as out of service. */
function withHealth(health: { verdict: string; fenced?: boolean }): StoppedNodes {
  const node = { spec: { taints: [{ key: 'node.kubernetes.io/out-of-service' }] } };
  return new StoppedNodes({ nodes: { get: () => node, onChange() {} }, nodeHealth: new Map([['one', health]]) } as never);
}

test('a dead node may run its pods until it is fenced', () => {
  assert.ok(withHealth({ verdict: 'dead', fenced: false }).mayRun('one'));
  assert.not.ok(withHealth({ verdict: 'dead', fenced: true }).mayRun('one'));
});

test('the out-of-service taint is ignored while the node sends heartbeats', () => {
  assert.ok(withHealth({ verdict: 'dead' }).isAbandoned('one'));
  assert.not.ok(withHealth({ verdict: 'alive' }).isAbandoned('one'));
});

test.run();
