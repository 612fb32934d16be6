/** How a real haproxy reuses its connections to pods, and closes them. Pods and clients are on one node's loopback interface. */
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { type Logger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import { Haproxy } from '../../../src/network/ingress/haproxy.ts';
import { haproxyState } from '../../../src/network/ingress/haproxy-config.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import type { BackendOptions } from '../../../src/routing/model.ts';
import { until } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { Program } from './programs.ts';
import { TestNodes } from './test-hosts.ts';

const test = suite('connections to pods');

/**
 * A pod has a port for each protocol. It loses the race every time: it closes a connection that was idle for `idleMs` only when the
 * next request arrives, unread. `/together-N` responds once N such requests wait.
 */
const podsProgram = `
const [cert, key] = process.argv.slice(1);
const http = require('node:http'), https = require('node:https'), http2 = require('node:http2');
const pods = new Map(), bodies = new Set();
let idleMs = 2000, twice = 0, waiting = [];
const start = (ip) => {
  const pod = { opened: 0, open: 0, requests: 0 };
  const handle = (request, response) => {
    const connection = request.stream?.session ?? request.socket;
    if (performance.now() - connection.idleSince >= idleMs) return connection.destroy();
    connection.idleSince = undefined;
    let body = '';
    request.on('data', (data) => (body += data)).on('end', () => {
      if (body && bodies.has(body)) twice++;
      bodies.add(body);
      pod.requests++;
      if (request.method === 'HEAD') response.setHeader('content-length', 0);
      const respond = () => { connection.idleSince = performance.now(); response.end(); };
      if (!request.url.startsWith('/together-')) return respond();
      if (waiting.push(respond) === Number(request.url.split('-')[1])) for (const one of waiting.splice(0)) one();
    });
  };
  const options = { cert, key, keepAliveTimeout: 0 };
  const servers = [http.createServer(options, handle), https.createServer(options, handle), http2.createServer(handle), http2.createSecureServer(options, handle)];
  for (const server of servers) server.on('connection', (socket) => { pod.opened++; pod.open++; socket.on('close', () => pod.open--); });
  pods.set(ip, { pod, servers });
  return Promise.all(servers.map((server, index) => new Promise((done) => server.listen(8080 + index, ip, done))));
};
const answer = async (question) => {
  if (question.start) await start(question.start);
  if (question.stop) for (const server of pods.get(question.stop).servers) server.close();
  idleMs = question.idleMs ?? idleMs;
  return { ...pods.get(question.of)?.pod, twice };
};`;

/** Sends `count` requests in each of `parallel` sequences, and never retries. Returns the distinct statuses and errors. */
const clientsProgram = `
const http = require('node:http'), http2 = require('node:http2');
const agent = new http.Agent({ keepAlive: true });
const open = () => http2.connect('https://127.0.0.1', { rejectUnauthorized: false });
let kept, sent = 0, isStopped = false;
const send = ({ client, host, method = 'POST', path = '/' }) => new Promise((resolve) => {
  const body = method === 'POST' ? String(++sent) : undefined;
  const keeps = client.endsWith('keep-alive');
  if (client.startsWith('HTTP/1.1')) {
    const request = http.request({ host: '127.0.0.1', method, path, headers: { host }, agent: keeps && agent });
    return request.on('response', (response) => response.resume().on('end', () => resolve(response.statusCode))).on('error', (error) => resolve(error.code)).end(body);
  }
  const session = keeps ? (kept ??= open()) : open();
  const stream = session.request({ ':method': method, ':path': path, ':authority': host });
  let result;
  stream.on('response', (headers) => (result = headers[':status'])).on('error', (error) => (result = error.message));
  stream.on('close', () => { if (!keeps) session.close(); resolve(result); }).resume().end(body);
});
const answer = async ({ stop = false, count = 1, parallel = 1, ...request }) => {
  isStopped = stop;
  const results = new Set();
  const sequence = async () => { for (let turn = 0; turn < count && !isStopped; turn++) results.add(await send(request)); };
  await Promise.all(Array.from({ length: parallel }, sequence));
  return [...results];
};`;

const clientKinds = ['HTTP/1.1 keep-alive', 'HTTP/2 keep-alive', 'HTTP/2 once', 'HTTP/1.1 once'];
const browser = 'HTTP/1.1 keep-alive';

let hosts: TestNodes;
let haproxy: Haproxy;
let pods: Program;
let clients: Program;
/** By host name. Ingresses and Gateway routes compile to the same treatments. */
let backends: Record<string, { port: number; backendOptions: BackendOptions }>;
const warnings: unknown[] = [];
const moved: number[] = [];
let podCount = 0;

test.before(async () => {
  hosts = new TestNodes();
  const [node] = await hosts.make(1);
  const { executor, netnsFile } = node!;
  const ca = await testCa();
  const { cert, key } = await ca.issue('CN=pod.test', ['pod.test']);
  pods = new Program(netnsFile, podsProgram, '--', cert, key);
  clients = new Program(netnsFile, clientsProgram);

  const trust = { host: 'pod.test', caCertificates: ca.ca } as BackendOptions['trust'];
  backends = {
    http: { port: 8080, backendOptions: {} },
    sticky: { port: 8080, backendOptions: { cookie: { name: 'route' } } as BackendOptions },
    https: { port: 8081, backendOptions: { protocol: 'https' } },
    sni: { port: 8081, backendOptions: { trust } },
    h2c: { port: 8082, backendOptions: { protocol: 'h2c' } },
    h2: { port: 8083, backendOptions: { protocol: 'h2', trust } },
  };

  const logger: Logger = { ...silentLogger, warn: (fields) => warnings.push(fields) };
  haproxy = new Haproxy({
    ...{ dataDir: join(hosts.dir, 'data-1'), socket: join(hosts.dir, 's'), executor, clock, logger },
    defaultCertificate: async () => `${key}\n${cert}`,
    moveToCgroup: async (master) => void moved.push(master),
  });
});

test.after(async () => {
  await clients.end();
  await haproxy.drain(1_000);
  await pods.end();
  hosts.unmount('data-1/ingress');
  await hosts.remove();
});

/** Starts a pod, and makes it the only one of all backends. Only the first is in the configuration file. */
async function rollOut(): Promise<string> {
  const ip = `127.0.1.${++podCount}`;
  await pods.request({ start: ip });

  const ingresses = Object.keys(backends).map((name) => {
    const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }];
    return { metadata: { name, namespace: 'default' }, spec: { rules: [{ host: name, http: { paths } }] } };
  });
  const routing = routingOf(ingresses as never[], () => undefined);
  const treated = routing.backends.map((one) => ({ ...one, backendOptions: backends[one.service!]!.backendOptions }));
  const serversOf = ({ service }: (typeof routing.backends)[number]) => [{ ip, port: backends[service!]!.port }];

  assert.is(await haproxy.apply(haproxyState({ ...routing, backends: treated }, serversOf, haproxy.settings)), 0);
  assert.equal(warnings, []);
  assert.is(readFileSync(join(haproxy.settings.dir, 'haproxy.cfg'), 'utf8').includes(`${ip}:`), podCount === 1);
  return ip;
}

const countsOf = (ip: string) => pods.request<{ opened: number; open: number; requests: number; twice: number }>({ of: ip });

async function assertServed(request: object): Promise<void> {
  assert.equal(await clients.request(request), [200], JSON.stringify(request));
}

for (const origin of ['in the configuration file', 'added at run time']) {
  test(`connections to a pod ${origin} are reused, and closed before the pod closes them`, async () => {
    const ip = await rollOut();
    for (const host of Object.keys(backends)) {
      const before = await countsOf(ip);
      await assertServed({ client: browser, host, count: 40 });
      const opened = (await countsOf(ip)).opened - before.opened;
      assert.ok(opened <= 10, `${host}: ${opened} connections for 40 requests`);
    }

    // A burst leaves the most idle connections. Every client then meets any that haproxy has kept for the pod's timeout.
    await assertServed({ client: browser, host: 'http', path: '/together-20', parallel: 20 });
    const timedOutMs = clock.monotonicMs() + 2_000;
    await until(async () => (await countsOf(ip)).open === 0 || clock.monotonicMs() > timedOutMs);
    for (const client of clientKinds) for (const host of Object.keys(backends)) await assertServed({ client, host });
  });
}

test('a connection is not reused after HEAD, since some applications send a body then', async () => {
  const ip = await rollOut();
  for (const host of Object.keys(backends)) {
    const before = await countsOf(ip);
    await assertServed({ client: browser, host, method: 'HEAD', count: 10 });
    const opened = (await countsOf(ip)).opened - before.opened;
    if (!host.startsWith('h2')) assert.ok(opened >= 9, `${host}: ${opened} connections for 10 requests`);
  }
});

test('if the pod closes first after all, a GET is retried, and the first POST of an HTTP/1.1 connection is not affected', async () => {
  await rollOut();
  await pods.request({ idleMs: 0 });
  try {
    // Each retry may meet another idle connection. Only the last kind of client leaves more than one.
    for (const client of clientKinds) await assertServed({ client, host: 'http', method: 'GET', count: 5 });
    await assertServed({ client: 'HTTP/1.1 once', host: 'http', count: 5 });
  } finally {
    await pods.request({ idleMs: 2_000 });
  }
});

test('in a rollout no POST fails or arrives twice, and servers with idle connections are deleted', async () => {
  let ip = await rollOut();
  const loads = clientKinds.flatMap((client) => ['http', 'sni', 'h2c'].map((host) => ({ client, host, count: 1e6 })));
  const results = Promise.all(loads.map((load) => clients.request(load)));
  const isBusy = async () => (await countsOf(ip)).requests > 50;

  for (let round = 0; round < 3; round++) {
    await until(isBusy);
    const old = ip;
    ip = await rollOut();
    await until(isBusy);
    await pods.request({ stop: old });
  }
  await clients.request({ stop: true });
  assert.equal(
    await results,
    loads.map(() => [200]),
  );
  assert.is((await countsOf(ip)).twice, 0);

  await until(async () => {
    assert.ok(await haproxy.check());
    const state = await text(connect(haproxy.settings.socket).end('show servers state\n'));
    return [...new Set(state.match(/127\.0\.1\.\d+/g))].join() === ip;
  });
  assert.equal(moved, [await haproxy.pid()]);
});

test.run();
