/** What `kontiki compose up` does when an image cannot be read, and with containers that were started without a look at their image. */

import * as assert from 'uvu/assert';
import type { ImageFacts } from '../../../src/compose/sections/scope.ts';
import { decide, type ServiceFacts } from '../../../src/compose-engine/planning/volume-plan.ts';
import { resultOf } from '../../../src/compose-engine/project/image-inspection.ts';
import { templateOf } from '../../../src/compose-engine/project/project-objects.ts';
import type { KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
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

/** As releases up to 0.2.0 deployed it. */
function obsolete(fields: string): KubeObject {
  const present = workload(fields);
  templateOf(present)!.metadata = {};
  return present;
}
const uninspected = (isRunning: boolean, isForced: boolean) => ({ uninspected: { isRunning, isForced } });

test('a running container is not replaced while it may have data outside volumes, not even by force', () => {
  for (const [fields, before, inspection] of [
    ['image: a', 'image: a', { paths: ['/db'] }],
    ['image: a', 'image: a', failure],
    ['image: a, volumes: [/db]', 'image: a', { paths: [] }],
    ['image: a, volumes: [/db]', 'image: a, tmpfs: /db', { paths: [] }],
    ['image: a, volumes: ["data:/db", /db/part]', 'image: a, volumes: ["data:/db"]', { paths: [] }],
  ] as [string, string, ServiceFacts['inspection']][]) {
    const facts = { wanted: workload(fields), present: obsolete(before), inspection };
    assert.is(outcome({ ...facts, ...uninspected(true, true) }), 'refused', fields);
    assert.type(outcome({ ...facts, ...uninspected(false, false) })[0], 'object', fields);
  }
});

test('a template that no file gives is replaced only by force, if its container runs or its Job would run again', () => {
  const inspection = { paths: ['/db'] };
  const accepted = [{ ...inspection, isComplete: true }, 'silent'];
  for (const [fields, isRunning] of [
    ['image: a, volumes: ["data:/db"]', true],
    ['image: a, restart: "no"', false],
  ] as const) {
    const facts = { wanted: workload(fields), present: obsolete(fields), inspection };
    assert.is(outcome({ ...facts, ...uninspected(isRunning, false) }), 'refused');
    assert.equal(outcome({ ...facts, ...uninspected(isRunning, true) }), accepted);
    assert.equal(outcome({ ...facts, present: facts.wanted, ...uninspected(isRunning, false) }), accepted);
  }
});

test('another reading of the file does not move data out of sight', () => {
  const present = obsolete('image: a, volumes: ["/srv/data:/db"]');
  const facts = { wanted: workload('image: a, volumes: ["/srv/shop/data:/db"]'), present, inspection: { paths: [] } };
  for (const isRunning of [true, false]) assert.is(outcome({ ...facts, ...uninspected(isRunning, true) }), 'refused');
});

test('only the report of a node counts as an answer', () => {
  const of = (state: object) => resultOf({ status: { containerStatuses: [{ state }] } } as Pod, 0);
  const report = { paths: [], healthcheck: { test: ['CMD', 'a'] } };
  assert.equal(of({ waiting: { reason: 'ImageInspected', message: JSON.stringify(report) } }), report);
  assert.is(of({ waiting: { reason: 'ContainerCreating' } }), undefined);
  for (const state of [{ waiting: { reason: 'ErrImagePull' } }, { terminated: { reason: 'StartError' } }])
    assert.ok('failure' in of(state)!);
});

test.run();
