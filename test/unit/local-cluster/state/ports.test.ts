import * as assert from 'uvu/assert';
import { addressNote } from '../../../../src/cli/client/local-cluster.ts';
import { localPorts, servedPorts } from '../../../../src/local-cluster/state/ports.ts';
import type { Node, Service } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';

type ServicePort = NonNullable<NonNullable<Service['spec']>['ports']>[number];

const node = (address: string, ports = ''): Node => ({
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name: address, annotations: { 'kontiki.io/served-ports': ports } },
  status: { addresses: [{ type: 'InternalIP', address }] },
});
const nodes = [node('10.77.0.1'), node('10.77.0.2', '80,443,9000')];
const service = (name: string, type: string, ports: ServicePort[], ...addresses: string[]) =>
  ({
    metadata: { namespace: 'default', name },
    spec: { type, ports },
    status: { loadBalancer: { ingress: addresses.map((ip) => ({ ip })) } },
  }) as Service;
const targetsOf = (...services: Service[]) =>
  servedPorts(services, nodes).map(({ address, port }) => (address ? `${address}:${port}` : port));

test('ports that Services and Gateways open on nodes are served once each: node ports, load balancer ports, listeners', () => {
  assert.equal(targetsOf(), [80, 443, 9000]);
  assert.equal(targetsOf(service('inside', 'ClusterIP', [{ port: 80 }])), [80, 443, 9000]);
  assert.equal(targetsOf(service('a', 'NodePort', [{ port: 80, nodePort: 30_001 }])), [80, 443, 30_001, 9000]);
  const everywhere = service('b', 'LoadBalancer', [{ port: 5432, nodePort: 30_002 }], '10.77.0.1', '10.77.0.2', 'fd00::1');
  assert.equal(targetsOf(everywhere), [80, 443, 30_002, 5432, 9000]);
  assert.equal(targetsOf(service('pending', 'LoadBalancer', [{ port: 5432 }])), [80, 443, 9000]);
  assert.equal(targetsOf(service('udp', 'NodePort', [{ port: 53, nodePort: 30_003, protocol: 'UDP' }])), [80, 443, 9000]);
});

test('a load balancer port on its own IP address is distinct from the same port on the nodes', () => {
  const pooled = service('c', 'LoadBalancer', [{ port: 80 }], '10.77.0.200');
  assert.equal(targetsOf(pooled), [80, 443, '10.77.0.200:80', 9000]);
});

test('each port is tried at its own number or, where only root may have it, 8000 above, then at those behind it', () => {
  assert.equal(
    [80, 443, 30_001].map((port) => localPorts(port).slice(0, 2)),
    [
      [8080, 8081],
      [8443, 8444],
      [30_001, 30_002],
    ],
  );
  assert.equal(localPorts(65_535), [65_535]);
});

test("output with a local cluster's addresses is followed by where to reach them, unless it is machine-readable", () => {
  const open = [
    { port: 80, localPort: 8081, for: 'Ingresses and Gateways' },
    { port: 30_001, localPort: 30_001, for: 'service default/web', service: 'default/web' },
  ];
  const note = (shown: string, ...operands: string[]) => addressNote(shown, { operands, dir: '/srv/lab', ports: open });
  assert.match(note('requests come in at 10.77.0.1\n', 'ing/shop'), /shell 1 --dir \/srv\/lab\n.*127\.0\.0\.1:8081 /);
  assert.match(
    note('10.77.128.9 leads to 1 pod, of an Ingress or not\n', 'svc/web'),
    /this host: 127\.0\.0\.1:30001 \(service default\/web\)\n$/,
  );
  assert.match(note('peer-1 /ip4/10.77.0.1/tcp/7420\n'), 'kontiki dev ports --dir /srv/lab');
  assert.is(note('requests come in at 10.78.0.1\n'), '');
  assert.is(note('[{"address": "10.77.0.1"}]'), '');
});

test.run();
