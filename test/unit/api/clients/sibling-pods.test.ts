import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { SiblingPods } from '../../../../src/api/clients/sibling-pods.ts';
import { test } from '../../../support/uvu.ts';

const parsed = (value: unknown) => JSON.parse(JSON.stringify(value));

const pod = (workload: string, name: string, node: string) =>
  parsed({
    metadata: { namespace: 'shop', generateName: `${workload}-`, name, labels: { app: workload } },
    spec: { nodeName: node, containers: [{ name: 'main', image: workload, env: [{ name: 'A', value: 'b' }], args: [name] }] },
  });

test('pods of a workload share what is equal, also with those of another between them', () => {
  const siblings = new SiblingPods();
  const [first, other, second] = [pod('web', 'web-1', 'a'), pod('db', 'db-1', 'a'), pod('web', 'web-2', 'b')];
  for (const one of [first, other, second]) siblings.share(one, 1_000);
  assert.is(second.metadata.labels, first.metadata.labels);
  assert.is(second.spec.containers[0].env, first.spec.containers[0].env);
  assert.equal([first, second], [pod('web', 'web-1', 'a'), pod('web', 'web-2', 'b')]);
});

test('sharing never changes a pod’s content, whatever its siblings contain', async () => {
  const name = fc.constantFrom('a', 'b', '0', 'length', 'constructor', '__proto__');
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(null, 0, '0', '', false),
      fc.array(tie('value'), { maxLength: 2 }),
      fc.array(fc.tuple(name, tie('value')), { maxLength: 2 }).map(Object.fromEntries),
    ),
  }));
  const assertUnchanged = (specs: unknown[]) => {
    const siblings = new SiblingPods();
    const pods = specs.map((spec) => parsed({ metadata: { name: 'a' }, spec }));
    const before = JSON.stringify(pods);
    for (const one of pods) siblings.share(one, 1_000);
    assert.is(JSON.stringify(pods), before);
  };
  await fc.assert(fc.property(fc.array(value, { minLength: 10, maxLength: 20 }), assertUnchanged), { seed: 1, numRuns: 300 });
});

test.run();
