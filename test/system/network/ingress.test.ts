/** Ingresses served by a real haproxy on its own node: hosts, paths, certificates, and pod churn under load. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { text as readAll } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { Objects } from '../../../src/agent/pod-facts/objects.ts';
import { type Logger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom as random } from '../../../src/lib/random.ts';
import { systemClock as clock, delay } from '../../../src/lib/time/clock.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import type { Node, Pod } from '../../../src/machinery/kinds/types.ts';
import { servedPortsAnnotation, takenPortsAnnotation } from '../../../src/machinery/network/host-ports.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { IngressServer } from '../../../src/network/ingress/ingress-server.ts';
import { HostPorts } from '../../../src/network/ports/host-ports.ts';
import { PortOwners } from '../../../src/network/ports/port-owners.ts';
import { ServiceProxy } from '../../../src/network/services/service-proxy.ts';
import { suite } from '../../support/uvu.ts';
import { admissionWorld } from '../../unit/api/admission-objects.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { Program } from './programs.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const test = suite('ingress');
const timeoutMs = 120_000;
let hosts: TestNodes;
let [host, outside]: TestNode[] = [];
let visitor: Program;
let world: Awaited<ReturnType<typeof admissionWorld>>;
const pods = new Map<string, { ip: string; netnsFile: string; server: ChildProcess }>();
const warnings: string[] = [];
/** The password is `secret`, as for all users here. */
const sha2OfSecret = '$6$abcdefgh$ltjgWl6579NluT/Vi1nwEvcil.G5Nbc4NiXZaNGStk8PSwGfQv72N2CKPPrVACtLtip/cZ/1GM/O6IND4WQhG.';
const portWarnings: string[] = [];
const problems: Record<string, unknown>[] = [];
const logger: Logger = { ...silentLogger, warn: (fields) => problems.push(fields) };
let agent: { server: IngressServer; ports: PortOwners; hostPorts: HostPorts; stop: () => Promise<void> };
/** The address of a load balancer that passes on the client's address. */
const balancerIp = '10.99.0.99';

/** Responds with the pod's name and the path, but never to `/wait-NAME`. Echoes WebSocket data. */
const podProgram = `
const [name] = process.argv.slice(1);
const server = require('node:http').createServer({ maxHeaderSize: 2 ** 20 }, (request, response) => {
  if (request.url === '/wait-' + name) return console.log('waits');
  response.end([name, request.url, request.headers['x-forwarded-for'], request.headers['x-forwarded-proto']].join(' '));
});
server.on('upgrade', (request, socket) => {
  const key = request.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
  const accept = require('node:crypto').createHash('sha1').update(key).digest('base64');
  socket.write(['HTTP/1.1 101 Switching Protocols', 'Connection: Upgrade', 'Upgrade: websocket', 'Sec-WebSocket-Accept: ' + accept, '', ''].join('\\r\\n'));
  socket.on('error', () => {}).pipe(socket);
});
require('node:http2').createServer((request, response) => response.end(name + ' by HTTP/' + request.httpVersion)).listen(8081);
server.listen(8080, () => console.log('up'));`;

/** Sends the given requests and prints for each: status, body or redirect location, and whose certificate was presented. */
const requestProgram = `
const [address] = process.argv.slice(1);
const http = require('node:http'), https = require('node:https'), http2 = require('node:http2');
const ask = ({ host, path = '/', tls, h2, upgrade, method = 'GET', more, show }) => new Promise((resolve) => {
  const headers = { host, ...more, ...(upgrade ? { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': 'a2V5IG9mIDE2IGJ5dGVzLg==' } : {}) };
  const options = { host: address, path, method, headers, servername: host, rejectUnauthorized: false, agent: false };
  const failed = (error) => resolve(error.code ?? String(error));
  if (h2) {
    const session = http2.connect('https://' + address, { servername: host, rejectUnauthorized: false }).on('error', failed);
    const stream = session.request({ ':path': path, ':authority': host }).on('error', failed);
    let status, text = '';
    stream.on('response', (found) => (status = found[':status'])).on('data', (data) => (text += data));
    stream.on('end', () => { session.close(); resolve(status + ' ' + text); });
    return;
  }
  const request = (tls ? https : http).request(options, async (response) => {
    const shown = tls ? ' by ' + response.socket.getPeerCertificate().subject.CN : '';
    let text = '';
    for await (const data of response) text += data;
    resolve(response.statusCode + ' ' + (response.headers[show] ?? response.headers.location ?? text.trim()) + shown);
  }).on('error', failed);
  request.on('upgrade', (response, socket) => {
    socket.once('data', (data) => { socket.destroy(); resolve(response.statusCode + ' ' + data); });
    socket.write('hello');
  });
  request.end();
});
const answer = async (requests) => { const found = []; for (const one of requests) found.push(await ask(one)); return found; };`;

/**
 * Sends requests continuously over keep-alive connections until stdin closes. Prints the count of each distinct response, and
 * notifies on stderr once there are two kinds.
 */
const loadProgram = `
const [address, host] = process.argv.slice(1);
const http = require('node:http');
const agent = new http.Agent({ keepAlive: true });
const found = {};
let stopped = false, reported = 0;
const ask = () => new Promise((resolve) => http.get({ host: address, headers: { host }, agent }, async (response) => {
  let text = '';
  for await (const data of response) text += data;
  resolve(response.statusCode === 200 ? text.split(' ')[0] : response.statusCode);
}).on('error', (error) => resolve(error.code)));
const worker = async () => { while (!stopped) { const answer = await ask(); found[answer] = (found[answer] ?? 0) + 1; if (Object.keys(found).length > 1 && !reported++) process.stderr.write('.'); } };
process.stdin.on('end', () => (stopped = true)).resume();
Promise.all([1, 2, 3, 4].map(worker)).then(() => { console.log(JSON.stringify(found)); process.exit(0); });`;

/** Sends one request on behalf of another client, like a load balancer with the PROXY protocol, from its own address. */
const balancerProgram = `
const [address, localAddress] = process.argv.slice(1);
const socket = require('node:net').connect({ host: address, port: 80, localAddress });
socket.write('PROXY TCP4 192.0.2.7 192.0.2.8 4000 80\\r\\nGET /x HTTP/1.1\\r\\nHost: example.com\\r\\nConnection: close\\r\\n\\r\\n');
socket.pipe(process.stdout);`;

interface SentRequest {
  host: string;
  path?: string;
  tls?: boolean;
  h2?: boolean;
  upgrade?: boolean;
  method?: string;
  /** Additional headers. */
  more?: Record<string, string>;
  /** The response header to print instead of the body. */
  show?: string;
}

/** Runs a program on an external host, with the serving node's address as its argument. */
function runOutside(program: string, ...args: string[]): Promise<string> {
  const command = [`--net=${outside?.netnsFile}`, process.execPath, '-e', program, host?.nodeIp ?? '', ...args];
  return readAll(spawn('nsenter', command, { stdio: ['ignore', 'pipe', 'inherit'] }).stdout);
}

const send = (...requests: SentRequest[]) => visitor.request<string[]>(requests);

/** Retries until the response matches: API writes take a moment to propagate. */
async function requestUntil(expected: string, request: SentRequest): Promise<void> {
  const untilMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    const [response] = await send(request);
    if (response === expected) return;
    if (clock.monotonicMs() > untilMs) assert.is(response, expected, JSON.stringify([request, warnings]));
    await delay(clock, 50);
  }
}

async function startPod(name: string): Promise<void> {
  const { network } = host as TestNode;
  const netnsFile = hosts.pod(name);
  const { ip } = await network.attach(`pod-${name}`, netnsFile);
  const server = spawn('nsenter', [`--net=${netnsFile}`, process.execPath, '-e', podProgram, name], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  pods.set(name, { ip, netnsFile, server });
  await once(server.stdout, 'data');
}

async function endPod(name: string): Promise<void> {
  const { server } = pods.get(name) ?? {};
  if (!server || server.exitCode !== null || server.signalCode !== null) return;
  server.kill('SIGKILL');
  await once(server, 'exit');
}

const sliceOf = (service: string, ready: string[]) => ({
  metadata: { name: `${service}-1`, labels: { 'kubernetes.io/service-name': service } },
  addressType: 'IPv4',
  ports: [{ name: 'http', port: 8080, protocol: 'TCP' }],
  endpoints: ready.map((name) => ({ addresses: [pods.get(name)?.ip ?? ''], conditions: { ready: true } })),
});

async function makeService(name: string, ready: string[]): Promise<void> {
  await world.make('Service', { metadata: { name }, spec: { ports: [{ name: 'http', port: 80 }] } });
  await world.make('EndpointSlice', sliceOf(name, ready));
}

const setPods = (service: string, ready: string[]) =>
  world.client.patch(r.endpointSlices, `${service}-1`, 'merge', { endpoints: sliceOf(service, ready).endpoints } as never, {
    namespace: 'default',
  });

const pathTo = (service: string, path = '/', pathType = 'Prefix') => ({
  path,
  pathType,
  backend: { service: { name: service, port: { name: 'http' } } },
});
const ingressOf = (name: string, host: string, paths: object[], more: object = {}, annotations: Record<string, string> = {}) => ({
  metadata: {
    name,
    annotations: Object.fromEntries(
      Object.entries(annotations).map(([key, value]) => [`nginx.ingress.kubernetes.io/${key}`, value]),
    ),
  },
  spec: { rules: [{ host, http: { paths } }], ...more },
});

/** The part of the agent that serves Ingresses, with an agent's permissions. */
function startAgent(): typeof agent {
  const { executor, netnsFile, name: nodeName } = host as TestNode;
  const stopping = new AbortController();
  const client = world.clientOf({ name: 'system:node:m1', groups: ['system:nodes'] });
  const common = { client, clock, random, logger };
  const services = new Informer({ ...common, resource: r.services });
  const slices = new Informer({ ...common, resource: r.endpointSlices });
  const nodes = new Informer({ ...common, resource: r.nodes });
  const node = () => nodes.get(undefined, nodeName) ?? ({ metadata: { name: nodeName } } as Node);
  const hostPorts = new HostPorts({ setHostPorts: async () => undefined }, clock);
  const ports: PortOwners = new PortOwners({
    ...{ executor, client, clock, logger, node, hostPorts, services },
    serverPid: () => server.pid(),
    warn: (reason) => portWarnings.push(reason),
  });
  const network = { setServices: async () => undefined };
  // Indexes the EndpointSlices.
  new ServiceProxy({ services, slices, network, nodeName, node, logger, ranges: async () => [], retry: () => undefined });
  const server: IngressServer = new IngressServer({
    ...common,
    clusterRanges: () => [],
    ports,
    services,
    slices,
    objects: new Objects(common),
    topology: () => ({ nodeName, zone: undefined }),
    labels: () => ({ role: 'edge' }),
    setDatagrams: () => undefined,
    dataDir: join(hosts.dir, 'data-1'),
    socket: join(hosts.dir, 'ingress.sock'),
    executor,
    traffic: { balancers: [balancerIp], accessLog: true },
    warn: (_, message) => void warnings.push(message),
  });
  assert.ok(netnsFile);
  const ended = Promise.all([services, slices, nodes, server].map((one) => one.start(stopping.signal)));
  return {
    ...{ server, ports, hostPorts },
    stop: async () => {
      stopping.abort(new Error('end of test'));
      await ended;
    },
  };
}

const publishedPorts = async (annotation: string) => (await world.client.get(r.nodes, 'm1')).metadata.annotations?.[annotation];

test.before(async () => {
  hosts = new TestNodes();
  [host, outside] = await hosts.make(2);
  visitor = new Program(outside!.netnsFile, requestProgram, host!.nodeIp);
  await host?.network.start(host.podCidr, host.nodeIp);
  for (const name of ['a', 'b', 'c']) await startPod(name);
  world = await admissionWorld();
  const addresses = [{ type: 'InternalIP', address: host!.nodeIp }];
  await world.make('Node', { metadata: { name: 'm1' }, status: { addresses } });
  agent = startAgent();
});

test.after(async () => {
  for (const { metadata } of (await world.client.list(r.ingresses)).items) {
    await world.client.delete(r.ingresses, metadata.name, { namespace: 'default' });
  }
  const untilMs = clock.monotonicMs() + timeoutMs;
  const listens = () => host?.run('ss', '-Hltn', 'sport = :80').trim();
  while (listens() && clock.monotonicMs() < untilMs) await delay(clock, 50);
  assert.is(listens(), '', 'without an Ingress nobody listens');
  assert.is(await publishedPorts(servedPortsAnnotation), undefined);
  await agent.stop();
  await visitor.end();
  for (const name of pods.keys()) await endPod(name);
  hosts.unmount('data-1/ingress');
  await hosts.remove();
});

test('hosts, wildcards and paths are routed to their Services, over every HTTP version', async () => {
  await makeService('web', ['a']);
  await makeService('shop', ['b']);
  const paths = [pathTo('web'), pathTo('shop', '/shop/'), pathTo('shop', '/exact', 'Exact')];
  await world.make('Ingress', ingressOf('site', 'example.com', paths));
  await world.make('Ingress', ingressOf('wild', '*.example.com', [pathTo('shop', '/')]));
  await requestUntil(`200 a / ${outside?.nodeIp} http`, { host: 'example.com' });
  await requestUntil(`200 b / ${outside?.nodeIp} http`, { host: 'one.example.com' });
  const table: [SentRequest, string][] = [
    [{ host: 'Example.com:80', path: '/x?y=1' }, 'a /x?y=1'],
    [{ host: 'example.com', path: '/shop' }, 'b /shop'],
    [{ host: 'example.com', path: '/shop/1' }, 'b /shop/1'],
    [{ host: 'example.com', path: '/shopping' }, 'a /shopping'],
    [{ host: 'example.com', path: '/exact' }, 'b /exact'],
    [{ host: 'example.com', path: '/exact/1' }, 'a /exact/1'],
    [{ host: 'example.com', path: '/x/%2e%2E/shop' }, 'b /shop'],
    [{ host: 'example.com', path: '//shop' }, 'b //shop'],
    [{ host: 'one.example.com' }, 'b /'],
    [{ host: 'example.com', h2: true, path: '/shop' }, 'b /shop'],
    [{ host: 'example.com', more: { cookie: 'a'.repeat(64_000) } }, 'a /'],
  ];
  const responses = await send(...table.map(([request]) => request));
  for (const [index, [request, expected]] of table.entries()) {
    const proto = request.h2 ? 'https' : 'http';
    assert.is(responses[index], `200 ${expected} ${outside?.nodeIp} ${proto}`, JSON.stringify(request).slice(0, 200));
  }
  assert.is(await publishedPorts(servedPortsAnnotation), '80,443');
  const nowhere = await send({ host: 'two.one.example.com' }, { host: 'example.org' }, { host: 'example.com', upgrade: true });
  assert.equal(nowhere, [
    '404 No Ingress or route matches this host and path.',
    '404 No Ingress or route matches this host and path.',
    '101 hello',
  ]);
});

test('each host shows its own certificate, a changed one at once, others the default one', async () => {
  const ca = await testCa();
  const secret = async (subject: string, name = 'cert') => {
    const { cert, key } = await ca.issue(`CN=${subject}`);
    const data = { 'tls.crt': Buffer.from(cert).toString('base64'), 'tls.key': Buffer.from(key).toString('base64') };
    return { metadata: { name }, type: 'kubernetes.io/tls', data };
  };
  await world.make('Secret', await secret('first'));
  const tls = [{ hosts: ['safe.test'], secretName: 'cert' }];
  await world.make('Ingress', ingressOf('safe', 'safe.test', [pathTo('web')], { tls }));
  await requestUntil(`200 a / ${outside?.nodeIp} https by first`, { host: 'safe.test', tls: true });
  const [plain, other] = await send({ host: 'safe.test', path: '/x?y' }, { host: 'example.com', tls: true });
  assert.is(plain, '308 https://safe.test/x?y');
  assert.is(other, `200 a / ${outside?.nodeIp} https by Kontiki Ingress default certificate`);
  const { data } = await secret('second');
  await world.client.patch(r.secrets, 'cert', 'merge', { data }, { namespace: 'default' });
  await requestUntil(`200 a / ${outside?.nodeIp} https by second`, { host: 'safe.test', tls: true });
  await world.make('Secret', await secret('third', 'late'));
  await world.client.patch(
    r.ingresses,
    'safe',
    'merge',
    { spec: { tls: [...tls, { hosts: ['*.safe.test'], secretName: 'late' }] } } as never,
    { namespace: 'default' },
  );
  await requestUntil('404 No Ingress or route matches this host and path. by third', { host: 'a.safe.test', tls: true });
  assert.equal(
    problems.filter(({ code }) => code === 'HaproxyRejectedUpdate'),
    [],
  );
});

test('annotations of ingress-nginx change paths, refuse requests, let browsers read answers and keep clients with their pod', async () => {
  const from = `${outside?.nodeIp} http`;
  const createAnnotated = (name: string, path: string, annotations: Record<string, string>) =>
    world.make('Ingress', ingressOf(name, `${name}.test`, [pathTo('web', path, 'ImplementationSpecific')], {}, annotations));
  await createAnnotated('closed', '/', { 'whitelist-source-range': '192.0.2.0/24' });
  await createAnnotated('small', '/', { 'proxy-body-size': '10', 'proxy-read-timeout': '30' });
  await createAnnotated('signed-in', '/', { 'proxy-buffer-size': '256k' });
  await createAnnotated('open', '/', { 'enable-cors': 'true', 'cors-allow-origin': 'https://a.example, https://b.example' });
  await createAnnotated('sticky', '/', { affinity: 'cookie', 'session-cookie-name': 'route' });
  await createAnnotated('moved', '/app(/|$)(.*)', { 'rewrite-target': '/new/$2' });
  await requestUntil(`200 a /new/x?y=1 ${from}`, { host: 'moved.test', path: '/app/x?y=1' });
  const origin = { origin: 'https://b.example' };
  const preflight = { method: 'OPTIONS', more: { ...origin, 'access-control-request-method': 'PUT' } };
  const allowed = 'access-control-allow-origin';
  const table: [SentRequest, RegExp][] = [
    [{ host: 'moved.test', path: '/app' }, /^200 a \/new\/ /],
    [{ host: 'closed.test' }, /^403 /],
    [{ host: 'small.test', method: 'POST', more: { 'content-length': '0' } }, /^200 a /],
    [{ host: 'small.test', method: 'POST', more: { 'content-length': '11' } }, /^413 /],
    [{ host: 'signed-in.test', more: { cookie: 'a'.repeat(256_000) } }, /^200 a /],
    [{ host: 'open.test', more: origin, show: allowed }, /^200 https:\/\/b\.example$/],
    [{ host: 'open.test', more: { origin: 'https://c.example' }, show: allowed }, /^200 a /],
    [{ host: 'open.test', ...preflight, show: 'access-control-allow-methods' }, /^204 GET, PUT/],
    [{ host: 'sticky.test', show: 'set-cookie' }, /^200 route=[0-9a-f]+; path=\/; HttpOnly$/],
  ];
  const responses = await send(...table.map(([request]) => request));
  for (const [index, [request, expected]] of table.entries())
    assert.match(responses[index] ?? '', expected, JSON.stringify(request).slice(0, 200));
  // A pod that comes later has a cookie of its own, too.
  await setPods('web', ['b']);
  await requestUntil(`200 b / ${from}`, { host: 'sticky.test' });
  assert.match((await send({ host: 'sticky.test', show: 'set-cookie' }))[0] ?? '', /^200 route=[0-9a-f]+;/);
  await setPods('web', ['a']);
});

test('users log in, a canary gets its requests, and pods may speak HTTP/2', async () => {
  const sha1 = `{SHA}${createHash('sha1').update('secret').digest('base64')}`;
  const users = ['apache:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/', `sha1:${sha1}`, `sha2:${sha2OfSecret}`].join('\n');
  await world.make('Secret', { metadata: { name: 'users' }, data: { auth: Buffer.from(users).toString('base64') } });
  await world.make('Service', { metadata: { name: 'grpc' }, spec: { ports: [{ name: 'http', port: 80 }] } });
  await world.make('EndpointSlice', { ...sliceOf('grpc', ['a']), ports: [{ name: 'http', port: 8081, protocol: 'TCP' }] });
  const createAnnotated = (name: string, host: string, service: string, annotations: Record<string, string>) =>
    world.make('Ingress', ingressOf(name, host, [pathTo(service)], {}, annotations));
  await createAnnotated('grpc', 'grpc.test', 'grpc', { 'backend-protocol': 'GRPC' });
  await createAnnotated('main', 'canary.test', 'web', {});
  await createAnnotated('canary', 'canary.test', 'shop', {
    canary: 'true',
    'canary-by-header': 'x-new',
    'canary-by-cookie': 'new',
  });
  await createAnnotated('login', 'login.test', 'web', {
    'auth-type': 'basic',
    'auth-secret': 'users',
    'auth-realm': "Only 'us'",
  });
  await requestUntil('401 Basic realm="Only \'us\'"', { host: 'login.test', show: 'www-authenticate' });
  const as = (user: string, password: string) => ({
    host: 'login.test',
    more: { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` },
  });
  const table: [SentRequest, RegExp][] = [
    ...['apache', 'sha1', 'sha2', 'apache'].map((user): [SentRequest, RegExp] => [as(user, 'secret'), /^200 a /]),
    ...['apache', 'sha1', 'sha2', 'nobody'].map((user): [SentRequest, RegExp] => [as(user, 'wrong'), /^401 /]),
    [{ host: 'canary.test' }, /^200 a /],
    [{ host: 'canary.test', more: { 'x-new': 'always' } }, /^200 b /],
    [{ host: 'canary.test', more: { 'x-new': 'never', cookie: 'new=always' } }, /^200 a /],
    [{ host: 'canary.test', more: { cookie: 'new=always' } }, /^200 b /],
    [{ host: 'grpc.test', h2: true }, /^200 a by HTTP\/2.0$/],
  ];
  const responses = await send(...table.map(([request]) => request));
  for (const [index, [request, expected]] of table.entries())
    assert.match(responses[index] ?? '', expected, JSON.stringify(request));
  await world.client.patch(r.endpointSlices, 'grpc-1', 'merge', { endpoints: sliceOf('grpc', ['b']).endpoints } as never, {
    namespace: 'default',
  });
  await requestUntil('200 b by HTTP/2.0', { host: 'grpc.test' });
});

test('the classes of the tutorials: other controllers keep theirs, and a new default class gets what names none', async () => {
  const isDefault = 'ingressclass.kubernetes.io/is-default-class';
  const classOf = (name: string, annotations = {}) =>
    world.make('IngressClass', { metadata: { name, annotations }, spec: { controller: 'k8s.io/ingress-nginx' } });
  const setDefault = (value: string) =>
    world.client.patch(r.ingressClasses, 'kontiki', 'merge', { metadata: { annotations: { [isDefault]: value } } });
  await classOf('nginx-example');
  await world.make('Ingress', ingressOf('named', 'named.test', [pathTo('web')], { ingressClassName: 'nginx-example' }));
  await world.make('Ingress', ingressOf('before', 'before.test', [pathTo('web')]));
  await requestUntil(`200 a / ${outside?.nodeIp} http`, { host: 'before.test' });
  await setDefault('false');
  await classOf('nginx', { [isDefault]: 'true' });
  await world.make('Ingress', ingressOf('after', 'after.test', [pathTo('web')]));
  await world.make('Ingress', ingressOf('ours', 'ours.test', [pathTo('web')], { ingressClassName: 'kontiki' }));
  await requestUntil(`200 a / ${outside?.nodeIp} http`, { host: 'ours.test' });
  const responses = await send(...['named', 'after', 'before'].map((name) => ({ host: `${name}.test` })));
  assert.equal(
    responses.map((one) => one.slice(0, 3)),
    ['404', '404', '200'],
  );
  await world.client.delete(r.ingressClasses, 'nginx');
  await setDefault('true');
});

test("a node's ports stay with their first user, which its Node reports", async () => {
  const { ports, hostPorts } = agent;
  const { netnsFile } = host as TestNode;
  const program =
    "const net = require('node:net'); net.createServer().listen(9090, '127.0.0.1', () => net.createServer().listen(8080, () => console.log('up')))";
  const other = spawn('nsenter', [`--net=${netnsFile}`, process.execPath, '-e', program]);
  await once(other.stdout, 'data');
  const podWith = (port: object, spec: object = {}) =>
    ({
      metadata: { name: 'p', namespace: 'default', uid: 'p' },
      spec: { containers: [{ ports: [{ containerPort: 1, ...port }] }], ...spec },
    }) as Pod;
  await ports.check();
  await ports.check();
  assert.equal(
    [await publishedPorts(takenPortsAnnotation), await publishedPorts(servedPortsAnnotation)],
    ['8080,8472/udp', '80,443'],
  );
  assert.equal(ports.holderOf(podWith({ hostPort: 80 })), { what: 'ingress' });
  assert.equal(ports.holderOf(podWith({ hostPort: 80 }, { hostNetwork: true })), { what: 'ingress' });
  assert.equal(ports.holderOf(podWith({ hostPort: 8080 })), { what: 'program' });
  for (const port of [{ hostPort: 80, protocol: 'UDP' }, { hostPort: 80, hostIP: '127.0.0.1' }, { hostPort: 9090 }])
    assert.is(ports.holderOf(podWith(port)), undefined, JSON.stringify(port));
  assert.ok(hostPorts.reserve(podWith({ hostPort: 7070 })));
  const wanted = [80, 443, 7070, 8080, 9090];
  assert.equal(await ports.claim(wanted), { usable: [80, 443], taken: [7070, 8080, 9090] });
  await hostPorts.release('p');
  assert.equal(portWarnings, []);
  assert.ok(hostPorts.reserve(podWith({ hostPort: 8080 })));
  await ports.check();
  await ports.check();
  assert.equal(portWarnings, ['PortOfPod'], 'told once');
  await hostPorts.release('p');
  other.kill();
  await once(other, 'exit');
  assert.equal((await ports.claim(wanted)).taken, [7070, 8080], 'the next pod of a rollout may have it');
  await ports.claim([80, 443]);
  await ports.check();
  await ports.check();
  assert.is(await publishedPorts(takenPortsAnnotation), '8472/udp');
  assert.is(ports.holderOf(podWith({ hostPort: 8080 })), undefined);
});

test('a connection without a request stays open while backends are added', async () => {
  const { netnsFile } = outside as TestNode;
  const client = spawn('nsenter', [`--net=${netnsFile}`, 'busybox', 'nc', host!.nodeIp, '80']);
  const requestAgain = async () => {
    client.stdin.write('GET / HTTP/1.1\r\nHost: example.com\r\n\r\n');
    const [response] = await Promise.race([once(client.stdout, 'data'), once(client, 'exit')]);
    assert.match(String(response), /^HTTP\/1.1 200 /);
  };
  await requestAgain();
  await makeService('further', ['a']);
  // A backend with rules of its own needs a reload.
  await world.make('Ingress', ingressOf('further', 'further.test', [pathTo('further')], {}, { 'proxy-read-timeout': '7' }));
  await requestUntil(`200 a / ${outside?.nodeIp} http`, { host: 'further.test' });
  await requestAgain();
  client.stdin.end();
});

test('a new Ingress is served without a reload, and logged and counted under the name of its backend', async () => {
  const readData = (file: string) => readFile(join(hosts.dir, 'data-1', file), 'utf8');
  await agent.server.settled(clock, AbortSignal.timeout(timeoutMs));
  await makeService('plain', ['b']);
  await world.make('Ingress', ingressOf('plain', 'plain.test', [pathTo('plain')]));
  await requestUntil(`200 b / ${outside?.nodeIp} http`, { host: 'plain.test' });
  const untilMs = clock.monotonicMs() + timeoutMs;
  while (!(await readData('ingress-access.log')).includes('"plain.test" default_plain_http ')) {
    assert.ok(clock.monotonicMs() < untilMs, 'no request is logged');
    await delay(clock, 50);
  }
  const metrics = await agent.server.metrics();
  assert.match(metrics, /^haproxy_backend_http_responses_total\{proxy="default_plain_http",code="2xx"\} 1$/m);
  assert.not.match(metrics, 'spare_');
  await agent.server.settled(clock, AbortSignal.timeout(timeoutMs));
  assert.not.match(await readData('ingress/haproxy.cfg'), 'default_plain_http');

  // The next agent does not know which spare serves it.
  await agent.stop();
  agent = startAgent();
  await agent.server.settled(clock, AbortSignal.timeout(timeoutMs));
  assert.match(await readData('ingress/haproxy.cfg'), 'default_plain_http');
  await requestUntil(`200 b / ${outside?.nodeIp} http`, { host: 'plain.test' });
});

test("a load balancer passes on the client's address; requests are logged and counted", async () => {
  outside?.run('ip', 'address', 'add', `${balancerIp}/24`, 'dev', 'eth0');
  assert.match(await runOutside(balancerProgram, balancerIp), /a \/x 192\.0\.2\.7 http/);
  const untilMs = clock.monotonicMs() + timeoutMs;
  const line = /^192\.0\.2\.7 - - \[.+\] "GET \/x HTTP\/1\.1" 200 \d+ "example\.com" default_web_http /m;
  const readLog = () => readFile(join(hosts.dir, 'data-1', 'ingress-access.log'), 'utf8');
  // The line is written after the response is sent.
  while (!line.test(await readLog()) && clock.monotonicMs() < untilMs) await delay(clock, 50);
  assert.match(await readLog(), line);
  const counted = /^haproxy_backend_http_responses_total\{proxy="default_web_http",code="2xx"\} [1-9]/m;
  // A haproxy that has just reloaded counts from 0.
  while (!counted.test(await agent.server.metrics())) {
    assert.ok(clock.monotonicMs() < untilMs, 'no request is counted');
    await runOutside(balancerProgram, balancerIp);
  }
});

test('a request that waits for a pod on a partitioned node is answered by another pod', async () => {
  await makeService('cut', ['a', 'b']);
  await world.make('Ingress', ingressOf('cut', 'cut.test', [pathTo('cut')]));
  await requestUntil(`200 a / ${outside?.nodeIp} http`, { host: 'cut.test' });
  const { netnsFile, server } = pods.get('a')!;
  const waits = once(server.stdout as Readable, 'data');
  // Two requests, because of round-robin.
  const responses = Promise.all([1, 2].map(() => send({ host: 'cut.test', path: '/wait-a' })));
  await waits;
  const inPod = (rules: string) => execFileSync('nsenter', [`--net=${netnsFile}`, 'nft', rules]);
  inPod('add table ip cut; add chain ip cut in { type filter hook input priority 0; policy drop; }');
  const expected = `200 b /wait-a ${outside?.nodeIp} http`;
  assert.equal((await responses).flat(), [expected, expected]);
  inPod('delete table ip cut');
});

test('pods come and go, backends are added and the agent is replaced: no request fails', async () => {
  await makeService('busy', ['a', 'b']);
  await world.make('Ingress', ingressOf('busy', 'busy.test', [pathTo('busy')]));
  await requestUntil(`200 a / ${outside?.nodeIp} http`, { host: 'busy.test' });
  const { netnsFile } = outside as TestNode;
  const load = spawn('nsenter', [`--net=${netnsFile}`, process.execPath, '-e', loadProgram, host?.nodeIp ?? '', 'busy.test']);
  const result = readAll(load.stdout);
  await once(load.stderr, 'data');
  await setPods('busy', ['b', 'c']);
  await endPod('a');
  await makeService('new', ['c']);
  await world.make('Ingress', ingressOf('new', 'new.test', [pathTo('new')]));
  await requestUntil(`200 c / ${outside?.nodeIp} http`, { host: 'new.test' });
  await agent.stop();
  agent = startAgent();
  await setPods('busy', ['c']);
  await setPods('new', ['b']);
  await requestUntil(`200 b / ${outside?.nodeIp} http`, { host: 'new.test' });
  await endPod('b');
  load.stdin.end();
  const responses = JSON.parse(await result) as Record<string, number>;
  assert.equal(Object.keys(responses).sort(), ['a', 'b', 'c'], JSON.stringify(responses));
  assert.equal(warnings, []);
});

test.run();
