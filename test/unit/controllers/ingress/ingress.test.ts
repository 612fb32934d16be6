/** What is reported on Ingresses, against the in-process API. */

import * as assert from 'uvu/assert';
import { addressesFor, publicAddresses } from '../../../../src/controllers/ingress/plan.ts';
import type { Node } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import * as g from '../../../../src/routing/gateway/resources.ts';
import { ingressRoutes } from '../../../../src/routing/traefik/types.ts';
import { suite } from '../../../support/uvu.ts';
import { gateway, route, to } from '../../routing/gateway/gateway-view.ts';
import { withControllers } from '../real-controllers.ts';
import { withWholeCluster } from '../whole-cluster.ts';

const test = suite('the status and Events of Ingresses');

const nodeOf = (name: string, ready: string, addresses: Record<string, string>) => ({
  metadata: { name },
  status: {
    conditions: [{ type: 'Ready', status: ready }],
    addresses: Object.entries(addresses).map(([type, address]) => ({ type, address })),
  },
});

const siteOf = (name: string, host: string, annotations = {}) => {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  return { metadata: { name, annotations }, spec: { rules: [{ host, http: { paths } }] } };
};

test('the addresses are those of ready nodes, external ones where they exist', () => {
  const nodes = [
    nodeOf('a', 'True', { InternalIP: '10.0.0.2', Hostname: 'a' }),
    nodeOf('b', 'True', { InternalIP: '10.0.0.1', ExternalIP: '192.0.2.1' }),
    nodeOf('c', 'Unknown', { InternalIP: '10.0.0.3' }),
  ];
  assert.equal(publicAddresses(nodes as unknown as Node[]), ['10.0.0.2', '192.0.2.1']);
  const node = { ...nodes[0], spec: { podCIDR: '10.42.1.0/24' } };
  const published = addressesFor({ metadata: { name: 'kontiki' } }, [node, ...nodes.slice(1)] as unknown as Node[]);
  assert.equal(published, ['10.0.0.2'], 'nodes with another kubelet serve nothing');
});

test('an Ingress gets the addresses, and events for what cannot be served; those of others are left alone', () =>
  withControllers(async ({ client, make, check }) => {
    const rule = (path: string, name: string, port: object) => ({
      host: 'a.test',
      http: { paths: [{ path, pathType: 'Prefix', backend: { service: { name, port } } }] },
    });
    await make('Service', { metadata: { name: 'there' }, spec: { ports: [{ name: 'http', port: 80 }] } });
    const rules = [
      rule('/', 'there', { name: 'http' }),
      rule('/wrong', 'there', { number: 81 }),
      rule('/missing', 'missing', { number: 80 }),
    ];
    await make('Ingress', { metadata: { name: 'ours' }, spec: { rules, tls: [{ secretName: 'cert' }] } });
    await make('Ingress', { metadata: { name: 'theirs' }, spec: { rules, ingressClassName: 'nginx' } });
    const events = async () => (await client.list(r.events)).items.filter((event) => event.involvedObject.kind === 'Ingress');
    const expected = [
      'Secret cert has no usable certificate: it does not exist. Clients get a self-signed one',
      'Service there has no port 81. Requests get HTTP 503',
      'Service missing does not exist. Requests get HTTP 503',
    ];
    await check(async () => (await events()).length >= expected.length, 'people are notified');
    assert.equal((await events()).map(({ message }) => message).sort(), expected.sort());
    assert.ok((await events()).every(({ involvedObject }) => involvedObject.name === 'ours'));
    await make('Node', nodeOf('m1', 'True', { InternalIP: '10.0.0.2' }));
    const served = async (name: string) =>
      (await client.get(r.ingresses, name, { namespace: 'default' })).status?.loadBalancer?.ingress ?? [];
    await check(async () => (await served('ours')).length > 0, 'the Ingress has its address');
    assert.equal([await served('ours'), await served('theirs')], [[{ ip: '10.0.0.2' }], []]);
    const choose = (nodes: string) =>
      client.patch(r.ingressClasses, 'kontiki', 'merge', { metadata: { annotations: { 'kontiki.io/machines': nodes } } });
    await make('Node', nodeOf('m2', 'True', { InternalIP: '10.0.0.4' }));
    await check(async () => (await served('ours')).length === 2, 'both nodes serve it');
    await client.patch(r.nodes, 'm2', 'merge', { metadata: { labels: { role: 'edge' } } });
    await choose('role=edge');
    await check(async () => (await served('ours'))[0]?.ip === '10.0.0.4', 'the class chooses nodes');
    const occupy = (ports: string | null) =>
      client.patch(r.nodes, 'm2', 'merge', { metadata: { annotations: { 'kontiki.io/taken-ports': ports } } } as never);
    await occupy('443');
    await check(async () => (await served('ours')).length === 0, 'another program has its port');
    const taken = 'Another process is using port 443 on m2. Ingresses are not served there';
    await check(async () => (await events()).some(({ message }) => message === taken), 'people are notified of the holder');
    await occupy('80');
    await check(async () => (await served('ours')).length === 1, 'clients by HTTPS come in');
    await occupy(null);
    await choose('role=(edge');
    await check(async () => (await events()).some(({ reason }) => reason === 'ClassNotServed'), 'people are notified');
  }));

test('an Ingress reports when the endpoints of its service belong to a port of another name', () =>
  withControllers(async ({ client, make, check }) => {
    await make('Service', { metadata: { name: 'nas' }, spec: { ports: [{ port: 8080 }] } });
    const backend = { service: { name: 'nas', port: { number: 8080 } } };
    await make('Ingress', { metadata: { name: 'nas' }, spec: { defaultBackend: backend } });
    const labels = { 'kubernetes.io/service-name': 'nas' };
    await make('EndpointSlice', {
      metadata: { name: 'nas', labels },
      ...{ addressType: 'IPv4', endpoints: [{ addresses: ['192.0.2.1'] }], ports: [{ name: 'http', port: 80 }] },
    });
    const why = 'port 8080 has no name, but its endpoint port is named http; the names must match';
    const message = `Service nas has no matching endpoints: ${why}. Requests get HTTP 503`;
    await check(
      async () => (await client.list(r.events)).items.some((event) => event.message === message),
      'people are notified',
    );
  }));

test('both namespaces get an Event when they share a host', () =>
  withControllers(async ({ client, check }) => {
    for (const namespace of ['default', 'kube-public']) {
      await client.create(r.ingresses, { metadata: { name: 'web' }, spec: { rules: [{ host: 'a.test' }] } }, { namespace });
    }

    const events = async () => (await client.list(r.events)).items.filter(({ reason }) => reason === 'HostShared');
    await check(async () => (await events()).length === 2, 'both are notified');
    const ofFirst = (await events()).find(({ metadata }) => metadata.namespace === 'default');
    assert.match(ofFirst?.message ?? '', 'namespace kube-public');
  }));

test("an Ingress's Events name no Ingress of another namespace", () =>
  withControllers(async ({ client, make, check }) => {
    await make('Ingress', siteOf('hidden', 'a.test'), 'kube-public');
    await check(async () => (await client.list(r.events, { namespace: 'kube-public' })).items.length > 0, 'it is the older one');
    await make('Ingress', siteOf('web', 'a.test'));

    const events = async () => (await client.list(r.events, { namespace: 'default' })).items;
    const has = async (wanted: string) => (await events()).some(({ reason }) => reason === wanted);
    await check(async () => (await has('PathTaken')) && has('HostShared'), 'the newer one is notified');
    for (const { message = '' } of await events()) assert.not.match(message, 'hidden');
  }));

test('an object that one of another kind closes gets an Event that names it', () =>
  withWholeCluster(async ({ client, clock }) => {
    const create = (resource: r.Resource, { metadata, spec }: { metadata: object; spec: object }) =>
      client.create(resource, { metadata, spec } as never, { namespace: 'default' });
    const guard = { type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'office' } };
    const on = (host: string) => ({ hostnames: [host] });
    const ingressRoute = (name: string, host: string, more: object = {}) => ({
      metadata: { name },
      spec: { routes: [{ kind: 'Rule', match: `Host(\`${host}\`)`, services: [{ name: 'web', port: 80 }], ...more }] },
    });

    await clock.advance(5_000);
    await create(r.services, { metadata: { name: 'web' }, spec: { ports: [{ port: 80 }] } });
    await create(g.gateways, gateway('g', [{}]));
    await create(
      g.httpRoutes,
      route('guarded', { name: 'g', sectionName: 'typo' }, [{ filters: [guard], ...to('web') }], on('a.test')),
    );
    await create(g.httpRoutes, route('a', 'g', [to('web')], on('a.test')));
    await create(r.ingresses, siteOf('a', 'a.test'));
    await create(ingressRoutes[0]!, ingressRoute('a', 'a.test'));

    await create(r.ingresses, siteOf('guarded', 'b.test', { 'nginx.ingress.kubernetes.io/server-snippet': 'dney all;' }));
    await create(g.httpRoutes, route('b', 'g', [to('web')], on('b.test')));
    await create(g.httpRoutes, route('open', 'g', [to('web')], on('c.test')));

    const closed = async () =>
      (await client.list(r.events)).items
        .filter(({ reason, involvedObject }) => reason === 'AccessClosed' && involvedObject.name !== 'guarded')
        .map(({ involvedObject: { kind, name }, message = '' }) => {
          const closer = ['HTTPRoute', 'Ingress'].find((one) => message.includes(`${one} guarded`));
          return `${kind} ${name} by ${closer}`;
        });
    const expected = [
      'HTTPRoute a by HTTPRoute',
      'HTTPRoute b by Ingress',
      'Ingress a by HTTPRoute',
      'IngressRoute a by HTTPRoute',
    ];
    await clock.advance(30_000);
    assert.equal((await closed()).sort(), expected);
  }));

test.run();
