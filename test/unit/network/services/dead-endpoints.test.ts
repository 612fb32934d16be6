import * as assert from 'uvu/assert';
import { networkPart } from '../../../../src/api/http/network-part.ts';
import type { EndpointSlice, Node } from '../../../../src/machinery/kinds/types.ts';
import { deadEndpoints } from '../../../../src/network/services/dead-endpoints.ts';
import { test } from '../../../support/uvu.ts';

const sliceOf = (...ips: string[]) => {
  const endpoints = ips.map((ip) => ({ addresses: [ip], nodeName: 'a', conditions: { ready: false, serving: false } }));
  return networkPart({ kind: 'EndpointSlice', metadata: { name: 'db' }, endpoints } as EndpointSlice) as EndpointSlice;
};
const nodeThatIs = (status: string) => () => {
  const spec = { podCIDRs: ['10.42.1.0/24', 'fd00:1::/64'] };
  return networkPart({
    kind: 'Node',
    metadata: { name: 'a' },
    spec,
    status: { conditions: [{ type: 'Ready', status }] },
  } as Node) as Node;
};
const unreachable = nodeThatIs('Unknown');

test('a pod that is removed from an unreachable node is dead', () => {
  assert.equal(
    deadEndpoints(sliceOf('10.42.1.5', '10.42.1.6'), () => [sliceOf('10.42.1.6')], unreachable),
    ['10.42.1.5'],
  );
  assert.equal(
    deadEndpoints(sliceOf('fd00:1::5'), () => [], unreachable),
    ['fd00:1::5'],
  );
});

test('connections stay while a slice lists the pod, and if its node can close them', () => {
  const slice = sliceOf('10.42.1.5');
  assert.equal(
    deadEndpoints(slice, () => [sliceOf(), slice], unreachable),
    [],
  );
  for (const node of [nodeThatIs('True'), nodeThatIs('False'), () => undefined])
    assert.equal(
      deadEndpoints(slice, () => [], node),
      [],
    );
});

test("an address outside the node's pod CIDRs is never dead", () => {
  assert.equal(
    deadEndpoints(sliceOf('192.168.0.1', '10.42.2.5'), () => [], unreachable),
    [],
  );
});

test.run();
