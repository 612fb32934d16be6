/** What node admission rejects: pods that belong elsewhere, and host ports that another pod holds. */

import * as assert from 'uvu/assert';
import { Ledger } from '../../../../../src/agent/pod-facts/ledger.ts';
import { admit } from '../../../../../src/agent/pods/admission/admission.ts';
import { admitPod } from '../../../../../src/agent/pods/admission/pod-admission.ts';
import { systemClock as clock } from '../../../../../src/lib/time/clock.ts';
import type { Pod } from '../../../../../src/machinery/kinds/types.ts';
import type { HostPortForward } from '../../../../../src/network/pod/types.ts';
import { forwardsOf, HostPorts } from '../../../../../src/network/ports/host-ports.ts';
import { test } from '../../../../support/uvu.ts';

const node = { metadata: { name: 'here', labels: { zone: 'a', size: '5' } } };
const podOf = (uid: string, spec: object) =>
  ({ metadata: { name: uid, uid }, spec: { containers: [{ name: 'c' }], ...spec } }) as unknown as Pod;
const portsOf = (uid: string, ...ports: object[]) => podOf(uid, { containers: [{ name: 'c', ports }] });

function host(onSet: (forwards: readonly HostPortForward[]) => void = () => {}) {
  const ledger = new Ledger({ cpuMilli: 1000, memoryBytes: 100, ephemeralStorageBytes: 100, pods: 10 });
  const hostPorts = new HostPorts({ setHostPorts: async (forwards) => onSet(forwards), tunnelPorts: [8472] }, clock);
  return { ledger, hostPorts, take: (pod: Pod, more: object = {}) => admit(pod, { node, ledger, hostPorts, ...more }) };
}

test('required node affinity counts here too, not only in the scheduler', () => {
  const { take } = host();
  const wants = (...terms: object[]) =>
    take(
      podOf('p', {
        affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } } },
      }),
    );
  const zone = (operator: string, ...values: string[]) => ({ matchExpressions: [{ key: 'zone', operator, values }] });
  assert.equal(wants(zone('In', 'b')), {
    reason: 'NodeAffinity',
    message: "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
  });
  assert.is(wants(zone('NotIn', 'a'))?.reason, 'NodeAffinity');
  assert.is(wants({ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['there'] }] })?.reason, 'NodeAffinity');
  assert.is(wants(zone('In', 'b'), zone('In', 'a')), undefined, 'one term is enough');
  assert.is(wants({ matchExpressions: [{ key: 'size', operator: 'Gt', values: ['4'] }] }), undefined);
});

test('a host port is held by one pod at a time', async () => {
  const { take, hostPorts } = host();
  const port = { containerPort: 80, hostPort: 8080 };
  assert.is(take(portsOf('a', port)), undefined);
  assert.is(take(portsOf('a', port)), undefined, 'its own does not stand in its way');
  assert.equal(take(portsOf('b', port)), {
    reason: 'NodePorts',
    message: "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
  });
  assert.is(take(portsOf('b', { ...port, hostIP: '10.0.0.1' }))?.reason, 'NodePorts', 'all addresses are one of them');
  assert.is(take(portsOf('udp', { ...port, protocol: 'UDP' })), undefined);
  assert.is(take(portsOf('one', { ...port, hostPort: 9, hostIP: '10.0.0.1' })), undefined);
  assert.is(take(portsOf('two', { ...port, hostPort: 9, hostIP: '10.0.0.2' })), undefined);
  assert.is(take(portsOf('any', { ...port, hostPort: 10, hostIP: '::' })), undefined);
  await hostPorts.release('a');
  assert.is(take(portsOf('b', port)), undefined);
});

test('no pod gets the port that receives traffic from other nodes', () => {
  const { take } = host();
  const port = { containerPort: 53, hostPort: 8472, protocol: 'UDP' };
  assert.equal(take(portsOf('a', port)), {
    reason: 'NodePorts',
    message: 'Predicate NodePorts failed: UDP port 8472 is reserved on every node for the pod network tunnel',
  });
  assert.is(take(portsOf('a', { ...port, protocol: 'TCP' })), undefined);
});

test('a pod waits for the resources of a force-deleted pod that is still running', async () => {
  const { ledger, hostPorts } = host();
  const wants = (uid: string) =>
    podOf(uid, {
      containers: [{ name: 'c', resources: { requests: { cpu: '700m' } }, ports: [{ containerPort: 80, hostPort: 8080 }] }],
    });
  const services = {
    ...{ ledger, hostPorts, client: {} as never, options: { nodeName: 'here', allowedUnsafeSysctls: [] } },
    ...{
      userNamespaces: { refusal: async () => undefined } as never,
      runtime: { refusal: () => undefined },
      preempt: async () => 'no',
    },
    ...{ node: () => node, scalars: () => ({}), pressure: () => new Set<never>() },
    devices: { admit: async () => undefined },
  };
  const take = (uid: string, { signal } = new AbortController()) =>
    admitPod({ pod: () => wants(uid), record: {} as never, isStatic: false, signal: () => signal }, services);
  assert.is(await take('old'), undefined);
  assert.is((await take('early'))?.reason, 'OutOfcpu', 'nobody said that the old one goes');
  ledger.forget('old');
  const given = new AbortController();
  const deleted = take('deleted', given);
  given.abort(new Error('deleted too'));
  assert.is(await deleted.catch(({ message }) => message), 'deleted too');
  const next = take('next');
  ledger.release('old');
  await hostPorts.release('old');
  assert.is(await next, undefined);
  assert.is((await take('late'))?.reason, 'OutOfcpu');
});

test('huge pages and extended resources are counted on the node, whichever scheduler bound the pod', () => {
  const { take, ledger } = host();
  const asks = (uid: string, requests: object) => podOf(uid, { containers: [{ name: 'c', resources: { requests } }] });
  const scalars = { 'hugepages-2Mi': 8 * 2 ** 20, 'example.com/dongle': 3 };
  const two = { 'example.com/dongle': '2', 'hugepages-2Mi': '6Mi' };
  assert.is(take(asks('a', two), { scalars }), undefined);
  assert.is(take(asks('a', two), { scalars }), undefined, 'its own does not stand in its way');
  assert.equal(take(asks('b', { 'example.com/dongle': '2' }), { scalars }), {
    reason: 'OutOfexample.com/dongle',
    message: "Node didn't have enough resource: example.com/dongle, requested: 2, used: 2, capacity: 3",
    shortage: { resource: 'example.com/dongle', requested: 2, used: 2, capacity: 3 },
  });
  assert.is(take(asks('b', { 'hugepages-2Mi': '4Mi' }), { scalars })?.reason, 'OutOfhugepages-2Mi');
  assert.is(take(asks('b', { 'hugepages-1Gi': '1Gi' }), { scalars })?.reason, 'OutOfhugepages-1Gi');
  assert.is(take(asks('b', { 'example.com/dongle': '1', 'example.com/of-the-cluster': '5' }), { scalars }), undefined);
  ledger.release('a');
  assert.is(take(asks('c', two), { scalars }), undefined);
});

test("sysctls: the safe ones of the pod's own namespaces, and those that the node allows", () => {
  const { take } = host();
  const sets = (name: string, more: object = {}) => podOf('p', { securityContext: { sysctls: [{ name, value: '1' }] }, ...more });
  assert.is(take(sets('net.ipv4.tcp_syncookies')), undefined);
  assert.is(take(sets('net/ipv4/tcp_syncookies')), undefined);
  assert.equal(take(sets('net.core.somaxconn')), {
    reason: 'SysctlForbidden',
    message: 'forbidden sysctl: "net.core.somaxconn" not allowlisted',
  });
  const sysctls = ['net.core.*', 'kernel.sem', 'vm.swappiness'];
  for (const name of ['net.core.somaxconn', 'kernel.sem']) assert.is(take(sets(name), { sysctls }), undefined, name);
  assert.is(take(sets('vm.swappiness'), { sysctls })?.reason, 'SysctlForbidden', 'all pods share it');
  const shared = 'forbidden sysctl: "net.core.somaxconn" not allowed with host net enabled';
  assert.is(take(sets('net.core.somaxconn', { hostNetwork: true }), { sysctls })?.message, shared);
});

test('a node rejects a pod that its taint would evict; a taint for the scheduler only does not reject it', () => {
  const { take } = host();
  const tainted = (effect: string) => ({ node: { ...node, spec: { taints: [{ key: 'broken', effect }] } } });
  assert.is(take(podOf('p', {}), tainted('NoSchedule')), undefined);
  assert.equal(take(podOf('q', {}), tainted('NoExecute')), {
    reason: 'TaintToleration',
    message: "Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate",
  });
  assert.is(take(podOf('q', { tolerations: [{ key: 'broken', operator: 'Exists' }] }), tainted('NoExecute')), undefined);
  assert.is(take(podOf('static', {}), { ...tainted('NoExecute'), isStatic: true }), undefined);
});

test('host ports forward to a pod from when it has an IP address until it is gone', async () => {
  let seen: readonly HostPortForward[] | undefined;
  const { take, hostPorts } = host((forwards) => {
    seen = forwards;
  });
  const pod = portsOf('a', { containerPort: 80, hostPort: 8080 });
  hostPorts.adopt(portsOf('six', { containerPort: 1, hostPort: 3, hostIP: 'fd00::1' }), ['10.1.0.4']);
  hostPorts.adopt(portsOf('old', { containerPort: 1, hostPort: 2, hostIP: '0.0.0.0' }), ['10.1.0.2']);
  take(pod);
  await hostPorts.lead('a', ['10.1.0.3']);
  assert.is(seen, undefined, 'not before the pod network stands');
  await hostPorts.start();
  const old = { protocol: 'tcp', hostPort: 2, port: 1, podIp: '10.1.0.2' };
  // Pods have no address of the other family, so such a port forwards nowhere, as in Kubernetes.
  assert.equal(seen, [old, { protocol: 'tcp', hostPort: 8080, port: 80, podIp: '10.1.0.3' }]);
  await hostPorts.release('a');
  assert.equal(seen, [old]);
  assert.equal(forwardsOf(podOf('none', {})), []);
});

test.run();
