/** Which pods need the node's lease, and when they must not run. */

import * as assert from 'uvu/assert';
import { LeaseGate } from '../../../../src/agent/fencing/lease-gate.ts';
import { type PodPlan, withoutStarts } from '../../../../src/agent/pod-facts/plan.ts';
import { needsLease } from '../../../../src/machinery/pods/lease-loss.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

test('StatefulSet pods need the lease unless they opt out, other pods if they opt in', () => {
  const owned = (kind: string, controller = true) => [{ apiVersion: 'apps/v1', kind, name: 'x', uid: 'u', controller }];
  const needs = (ownerReferences: ReturnType<typeof owned> | undefined, annotationValue?: string) =>
    needsLease({
      metadata: {
        name: 'p',
        ownerReferences,
        annotations: annotationValue ? { 'kontiki.io/on-lease-loss': annotationValue } : {},
      },
    });
  const table: [ReturnType<typeof owned> | undefined, string | undefined, boolean][] = [
    [owned('StatefulSet'), undefined, true],
    [owned('StatefulSet'), 'Keep', false],
    [owned('StatefulSet'), 'nonsense', true],
    [owned('StatefulSet', false), undefined, false],
    [owned('ReplicaSet'), undefined, false],
    [owned('ReplicaSet'), 'Stop', true],
    [undefined, undefined, false],
  ];
  for (const [owner, annotationValue, expected] of table)
    assert.is(needs(owner, annotationValue), expected, `${owner?.[0]?.kind} ${annotationValue}`);
});

function gate(stopAfterMs: number, watched = true) {
  const clock = new ManualClock();
  const seen: string[] = [];
  const caughtUp: (() => void)[] = [];
  const catchUp = () => new Promise<void>((resolve) => void caughtUp.push(resolve));
  /** The node has a lease and has synced its pods. */
  const regain = async () => {
    made.regained();
    caughtUp.pop()?.();
    await settle();
  };
  const made: LeaseGate = new LeaseGate({
    clock,
    watched,
    stopAfterMs,
  });
  made.start({ catchUp, leaseChanged: () => void seen.push(made.over ? 'over' : 'open') });
  return { clock, seen, made, regain, caughtUp };
}

test('a loss closes the gate at once, and ends what runs after the configured time', async () => {
  const { clock, seen, made, regain } = gate(2_000);
  await regain();
  made.lost();
  assert.not(made.held);
  await clock.advance(1_999);
  assert.not(made.over);
  await clock.advance(1);
  assert.ok(made.over);
  await regain();
  assert.ok(made.held && !made.over);
  assert.equal(seen, ['open', 'over', 'open']);
  made.lost();
  await regain();
  await clock.advance(60_000);
  assert.not(made.over, 'it was back in time');
});

test('a node that reconnects starts nothing before it has resynced its pods', async () => {
  const { made, caughtUp } = gate(0);
  made.regained();
  await settle();
  assert.not(made.held);
  made.lost();
  made.regained();
  // A sync from before the second loss is stale.
  caughtUp[0]?.();
  await settle();
  assert.ok(made.over && !made.held);
  caughtUp[1]?.();
  await settle();
  assert.ok(made.held && !made.over);
});

test('without time to go on everything ends with the loss', async () => {
  const { made, regain } = gate(0);
  await regain();
  made.lost();
  assert.ok(made.over);
});

test('a new agent gives the first lease its time; one that watches none needs none', async () => {
  const { clock, made } = gate(0);
  assert.not(made.held);
  await clock.advance(14_999);
  assert.not(made.over);
  await clock.advance(1);
  assert.ok(made.over);
  const free = gate(0, false);
  await free.clock.advance(60_000);
  assert.ok(free.made.held && !free.made.over);
});

test('behind a closed gate nothing is started, and stops go on', () => {
  const plan: PodPlan = { starts: [{ container: 'a', attempt: 1 }], stops: true, waiting: {}, finished: false };
  withoutStarts(plan, { reason: 'LeaseLost' });
  assert.equal([plan.starts, plan.stops], [[], true]);
  assert.is(plan.waiting.a?.reason, 'LeaseLost');
});

test('no pod starts with an expired lease whose loss was not reported yet', () => {
  const isHeld = (hasExpired: boolean) =>
    new LeaseGate({ clock: new ManualClock(), stopAfterMs: 0, watched: false, hasExpired: () => hasExpired }).held;
  assert.equal([isHeld(false), isHeld(true)], [true, false]);
});

test.run();
