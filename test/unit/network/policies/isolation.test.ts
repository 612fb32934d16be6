import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import type { NetworkPolicy } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Namespace } from '../../../../src/machinery/kinds/types.ts';
import { isolationsOf, mayBePeerOf, type PodWithIp, peerNamespacesOf } from '../../../../src/network/policies/isolation.ts';
import { test } from '../../../support/uvu.ts';

const maybe = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined, freq: 3 });
const namespaces = ['a', 'b'].map((name) => ({ metadata: { name, labels: { app: name } } })) as unknown as Namespace[];
const selector = fc.constantFrom({}, { matchLabels: { app: 'a' } }, { matchLabels: { app: 'b' } });
const peers = maybe(
  fc.array(
    fc.oneof(
      fc.record({ podSelector: selector }),
      fc.record({ namespaceSelector: selector, podSelector: maybe(selector) }),
      fc.constant({ ipBlock: { cidr: '10.42.0.0/16' } }),
    ),
    { maxLength: 2 },
  ),
);
const ports = fc.constantFrom(undefined, [{ port: 80 }], [{ port: 'web' }]);
const policy = fc.record({
  metadata: fc.record({ namespace: fc.constantFrom('a', 'b') }),
  spec: fc.record({
    podSelector: selector,
    policyTypes: fc.subarray(['Ingress', 'Egress'], { minLength: 1 }),
    ingress: fc.array(fc.record({ from: peers, ports }), { maxLength: 1 }),
    egress: fc.array(fc.record({ to: peers, ports }), { maxLength: 1 }),
  }),
}) as fc.Arbitrary<unknown> as fc.Arbitrary<NetworkPolicy>;

const spec = { containers: [{ name: 'c', ports: [{ name: 'web', containerPort: 80, protocol: 'TCP' }] }] };
const [own, ...others] = ['aa', 'aa', 'ab', 'ac', 'ba', 'bb', 'bc'].map(([namespace, app], host) => ({
  ip: `10.42.0.${host + 1}`,
  pod: { metadata: { namespace, labels: { app } }, spec },
})) as unknown as [PodWithIp, ...PodWithIp[]];

test('isolations are the same without the pods that cannot be peers', async () => {
  let leftOut = 0;
  const isTheSame = (policies: NetworkPolicy[]) => {
    const mayBePeer = mayBePeerOf([own], policies);
    const kept = others.filter(({ pod }) => mayBePeer(pod));
    leftOut += others.length - kept.length;
    const among = (pods: PodWithIp[]) => isolationsOf([own], { policies, namespaces, pods: [own, ...pods] });
    assert.equal(among(kept), among(others));
  };
  await fc.assert(fc.property(fc.array(policy, { minLength: 1, maxLength: 3 }), isTheSame), { seed: 1, numRuns: 1_000 });
  assert.ok(leftOut > 3_000, `${leftOut}`);
});

test('isolations are the same without the namespaces that no policy names', async () => {
  let leftOut = 0;
  const isTheSame = (policies: NetworkPolicy[]) => {
    const named = peerNamespacesOf([own], { policies, namespaces });
    const kept = others.filter(({ pod }) => named === 'all' || named.has(pod.metadata.namespace as string));
    leftOut += others.length - kept.length;
    const among = (pods: PodWithIp[]) => isolationsOf([own], { policies, namespaces, pods: [own, ...pods] });
    assert.equal(among(kept), among(others));
  };
  await fc.assert(fc.property(fc.array(policy, { minLength: 1, maxLength: 3 }), isTheSame), { seed: 1, numRuns: 1_000 });
  assert.ok(leftOut > 2_000, `${leftOut}`);
});

test.run();
