/** Requests that leave an Ingress's namespace: ExternalName backends, and the administrator's error pages. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Node, Service } from '../../../src/machinery/kinds/types.ts';
import { Haproxy } from '../../../src/network/ingress/haproxy.ts';
import { haproxyState } from '../../../src/network/ingress/haproxy-config.ts';
import { clusterRanges } from '../../../src/network/ingress/haproxy-external.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { until } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { siteIngress } from '../../unit/routing/ingress/sites.ts';
import { Program } from './programs.ts';
import { TestNodes } from './test-hosts.ts';

const test = suite('ExternalName backends and custom errors');

const [proxyIp, outsideIp] = ['10.99.0.1', '10.99.0.2'];
/** The test's two namespaces have all of them, so a request without a guard would succeed. */
const barred = {
  loopback: '127.0.0.1',
  'link-local': '169.254.7.7',
  'this node': proxyIp,
  'another node': '10.99.0.10',
  pod: '10.99.0.17',
  ClusterIP: '10.99.0.11',
  'load balancer': '10.99.0.12',
};
const laterServiceIp = '10.99.0.13';

/** A web server, a name server for `outside.test`, and a client. */
const program = `
const http = require('node:http');
let resolved = [];
const names = require('node:dgram').createSocket('udp4').on('message', (query, { address, port }) => {
  if (query.includes('silent')) return;
  const head = [query[0], query[1], 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
  const record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...resolved];
  names.send(Buffer.from([...head, ...query.subarray(12, query.indexOf(0, 12) + 5), ...record]), port, address);
});
const get = (path, headers) => new Promise((resolve) => {
  http.get({ host: '${proxyIp}', path, headers, agent: false }, (response) => {
    const { 'x-got': got = '{}', 'www-authenticate': challenge } = response.resume().headers;
    resolve({ status: response.statusCode, got: JSON.parse(got), challenge });
  }).on('error', () => resolve({}));
});
const server = http.createServer(async ({ url, headers }, response) => {
  if (url === '/loop') return response.writeHead((await get(url, headers)).status).end();
  if (url.startsWith('/401')) response.setHeader('www-authenticate', 'Basic');
  response.writeHead(Number(headers['x-code'] ?? url.slice(1, 4)) || 200, { 'x-got': JSON.stringify({ url, ...headers }) }).end();
});
const listening = Promise.all([new Promise((done) => names.bind(53, done)), new Promise((done) => server.listen(8080, done))]);
const answer = async ({ ip, path, headers }) => {
  await listening;
  if (!ip) return get(path, headers);
  resolved = ip.split('.').map(Number);
  return {};
};`;

let nodes: TestNodes;
let haproxy: Haproxy;
let onNode: Program;
let outside: Program;

const request = (host: string, path = '/', headers: object = {}) =>
  outside.request<{ status?: number; got: Record<string, string>; challenge?: string }>({ path, headers: { host, ...headers } });
const statusOf = async (host: string, path?: string) => (await request(host, path)).status;

const serviceOf = (spec: object, status?: object) => ({ metadata: { name: 'any' }, spec, status }) as Service;
const external = (externalName: string) =>
  serviceOf({ type: 'ExternalName', externalName, ports: [{ port: 80, targetPort: 8080 }] });
const services: Record<string, Service> = {
  named: external('outside.test'),
  silent: external('silent.test'),
  literal: external(outsideIp),
  'default-http-backend': serviceOf({ ports: [{ port: 80 }] }),
  addressed: serviceOf({ clusterIPs: [barred.ClusterIP] }, { loadBalancer: { ingress: [{ ip: barred['load balancer'] }] } }),
};

async function apply(...more: Service[]): Promise<void> {
  const errors = { 'custom-http-errors': '401, 503' };
  const sites = Object.entries({ named: {}, silent: {}, literal: {}, errors, empty: errors });
  const ingresses = sites.map(([name, annotations]) => siteIngress(name, { paths: ['/'], host: `${name}.test`, annotations }));
  const routing = routingOf(
    ingresses,
    () => undefined,
    (_, name) => services[name],
  );
  assert.equal(routing.problems, []);

  const other = { metadata: { name: 'other' }, status: { addresses: [{ address: barred['another node'] }] } } as Node;
  const ranges = clusterRanges([other], [...Object.values(services), ...more], ['10.99.0.16/28']);
  const settings = { ...haproxy.settings, nameservers: [outsideIp], clusterRanges: ranges };
  await haproxy.apply(
    haproxyState(routing, ({ service }) => (service === 'empty' ? [] : [{ ip: outsideIp, port: 8080 }]), settings),
  );
}

test.before(async () => {
  nodes = new TestNodes();
  const [node, host] = await nodes.make(2);
  for (const ip of [...Object.values(barred).slice(3), laterServiceIp]) host!.run('ip', 'address', 'add', ip, 'dev', 'eth0');
  host!.run('ip', 'address', 'add', barred['link-local'], 'dev', 'eth0');
  node!.run('ip', 'route', 'add', barred['link-local'], 'dev', 'eth0');
  onNode = new Program(node!.netnsFile, program);
  outside = new Program(host!.netnsFile, program);
  await Promise.all([onNode, outside].map((one) => one.request({ ip: outsideIp })));

  const flags = 'req -x509 -nodes -keyout - -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /O=proxy';
  haproxy = new Haproxy({
    ...{ dataDir: join(nodes.dir, 'data-1'), socket: join(nodes.dir, 's'), executor: node!.executor },
    ...{ clock: systemClock, logger: silentLogger, traffic: { balancers: [], accessLog: false } },
    defaultCertificate: async () => execFileSync('openssl', flags.split(' '), { encoding: 'utf8', stdio: 'pipe' }),
  });
  await apply();
  await until(async () => (await statusOf('errors.test')) === 200);
});

test.after(async () => {
  await Promise.all([onNode.end(), outside.end()]);
  await haproxy.drain(1_000);
  nodes.unmount('data-1/ingress');
  await nodes.remove();
});

test("an ExternalName gets the requests with the client's Host, while another name gets no answer", async () => {
  const waiting = statusOf('silent.test').then(() => 'silent.test');
  const served = Promise.all(['named.test', 'literal.test'].map(async (host) => (await request(host)).got.host));
  assert.equal(await Promise.race([waiting, served]), ['named.test', 'literal.test']);
});

test('a name that later resolves to an address of the node or the cluster gets 502', async () => {
  for (const [name, ip] of Object.entries(barred)) {
    await outside.request({ ip: outsideIp });
    await until(async () => (await statusOf('named.test')) === 200);
    await outside.request({ ip });
    assert.is(await statusOf('named.test'), 502, name);
  }
});

test("a new Service's address is barred", async () => {
  await outside.request({ ip: laterServiceIp });
  assert.is(await statusOf('named.test'), 200);
  await apply(serviceOf({ externalIPs: [laterServiceIp] }));
  assert.is(await statusOf('named.test'), 502);
});

test('a host that leads back to the proxy ends after one round', async () => {
  assert.is(await statusOf('literal.test', '/loop'), 502);
});

test("the administrator's Service serves the listed errors, and gets no credentials", async () => {
  const secrets = { cookie: 'secret', authorization: 'secret', 'x-api-key': 'secret' };
  const { status, got, challenge } = await request('errors.test', '/401?token=secret', { accept: 'text/html', ...secrets });
  assert.equal([status, challenge], [401, 'Basic']);
  assert.equal([got.url, got['x-format'], got['x-original-uri'], got['x-namespace']], ['/', 'text/html', '/401', 'shop']);
  assert.not.match(JSON.stringify(got), 'secret');

  assert.is((await request('empty.test')).got['x-code'], '503');
  assert.is((await request('errors.test', '/404')).got.url, '/404');
});

test.run();
