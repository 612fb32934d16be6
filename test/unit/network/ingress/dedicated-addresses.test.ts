/** Which routes a dedicated address has, and which node answers for it. */
import * as assert from 'uvu/assert';
import type { Node, Service } from '../../../../src/machinery/kinds/types.ts';
import { AddressPool } from '../../../../src/machinery/network/address-pool.ts';
import { addressServiceLabels } from '../../../../src/machinery/network/address-requests.ts';
import { servedAddressesAnnotation } from '../../../../src/machinery/network/served-addresses.ts';
import { haproxyState } from '../../../../src/network/ingress/haproxy-config.ts';
import { nodeRouting, servedAddresses } from '../../../../src/network/ingress/node-routing.ts';
import { addressRanks, handoverPeerOf } from '../../../../src/network/services/announced.ts';
import { gatewayRequest, scopeOf } from '../../../../src/routing/dedicated-addresses.ts';
import { noTraefik } from '../../../../src/routing/traefik/view.ts';
import { test } from '../../../support/uvu.ts';

const [ip, listenIp] = ['192.0.2.10', '10.43.0.9'];
const addressService: Service = {
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'kontiki-ingress-internal', labels: addressServiceLabels },
  spec: { type: 'LoadBalancer', clusterIPs: [listenIp] },
  status: { loadBalancer: { ingress: [{ ip }] } },
};
const acme = { 'kontiki.io/acme-directory': 'https://ca.test', 'kontiki.io/acme-thumbprint': 'a'.repeat(43) };
const classes = ['internal', 'unassigned', 'shared'].map((name) => ({
  metadata: { name, annotations: { ...acme, ...(name !== 'shared' && { 'kontiki.io/address': 'auto' }) } },
  spec: { controller: 'kontiki.io/ingress' },
}));

test("Ingresses, IngressRoutes and ACME challenges are only in their class's maps; without an address, in none", () => {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  const perClass = (specOf: (name: string) => object) =>
    classes.map(({ metadata: { name } }) => ({
      metadata: { name, namespace: 'a', annotations: { 'kubernetes.io/ingress.class': name, 'kubernetes.io/tls-acme': 'true' } },
      spec: specOf(name),
    }));
  const ingresses = perClass((name) => ({
    rules: [{ host: `ingress.${name}`, http: { paths } }],
    tls: [{ hosts: [`acme.${name}`], secretName: name }],
  }));
  const routes = perClass((name) => ({
    routes: [{ kind: 'Rule', match: `Host(\`traefik.${name}\`)`, services: [{ name: 'web', port: 80 }] }],
  }));
  const web = { metadata: { name: 'web' }, spec: { ports: [{ port: 80 }] } };
  const service = (_: string, name: string) => [addressService, web].find(({ metadata }) => metadata.name === name);
  const view = { classes: [], gateways: [], routes: new Map(), policies: [], service, secret() {} };
  const referred = { traefik: { ...noTraefik, routes } };

  const { routing, addresses } = nodeRouting({
    classes,
    servedClasses: classes,
    ingresses,
    referred,
    view,
    solvesChallenges: true,
  } as never);
  const { maps, text } = haproxyState(routing, () => [], { dir: '/x', inner: '/k', balancers: [], addresses } as never);
  const hostsIn = (file: string) => [...new Set([...maps.get(file)!.keys()].map((key) => key.split(/[|/]/)[1]))].sort();
  assert.equal(hostsIn('prefix.map'), ['acme.shared', 'ingress.shared', 'traefik.shared']);
  assert.equal(hostsIn(`prefix-${scopeOf(classes[0]!)}.map`), ['acme.internal', 'ingress.internal', 'traefik.internal']);
  assert.is(maps.size, 4);
  assert.match(text, `bind ${listenIp}:80 `);

  const withoutHttp = routing.ports.filter(({ port }) => port !== 80);
  assert.equal(servedAddresses(addresses, routing.ports, withoutHttp), [{ ip, listenIp, ports: [443], blocked: 1 }]);
  assert.equal(servedAddresses(addresses, routing.ports, []), []);
});

const node = (name: string, status: string, blocked?: number): Node => ({
  apiVersion: 'v1',
  kind: 'Node',
  metadata: {
    name,
    annotations: {
      [servedAddressesAnnotation]: JSON.stringify(blocked === undefined ? [] : [{ ip, listenIp, ports: [80], blocked }]),
    },
  },
  spec: { podCIDR: '10.42.0.0/24' },
  status: { addresses: [{ type: 'InternalIP', address: `192.0.2.${name}` }], conditions: [{ type: 'Ready', status }] },
});

test('only a ready node that serves all ports announces, and it passes unknown connections to one that shuts down', () => {
  const nodes = [node('1', 'True', 0), node('2', 'False', 0), node('3', 'True', 1), node('4', 'True'), node('5', 'Unknown', 0)];
  const common = { pool: new AddressPool([ip]), services: [addressService], slicesOf: () => [], nodes };
  const announcing = (served: string[]) =>
    [...'12345'].filter((nodeName) => addressRanks({ ...common, nodeName, served }).get(ip) === 0);
  assert.equal(announcing([ip]), ['1']);
  assert.equal(announcing([]), []);
  assert.is(handoverPeerOf(ip, nodes, { nodeName: '1', zone: undefined }), '192.0.2.2');
});

test("a Gateway stays on the nodes if it names a node's address", () => {
  const nodes = [node('1', 'True')];
  const gateway = (value: string, annotations = {}) => ({
    metadata: { name: 'a', annotations },
    spec: { addresses: [{ value }] },
  });
  assert.is(gatewayRequest(gateway(ip), nodes), ip);
  assert.is(gatewayRequest(gateway('192.0.2.1'), nodes), undefined);
  assert.is(gatewayRequest(gateway(ip, { 'kontiki.io/address': 'auto' }), nodes), ip);
});

test.run();
