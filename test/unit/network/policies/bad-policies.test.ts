/** A NetworkPolicy that is invalid or too large allows less, never more. */
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { systemClock as clock } from '../../../../src/lib/time/clock.ts';
import type { NetworkPolicy } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { networkPolicies } from '../../../../src/machinery/resources/resources.ts';
import { isolationsOf, type PodWithIp } from '../../../../src/network/policies/isolation.ts';
import { PolicyEnforcer } from '../../../../src/network/policies/policy-enforcer.ts';
import { allows } from '../../../../src/network/policies/policy-evaluation.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';

const times = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, index) => make(index));

function podOf(index: number, namespace = 'team', containerPort = 80): PodWithIp {
  const metadata = { name: `pod-${index}`, namespace, uid: `uid-${index}` };
  const pod = { metadata, spec: { containers: [{ name: 'c', ports: [{ name: 'http', containerPort }] }] } } as Pod;
  return { pod, ip: `10.42.${index >> 8}.${index & 255}` };
}

const policyOf = (spec: object, namespace = 'team') =>
  ({ metadata: { name: 'p', namespace }, spec: { podSelector: {}, policyTypes: ['Ingress'], ...spec } }) as NetworkPolicy;

/** Whether 172.16.1.1 reaches port 80 of the policy's pod. */
function admits(spec: object): boolean {
  const pods = [podOf(1)];
  const [isolation] = isolationsOf(pods, { policies: [policyOf(spec)], namespaces: [], pods });
  return allows(isolation?.ingress, '172.16.1.1', { protocol: 'tcp', port: 80 });
}

const block = (cidr: string, ...except: string[]) => ({ ipBlock: { cidr, except } });

test('what cannot be read allows nothing', () => {
  for (const spec of [
    { podSelector: { matchExpressions: [{ key: 'app', operator: 'Is' }] } },
    { podSelector: 'all' },
    { policyTypes: ['ingress'] },
    { policyTypes: undefined },
    { ingress: {} },
    { ingress: [{ from: [block('172.16.0.0/33')] }] },
    { ingress: [{ from: [block('172.16.0.0/12', '::ffff:172.16.1.0/120')] }] },
    { ingress: [{ from: [block('172.16.0.0/12', '172.16.1.0/x')] }] },
    { ingress: [{ from: [null] }] },
    { ingress: [{ ports: [{ port: 70_000 }] }] },
    { ingress: [{ ports: [{ endPort: 90 }] }] },
    { ingress: [{ from: [block('172.16.0.0/12'), ...times(4_000, () => ({ podSelector: {} }))] }] },
  ]) {
    assert.is(admits(spec), false, JSON.stringify(spec).slice(0, 200));
  }
});

test('the readable peers, ports and rules still allow', () => {
  for (const ingress of [
    [{ from: [block('fe80::%eth0/64'), block('172.016.1.9/12')] }],
    [{ ports: [{ port: 90, endPort: 1 }, { port: 80 }] }],
    [{ from: 'all' }, {}],
    [{ from: times(5_000, (index) => block(`172.${16 + (index >> 8)}.${index & 255}.0/24`)), ports: [{ port: 80 }] }],
  ]) {
    assert.is(admits({ ingress }), true, JSON.stringify(ingress).slice(0, 200));
  }
});

const selectors = (count: number) =>
  times(count, (index) => ({ podSelector: { matchExpressions: [{ key: `k${index}`, operator: 'DoesNotExist' }] } }));

test('pods with different ports multiply the rules only up to the limit of their namespace', () => {
  const spec = { ingress: [{ from: selectors(1_000), ports: [{ port: 'http' }] }] };
  const pods = [podOf(1, 'team', 81), podOf(2, 'team', 82), podOf(3, 'team', 83), podOf(4, 'team', 81), podOf(5, 'other')];
  const isolations = isolationsOf(pods, { policies: [policyOf(spec), policyOf(spec, 'other')], namespaces: [], pods });
  assert.equal(
    isolations.map(({ ingress }) => ingress?.length),
    [1_000, 1_000, 0, 1_000, 1_000],
  );
});

test('selected pods count towards the limit', () => {
  const pods = times(1_000, (index) => podOf(index));
  const policies = [policyOf({ ingress: [{ from: selectors(300) }] })];
  assert.equal(isolationsOf([pods[0]!], { policies, namespaces: [], pods }), [
    { ip: '10.42.0.0', ingress: [], isOverLimit: true },
  ]);
});

test('a pod beyond the limit gets one Event', async () => {
  const client = await bareTestClient({ namespaces: ['team'] });
  await client.put(networkPolicies, policyOf({ ingress: [{ from: selectors(2_000) }] }));
  const stopping = new AbortController();
  const reported: string[] = [];
  const enforcer = new PolicyEnforcer({
    ...{ client, clock, random: seededRandom(1), logger: silentLogger, signal: stopping.signal, nodeName: 'n1', retry: () => {} },
    network: { setPolicies: async () => {} },
    events: { record: ({ metadata }, _, reason) => void reported.push(`${metadata.name} ${reason}`) },
  });
  const watching = enforcer.follow();
  await enforcer.start();

  for (const { pod, ip } of [podOf(1, 'team', 81), podOf(2, 'team', 82), podOf(3, 'team', 81)]) await enforcer.admit(pod, [ip]);
  stopping.abort(new Error('end of test'));
  await watching;
  assert.equal(reported, ['pod-2 NotApplied']);
});

test.run();
