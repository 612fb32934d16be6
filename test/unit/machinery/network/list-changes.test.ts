import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import type { KubeObject, Service } from '../../../../src/machinery/kinds/types.ts';
import { changedObject, listChange } from '../../../../src/machinery/network/list-changes.ts';
import { test } from '../../../support/uvu.ts';

const version = (kind: string, resourceVersion: string, rest: object): KubeObject => ({
  apiVersion: 'v1',
  kind,
  metadata: { name: 'web', resourceVersion },
  ...rest,
});
const slice = (at: string, hosts: readonly number[]) =>
  version('EndpointSlice', at, { endpoints: hosts.map((host) => ({ addresses: [`10.42.0.${host}`] })) });
const service = (at: string, hosts: readonly number[]) =>
  version('Service', at, {
    status: { conditions: [], loadBalancer: { ingress: hosts.map((host) => ({ ip: `10.0.0.${host}` })) } },
  });

test('a change and the version before give the new version, with its order and its repetitions', async () => {
  const hosts = fc.array(fc.nat(8), { minLength: 1, maxLength: 12 });
  const isRestored = (make: typeof slice, had: number[], has: number[]) => {
    const [before, now] = [make('1', had), make('2', has)];
    assert.equal(changedObject(before, JSON.parse(JSON.stringify(listChange(before, now)))), make('2', has));
    assert.equal([before, now], [make('1', had), make('2', has)]);
  };
  await fc.assert(fc.property(fc.constantFrom(slice, service), hosts, hosts, isRestored), { seed: 1, numRuns: 500 });
});

test('a change names only what is new', () => {
  const { status } = listChange(service('1', [1, 2, 3, 4, 5]), service('2', [1, 2, 9, 4, 5])) as Service;
  assert.equal(status?.loadBalancer?.ingress, [[0, 2], { ip: '10.0.0.9' }, [3, 5]]);
});

test('an object without a long list is sent whole', () => {
  for (const other of [service('1', []), version('Service', '1', {})]) {
    assert.is(listChange(other, service('2', [1])), undefined);
    assert.is(listChange(service('0', [1]), other), undefined);
  }
  assert.is(listChange(version('Node', '1', {}), version('Node', '2', {})), undefined);
});

test('a list with an item of the wrong type is sent whole, since the item may look like a range', () => {
  assert.is(listChange(slice('1', [1]), version('EndpointSlice', '2', { endpoints: [[0, 1]] })), undefined);
});

test('a change is refused for another version, and for the same one with more items', () => {
  const change = listChange(slice('2', [1]), slice('3', [1]))!;
  for (const before of [slice('1', [7]), slice('2', [7, 1]), undefined])
    assert.throws(() => changedObject(before, change), /unknown version/);
});

test.run();
