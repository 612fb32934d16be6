/** Table tests of who holds a host port, and how that is reported. */

import * as assert from 'uvu/assert';
import type { Node, Pod, Service } from '../../../../src/machinery/kinds/types.ts';
import { heldPorts, holderOf, hostPortsOf, takenAt } from '../../../../src/machinery/network/host-ports.ts';
import { listenersIn, socketsIn } from '../../../../src/network/ports/listeners.ts';
import { test } from '../../../support/uvu.ts';

const node = (name: string, annotations: Record<string, string> = {}, podCIDR: string | undefined = '10.42.1.0/24') =>
  ({
    metadata: { name, annotations },
    spec: { podCIDR },
    status: { addresses: [{ type: 'InternalIP', address: `192.0.2.${name}` }] },
  }) as unknown as Node;
const served = node('1', { 'kontiki.io/served-ports': '80,443', 'kontiki.io/taken-ports': '22,53/udp' });
const podWith = (port: object, spec: object = {}, status: object = {}) =>
  ({
    metadata: { name: 'edge', namespace: 'web', labels: { app: 'edge' } },
    spec: { nodeName: '1', containers: [{ name: 'c', ports: [{ containerPort: 8, ...port }] }], ...spec },
    status,
  }) as unknown as Pod;
const service = (name: string, selector: object, ips: string[], ports: object[] = [{ port: 90, nodePort: 30_090 }]) =>
  ({
    metadata: { name, namespace: 'web' },
    spec: { selector, ports },
    status: { loadBalancer: { ingress: ips.map((ip) => ({ ip, ipMode: 'VIP' })) } },
  }) as unknown as Service;
const git = service('git', { app: 'git' }, ['192.0.2.1']);
const own = service('edge', { app: 'edge' }, ['192.0.2.1']);

const table: [why: string, port: object, spec: object, services: Service[], holder: object | undefined, on?: Node][] = [
  ['a free port', { hostPort: 81 }, {}, [], undefined],
  ['that of Ingresses', { hostPort: 80 }, {}, [], { what: 'ingress' }],
  ['the same for UDP, where none are served', { hostPort: 80, protocol: 'UDP' }, {}, [], undefined],
  [
    "Ingresses' at a loopback address, which no client from outside reaches",
    { hostPort: 80, hostIP: '127.0.0.1' },
    {},
    [],
    undefined,
  ],
  ["Ingresses' at the node's address", { hostPort: 80, hostIP: '192.0.2.1' }, {}, [], { what: 'ingress' }],
  ["Ingresses' on the host's network", { hostPort: 443 }, { hostNetwork: true }, [], { what: 'ingress' }],
  ['that of an SSH server', { hostPort: 22 }, {}, [], { what: 'program' }],
  ['a DNS server for datagrams', { hostPort: 53, protocol: 'UDP' }, {}, [], { what: 'program' }],
  [
    "a program's on the host's network, where it says itself whether it can listen",
    { hostPort: 22 },
    { hostNetwork: true },
    [],
    undefined,
  ],
  ["a balanced service's", { hostPort: 90 }, {}, [git], { what: 'service', name: 'web/git' }],
  ['on a node that does not serve the service', { hostPort: 90 }, {}, [git], undefined, node('2')],
  ['a node port', { hostPort: 30_090 }, {}, [git], { what: 'service', name: 'web/git' }, node('2')],
  ['a node port where no rules of ours are', { hostPort: 30_090 }, {}, [git], undefined, node('2', {}, '')],
  ['a service that leads to the pod itself', { hostPort: 90 }, {}, [own], undefined],
];
for (const [why, port, spec, services, holder, on = served] of table) {
  test(`host port: ${why}`, () => {
    const pod = podWith(port, spec);
    assert.equal(holderOf(on, hostPortsOf(pod)[0]!, pod, services), holder);
  });
}

test('pods hold their ports from when their node has accepted them until they end', () => {
  const status = { phase: 'Running', startTime: '2026-01-01T00:00:00Z' };
  assert.equal(heldPorts(podWith({ hostPort: 80 }, {}, status)), ['TCP 80']);
  assert.equal(heldPorts(podWith({ hostPort: 80 })), []);
  assert.equal(heldPorts(podWith({ hostPort: 80 }, {}, { ...status, phase: 'Failed' })), []);
});

test('the report shows who holds a port on which nodes', () => {
  const port = { port: 22, protocol: 'TCP' };
  const nodes = [served, node('2', { 'kontiki.io/taken-ports': '22' }), node('3')];
  const { message, everywhere } = takenAt(port, nodes)!;
  assert.equal([message, everywhere], ['Another process is using port 22 on 1, 2', false]);
  const both = takenAt(port, nodes.slice(0, 2), [podWith({ hostPort: 22 })])!;
  assert.equal(
    [both.message, both.everywhere],
    ['A pod in namespace web is using port 22 on 1. Another process is using port 22 on 2', true],
  );
  assert.is(takenAt(port, nodes.slice(2), [podWith({ hostPort: 22 })]), undefined);
});

test('listeners are read as ss prints them', () => {
  const text = `tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=7,fd=3),("sshd",pid=9,fd=3))
udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:*
udp UNCONN 0 0 [fe80::1]%eth0:546 [::]:*
tcp LISTEN 0 511 *:6443 *:*
tcp LISTEN 0 511 [::]:80 [::]:* users:(("nginx",pid=12,fd=6))
nothing of the kind
`;
  assert.equal(
    listenersIn(text).map(({ protocol, ip, port, pids }) => [protocol, ip, port, ...pids].join(' ')),
    ['TCP 0.0.0.0 22 7 9', 'UDP 127.0.0.53 53', 'UDP fe80::1 546', 'TCP 0.0.0.0 6443', 'TCP 0.0.0.0 80 12'],
  );
});

test('listening sockets are read from the kernel, as ss does', () => {
  const text = `6 22 00000000
6 22 00000000000000000000000000000000
17 53 7f000035
17 546 fe800000000000000000000000000001
6 80 00000000000000000000ffffc0000201
`;
  assert.equal(
    socketsIn(text).map(({ protocol, ip, port }) => [protocol, ip, port].join(' ')),
    ['TCP 0.0.0.0 22', 'TCP 0.0.0.0 22', 'UDP 127.0.0.53 53', 'UDP fe80::1 546', 'TCP 192.0.2.1 80'],
  );
});

test.run();
