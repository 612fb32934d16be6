/** What `kontiki compose up` does when an image cannot be read, and with containers that an earlier release has started. */

import * as assert from 'uvu/assert';
import type { ImageFacts } from '../../../src/compose/sections/scope.ts';
import { decide, type ServiceFacts } from '../../../src/compose-engine/planning/volume-plan.ts';
import { resultOf } from '../../../src/compose-engine/project/image-inspection.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { test } from '../../support/uvu.ts';
import { converted } from '../compose/project-of.ts';

const workload = (fields: string, volumes: ImageFacts = { paths: [], isComplete: true }) =>
  converted(`services: {db: {${fields}}}\nvolumes: {data: {}}`, { imageFactsOf: () => volumes }).objects.at(-1)!;
const outcome = (facts: ServiceFacts) => {
  const decision = decide(facts);
  return 'refusal' in decision ? 'refused' : [decision.volumes, decision.warning ? 'warned' : 'silent'];
};
const failure = { failure: 'no registry' };

test('an unreadable image never means that it has no VOLUME', () => {
  const wanted = workload('image: a');
  const unknown = (paths: string[]) => [{ paths, isComplete: false }, 'warned'];
  const of = (present?: ServiceFacts['present']) => outcome({ wanted, inspection: failure, present });
  assert.equal(of(), unknown([]));
  assert.equal(of(workload('image: a', { paths: ['/db'], isComplete: true })), unknown(['/db']));
  assert.equal(of(workload('image: a, volumes: ["data:/db"]')), unknown([]));
  assert.equal(of(wanted), [{ paths: [], isComplete: true }, 'warned']);
  assert.is(of(workload('image: b')), 'refused');
});

test('an unreadable image keeps the probe of its HEALTHCHECK, and its pods', () => {
  const healthcheck = { test: ['CMD-SHELL', 'check $A $$ $(cat port)'], intervalMs: 20_000 };
  const present = workload('image: a', { paths: [], isComplete: true, healthcheck });
  const [facts] = outcome({ wanted: workload('image: a'), inspection: failure, present });
  assert.equal(workload('image: a', facts as ImageFacts), present);
});

test('on a node of an earlier release a new service runs as it did then, unless it already has a PVC', () => {
  const facts: ServiceFacts = { wanted: workload('image: a'), inspection: { ...failure, isEarlierNode: true } };
  assert.equal(outcome(facts), ['in-container', 'warned']);
  assert.equal(outcome({ ...facts, hasClaim: true }), [{ paths: [], isComplete: false }, 'warned']);
});

test('a running container of an earlier release is not replaced while it may have data outside volumes', () => {
  for (const [fields, inspection] of [
    ['image: a', { paths: ['/db'] }],
    ['image: a', failure],
    ['image: a, volumes: [/db]', { paths: [] }],
    ['image: a, volumes: [/db], read_only: true', { paths: [] }],
    ['image: a, volumes: ["data:/db", /db/part]', { paths: [] }],
  ] as [string, ServiceFacts['inspection']][]) {
    const facts = { wanted: workload(fields), present: workload(fields, 'in-container'), inspection };
    assert.equal(outcome({ ...facts, earlier: { isUnchanged: true, isRunning: true } }), ['in-container', 'warned'], fields);
    assert.is(outcome({ ...facts, earlier: { isUnchanged: false, isRunning: true } }), 'refused', fields);
    assert.type(outcome({ ...facts, earlier: { isUnchanged: false, isRunning: false } })[0], 'object', fields);
  }
});

test('a service of an earlier release whose data is in named volumes changes as ever, and its Jobs do not run again', () => {
  const of = (fields: string, isUnchanged: boolean, isRunning: boolean) =>
    outcome({
      wanted: workload(fields),
      present: workload(fields, 'in-container'),
      inspection: { paths: ['/db'] },
      earlier: { isUnchanged, isRunning },
    });
  assert.equal(of('image: a, volumes: ["data:/db"]', false, true), [{ paths: ['/db'], isComplete: true }, 'silent']);
  assert.equal(of('image: a, restart: "no"', true, false), ['in-container', 'silent']);
});

test('an unchanged container of an earlier release is never replaced', () => {
  const facts = { wanted: workload('image: a'), present: workload('image: a', 'in-container'), inspection: { paths: [] } };
  assert.equal(outcome({ ...facts, earlier: { isUnchanged: true, isRunning: true } }), ['in-container', 'warned']);
});

test('a corrected reading of the file does not move the data of an earlier release out of sight', () => {
  const present = workload('image: a, volumes: ["/srv/data:/db"]', 'in-container');
  const facts = { wanted: workload('image: a, volumes: ["/srv/shop/data:/db"]'), present, inspection: { paths: [] } };
  for (const isRunning of [true, false]) assert.is(outcome({ ...facts, earlier: { isUnchanged: false, isRunning } }), 'refused');
});

test('only the report of a node counts as an answer', () => {
  const of = (state: object) => resultOf({ status: { containerStatuses: [{ state }] } } as Pod, 0);
  assert.equal(of({ waiting: { reason: 'ImageInspected', message: '["/db"]' } }), { paths: ['/db'] });
  const report = { paths: [], healthcheck: { test: ['CMD', 'a'] } };
  assert.equal(of({ waiting: { reason: 'ImageInspected', message: JSON.stringify(report) } }), report);
  assert.is(of({ waiting: { reason: 'ContainerCreating' } }), undefined);
  for (const state of [{ waiting: { reason: 'ErrImagePull' } }, { terminated: { reason: 'StartError' } }])
    assert.ok('failure' in of(state)!);
});

test.run();
