/** Which connections policies allow, case by case. policies.test.ts checks that the kernel agrees. */

import * as assert from 'uvu/assert';
import type { NetworkPolicy } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Namespace, Service } from '../../../../src/machinery/kinds/types.ts';
import { composeProjectLabel } from '../../../../src/machinery/pods/anonymous-volumes.ts';
import { dnsPods, dnsService } from '../../../../src/network/dns/dns-service.ts';
import { PolicyRules } from '../../../../src/network/pod/nftables/policy-rules.ts';
import type { PodIsolation } from '../../../../src/network/pod/types.ts';
import { isolationsOf } from '../../../../src/network/policies/isolation.ts';
import { allows, type Packet } from '../../../../src/network/policies/policy-evaluation.ts';
import { test } from '../../../support/uvu.ts';
import { namespaces, placedPod, podNames, ruleCases } from './policy-cases.ts';

const ips = new Map(podNames.map((name, index) => [name, `10.98.${index % 2}.${index + 2}`]));
const ipOf = (name: string) => ips.get(name) as string;
const pods = podNames.map((name) => placedPod(name, ipOf(name)));

for (const { name, policies, allowed, protocol = 'tcp', port = 80 } of ruleCases(ips)) {
  test(name, () => {
    const isolations = isolationsOf(pods, { policies, namespaces, pods });
    const wrong = podNames.flatMap((from) =>
      podNames.flatMap((to) => {
        const expected = from === to || allowed(from, to);
        return passes(isolations, ipOf(from), ipOf(to), { protocol, port }) === expected
          ? []
          : [`${from} → ${to}: not ${expected}`];
      }),
    );
    assert.equal(wrong, []);
  });
}

/** A pod always reaches itself. */
function passes(isolations: readonly PodIsolation[], from: string, to: string, packet: Packet): boolean {
  const of = (ip: string) => isolations.find((isolation) => isolation.ip === ip);
  return from === to || (allows(of(from)?.egress, to, packet) && allows(of(to)?.ingress, from, packet));
}

test("a Compose project's policy drops what it denies, so that a new pod's first connection is retried, but refuses the internet", () => {
  const own = pods.slice(0, 1);
  const verdictsWith = (labels: object) => {
    const metadata = { name: 'db', namespace: own[0]!.pod.metadata.namespace, labels };
    const policy = { metadata, spec: { podSelector: {}, policyTypes: ['Ingress', 'Egress'] } } as NetworkPolicy;
    const { part } = new PolicyRules().change(isolationsOf(own, { policies: [policy], namespaces, pods }), new Map());
    return part.lines!.flatMap((line) => /^add rule .* policy_\d+ (.*)/.exec(line)?.[1] ?? []);
  };

  assert.equal(verdictsWith({ [composeProjectLabel]: 'shop' }), ['drop', 'ip daddr @pod_ranges drop', 'goto policy_refuse']);
  assert.equal(verdictsWith({}), ['goto policy_refuse']);
});

test('the node-local DNS server counts as the kube-dns pods', () => {
  const service = { metadata: dnsService, spec: { clusterIP: '10.43.0.10', clusterIPs: ['10.43.0.10', 'fd43::a'] } } as Service;
  const dns = dnsPods(service, { spec: { podCIDRs: ['10.98.0.0/24', 'fd98::/64'] } });
  const [requester] = pods;
  const system: Namespace = {
    ...{ apiVersion: 'v1', kind: 'Namespace' },
    metadata: { name: 'kube-system', labels: { 'kubernetes.io/metadata.name': 'kube-system' } },
  };
  const namespaceSelector = { matchLabels: system.metadata.labels };
  const podSelector = { matchLabels: { 'k8s-app': 'kube-dns' } };
  const ports = [{ protocol: 'UDP', port: 53 }];
  const table: [egress: object[], answered: boolean][] = [
    [[], false],
    [[{ to: [{ namespaceSelector, podSelector }], ports }], true],
    [[{ to: [{ namespaceSelector }] }], true],
    [[{ to: [{ namespaceSelector: {}, podSelector }] }], true],
    [[{ to: [{ namespaceSelector: {} }], ports: [{ protocol: 'UDP', port: 'dns' }] }], true],
    [[{ ports }], true],
    [[{ to: [{ ipBlock: { cidr: '10.43.0.0/16' } }], ports }], true],
    [[{ to: [{ ipBlock: { cidr: '10.98.0.0/16' } }], ports }], true],
    [[{ to: [{ ipBlock: { cidr: '0.0.0.0/0', except: ['10.0.0.0/8'] } }] }], false],
    [[{ to: [{ podSelector: {} }], ports }], false],
    [[{ to: [{ namespaceSelector, podSelector }], ports: [{ protocol: 'TCP', port: 53 }] }], false],
  ];
  for (const [egress, responded] of table) {
    const policy = { metadata: { name: 'p', namespace: 'x' }, spec: { podSelector: {}, policyTypes: ['Egress'], egress } };
    const view = { policies: [policy as unknown as NetworkPolicy], namespaces: [...namespaces, system], pods: [...pods, ...dns] };
    const isolations = isolationsOf([requester!], view);
    assert.is(passes(isolations, requester!.ip, '10.43.0.10', { protocol: 'udp', port: 53 }), responded, JSON.stringify(egress));
  }
  assert.equal(dnsPods({ ...service, spec: { ...service.spec, selector: { app: 'coredns' } } }, {}), [], 'pods of users');
});

test.run();
