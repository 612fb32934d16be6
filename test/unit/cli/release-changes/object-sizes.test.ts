import * as assert from 'uvu/assert';
import { oversizedObjects } from '../../../../src/cli/release-changes/object-sizes.ts';
import { test } from '../../../support/uvu.ts';

test('the check names the objects that could not be created again', async () => {
  const keys = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, index) => [`k${index}`, '']));
  const lists: Record<string, object[]> = {
    ConfigMap: [
      { metadata: { namespace: 'a', name: 'large', managedFields: [{ fieldsV1: keys(40_000) }] }, data: keys(40_000) },
      { metadata: { namespace: 'a', name: 'huge' }, data: keys(60_000) },
    ],
    CustomResourceDefinition: [{ metadata: { name: 'large.test' }, spec: keys(60_000) }],
    Deployment: [
      { metadata: { namespace: 'a', name: 'wide' }, spec: { template: { spec: { containers: Array(1_001).fill({}) } } } },
    ],
  };
  assert.equal(await oversizedObjects({ list: async ({ kind }) => (lists[kind] ?? []) as never }), [
    'ConfigMap a/huge',
    'Deployment a/wide',
  ]);
});

test.run();
