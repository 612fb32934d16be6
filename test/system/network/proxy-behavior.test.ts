/** What clients of a real haproxy see when pods fail, streams are quiet, it reloads, teams compete, or another proxy is in front. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { linksOf, memoryOf } from '../../../src/host/linux/processes/process-identity.ts';
import { type Logger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { type Clock, systemClock } from '../../../src/lib/time/clock.ts';
import type { BackendCounters } from '../../../src/machinery/diagnosis/counters.ts';
import { withCallers } from '../../../src/network/ingress/calls.ts';
import { backendCounters } from '../../../src/network/ingress/failed-requests.ts';
import { Haproxy } from '../../../src/network/ingress/haproxy.ts';
import { type HaproxyState, haproxyState } from '../../../src/network/ingress/haproxy-config.ts';
import { nodeRouting } from '../../../src/network/ingress/node-routing.ts';
import { ingressController } from '../../../src/routing/ingress/classes.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { countsPassedOn } from '../../support/rate-tables.ts';
import { until } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { gateway, route, to, view } from '../../unit/routing/gateway/gateway-view.ts';
import { Program } from './programs.ts';
import { clientsProgram, type HttpResponse, type Progress, podsProgram, type Request } from './proxy-programs.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const test = suite('the behavior of the proxy');

let hosts: TestNodes;
let node: TestNode;
let haproxy: Haproxy;
let pods: Program;
let clients: Program;
let currentServers: HaproxyState['servers'] | undefined;
let skippedMs = 0;
let memoryBytes: number | undefined;
const warnings: unknown[] = [];

const clock: Clock = {
  wallMs: () => systemClock.wallMs(),
  monotonicMs: () => systemClock.monotonicMs() + skippedMs,
  setTimer: (delayMs, callback) => systemClock.setTimer(delayMs, callback),
};

function certificate(organization: string, name: string, type = 'ec -pkeyopt ec_paramgen_curve:P-256') {
  const flags = `req -x509 -nodes -keyout - -newkey ${type} -subj /O=${organization} -addext subjectAltName=DNS:${name}`;
  const pem = execFileSync('openssl', flags.split(' '), { encoding: 'utf8', stdio: 'pipe' });
  return { 'tls.crt': pem, 'tls.key': pem };
}

test.before(async () => {
  hosts = new TestNodes();
  node = (await hosts.make(1))[0]!;
  const { executor, netnsFile } = node;
  pods = new Program(netnsFile, podsProgram);
  clients = new Program(netnsFile, clientsProgram);
  await pods.request({});

  const pem = certificate('default', 'default.test')['tls.crt'];
  const logger: Logger = { ...silentLogger, warn: (fields) => warnings.push(fields) };
  haproxy = new Haproxy({
    ...{ dataDir: join(hosts.dir, 'data-1'), socket: join(hosts.dir, 's'), executor, clock, logger },
    traffic: { balancers: [], accessLog: true },
    defaultCertificate: async () => pem,
    currentServers: () => currentServers,
    get memoryBytes() {
      return memoryBytes;
    },
  });
});

test.after(async () => {
  await clients.end();
  await haproxy.drain(1_000);
  await pods.end();
  hosts.unmount('data-1/ingress');
  await hosts.remove();
});

/** For the host `NAME.teams.test`, in the namespace NAME. */
function ingress(name: string, annotations: Record<string, string> = {}, tlsHost?: string) {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  const prefixed = Object.entries(annotations).map(([key, value]) => [`nginx.ingress.kubernetes.io/${key}`, value]);
  const tls = tlsHost ? [{ hosts: [tlsHost], secretName: 'secret' }] : [];
  return {
    metadata: { name, namespace: name, annotations: Object.fromEntries(prefixed) },
    spec: { ingressClassName: 'kontiki', tls, rules: [{ host: `${name}.teams.test`, http: { paths } }] },
  };
}

const ingressRoute = (name: string, namespace: string, rule: object = {}, more: object = {}) => ({
  metadata: { name, namespace },
  spec: { routes: [{ match: `Host(\`${name}.teams.test\`)`, services: [{ name: 'web', port: 80 }], ...rule }], ...more },
});

interface World {
  ingresses?: object[];
  ingressRoutes?: object[];
  middlewares?: object[];
  gateways?: ReturnType<typeof view>;
  /** Each namespace has one Secret. */
  secrets?: Record<string, Record<string, string>>;
  pod?: string;
  trustedProxies?: string[];
}

function stateOf(world: World): HaproxyState {
  const { ingresses = [], ingressRoutes = [], middlewares = [], secrets = {}, pod = '127.0.1.1', trustedProxies } = world;
  const annotations = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
  const classes = [{ metadata: { name: 'kontiki', annotations }, spec: { controller: ingressController } }];
  const encoded = (data: object) => Object.fromEntries(Object.entries(data).map(([key, text]) => [key, btoa(text)]));
  const { routing } = nodeRouting({
    ...{ classes, servedClasses: classes, ingresses, solvesChallenges: false },
    referred: { traefik: { routes: ingressRoutes, middlewares, options: [] } },
    view: {
      ...(world.gateways ?? view([], {})),
      service: (namespace: string, name: string) => ({ metadata: { namespace, name }, spec: { ports: [{ port: 80 }] } }),
      secret: (namespace: string) => secrets[namespace] && { type: 'kubernetes.io/tls', data: encoded(secrets[namespace]) },
    },
  } as never);
  const settings = { ...haproxy.settings, trustedProxies };
  return haproxyState(
    routing,
    ({ backendOptions }) => [{ ip: pod, port: backendOptions.protocol === 'h2c' ? 8082 : 8080 }],
    settings,
  );
}

/** Skips the pause between reloads. */
async function apply(state: HaproxyState): Promise<void> {
  for (let waitMs = await haproxy.apply(state); waitMs > 0; waitMs = await haproxy.apply(state)) skippedMs += waitMs;
  assert.equal(warnings, []);
}

const serve = (world: World) => apply(stateOf(world));
const send = (name: string, request: Partial<Request> = {}) =>
  clients.request<HttpResponse>({ host: `${name}.teams.test`, ...request });
const webSocket = { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' };
const counts = () => pods.request<Record<string, number>>({});
const progress = () => clients.request<Progress>({ progress: true });
const workerPid = async () => /^Pid: (\d+)/m.exec((await haproxy.report()).info)![1];
const listeningPids = () =>
  node
    .run('ss', '-Hltnp', 'sport', '80')
    .match(/(?<=pid=)\d+/g)!
    .map(Number);
const logLineOf = (path: string) =>
  until(async () => {
    const lines = readFileSync(join(hosts.dir, 'data-1/ingress-access.log'), 'utf8').split('\n');
    return lines.find((line) => line.includes(`${path} `))?.split(' ');
  });

test('a request whose pod ends without a response gets a 502, and only a GET is repeated', async () => {
  await serve({
    ingresses: [ingress('plain'), ingress('sized', { 'proxy-body-size': '1m' }), ingress('grpc', { 'backend-protocol': 'GRPC' })],
  });

  const kinds = [{ h2: true }, { connection: 'kept' }, {}, { connection: 'kept', headers: { expect: '100-continue' } }];
  for (const [index, kind] of kinds.entries()) {
    for (const [name, method, how] of [
      ['plain', 'POST', 'close'],
      ['plain', 'POST', 'reset'],
      ['plain', 'DELETE', 'close'],
      ['sized', 'POST', 'close'],
      ['grpc', 'POST', 'close'],
      ['grpc', 'POST', 'reset'],
      ['plain', 'GET', 'close'],
    ] as const) {
      if (kind.headers && method === 'GET') continue;
      const path = `/${how}-${name}-${method}-${index}`;
      // Then there are idle connections to the client and to the pod.
      assert.is((await send(name, { ...kind, headers: {} })).status, 200);
      assert.is((await send(name, { ...kind, method, path })).status, 502, path);
      assert.ok((await counts())[path]! <= (method === 'GET' ? 4 : 1), path);
      assert.ok((await logLineOf(path)).includes('502'), path);
    }
  }

  const backend = { name: 'plain_web_80', namespace: 'plain', service: 'web', backendOptions: {} };
  const [{ failures, responses }] = backendCounters([backend as never], await haproxy.report(), clock.wallMs()) as [
    BackendCounters,
  ];
  assert.equal([failures, responses.serverErrors], [{ 'invalid-response': 15 }, 15]);
});

test('a request without a verdict of its auth server is counted, unless its client has caused that', async () => {
  // The proxy refuses to connect to this address.
  const guarded = ingress('guarded', { 'auth-url': 'http://127.0.0.1:1/' });
  await serve({ ingresses: [ingress('plain'), guarded] });
  assert.is((await send('guarded', { path: '/loop', headers: { 'x-sent-from': 'kontiki' } })).status, 508);
  assert.is((await send('guarded', { path: '/no-verdict' })).status, 503);
  await logLineOf('/no-verdict');

  const { backends } = withCallers(routingOf([guarded as never], () => undefined));
  const [counters] = backendCounters(backends, await haproxy.report(), clock.wallMs());
  assert.equal(counters?.authFailures, { server: '127.0.0.1:1', count: 1 });
});

test('a client that leaves is not logged as a failure of the pod', async () => {
  for (const [index, kind] of [{ connection: 'leaves', headers: { 'content-length': '100' } }, { h2: true }].entries()) {
    const path = `/hold-left-${index}`;
    await send('plain', { ...kind, headers: {} });
    const response = send('plain', { ...kind, path, method: 'POST' });
    await until(async () => (await counts())[path]);
    await send('', { leave: true });
    await response;
    assert.not.ok((await logLineOf(path)).includes('502'));
    await until(async () => (await counts())[`${path} closed`] || !kind.h2);
  }
});

test('a client that closes only its sending side gets its response', async () => {
  const response = send('plain', { path: '/hold-half', endsEarly: true });
  await until(async () => (await counts())['/hold-half']);
  await send('plain');
  await pods.request({ release: true });
  assert.is((await response).status, 200);
});

test('a response whose pod ends in its body is reset for an HTTP/2 client', async () => {
  const response = send('plain', { h2: true, path: '/cut' });
  await until(async () => (await progress()).answered);
  await pods.request({ release: true });
  assert.equal(await response, { status: 200, isCut: true });
});

test('HTTP/2 uploads that their pods do not read delay no other request of the connection', async () => {
  const shared = { h2: true, connection: 'uploads' };
  const [paths, bodyBytes] = [['/stall-1', '/stall-2'], 3.5 * 2 ** 20];
  const uploads = paths.map((path) => send('plain', { ...shared, method: 'PUT', path, bodyBytes }));
  await until(async () => (await progress()).sentBytes === paths.length * bodyBytes);
  for (const method of ['GET', 'POST']) assert.is((await send('plain', { ...shared, method })).status, 200);

  await pods.request({ release: true });
  for (const upload of uploads) assert.is((await upload).status, 200);
});

test('quiet WebSockets, and quiet responses of IngressRoutes and GRPCRoutes, outlive the timeouts of requests', async () => {
  const listeners = [{ hostname: 'grpc.teams.test' }];
  const state = stateOf({
    ingresses: [
      ingress('plain'),
      ingress('sized', { 'proxy-body-size': '1m' }),
      ingress('long', { 'proxy-read-timeout': '7200' }),
    ],
    ingressRoutes: [ingressRoute('route', 'plain')],
    gateways: view([gateway('gw', listeners)], { GRPCRoute: [route('grpc', 'gw', [to('web')])] }),
  });
  assert.ok([...state.backends.values()].some((lines) => lines.includes('timeout tunnel 7200000ms')));
  await apply({ ...state, text: state.text.replace(/timeout (client|server) 60s/g, 'timeout $1 1s') });

  const quiet = [
    ...['plain', 'sized', 'route'].map((name) => send(name, { headers: webSocket })),
    ...['route', 'grpc'].flatMap((name) => ['/hold', '/hold-stream'].map((path) => send(name, { path }))),
  ];
  await until(async () => (await counts()).held === quiet.length);
  // The Ingress for the same Service keeps its timeout. Twice, so that the others have been quiet for longer.
  for (const method of ['GET', 'POST']) {
    await send('plain', { connection: 'slow' });
    assert.is((await send('plain', { connection: 'slow', path: '/hold', method })).status, 504);
  }
  await pods.request({ release: true });
  assert.equal(
    (await Promise.all(quiet)).map(({ status, isCut }) => (isCut ? 'cut' : status)),
    [101, 101, 101, 200, 200, 200, 200],
  );

  const left = send('route', { path: '/hold-abandoned' });
  await until(async () => (await counts())['/hold-abandoned']);
  await send('', { leave: true });
  await left;
  await until(async () => (await counts())['/hold-abandoned closed']);
});

test('a further IngressRoute needs no reload', async () => {
  const ingressRoutes = [ingressRoute('first', 'first')];
  await serve({ ingressRoutes });
  const worker = await workerPid();
  await serve({ ingressRoutes: [...ingressRoutes, ingressRoute('second', 'second')] });
  assert.is(await workerPid(), worker);
  assert.is((await send('second')).status, 200);
});

test('a connection that was idle during a reload gets the current pods and rules', async () => {
  await serve({ ingresses: [ingress('shop'), ingress('blog')] });
  const kinds = [
    { connection: 'plain', from: '127.0.2.1', method: 'POST' },
    { connection: 'tls', from: '127.0.2.2', method: 'POST', tls: true },
  ];
  for (const kind of kinds) await send('shop', kind);
  await send('blog', { connection: 'blog' });

  const ingresses = [ingress('shop'), ingress('blog', { 'whitelist-source-range': '192.0.2.0/24' })];
  await serve({ ingresses });
  await until(async () => (await send('blog')).status === 403);
  await serve({ ingresses, pod: '127.0.1.2' });

  for (const kind of kinds) {
    const { pod, isReused, headers = {} } = await send('shop', kind);
    assert.equal(
      [pod, isReused, headers['x-forwarded-for'], headers['x-forwarded-proto'], headers['x-forwarded-port']],
      ['127.0.1.2', true, kind.from, ...(kind.tls ? ['https', '443'] : ['http', '80'])],
    );
  }
  assert.is((await send('blog', { connection: 'blog' })).status, 403);
});

test("when old workers exceed a tenth of the node's memory, the oldest WebSockets are closed", async () => {
  await pods.request({ release: true });
  const opened: { worker: number; answer: Promise<HttpResponse> }[] = [];
  const reloadAndOpen = async () => {
    const state = stateOf({ ingresses: [ingress('shop', { 'proxy-read-timeout': String(100 + opened.length) })] });
    for (let waitMs = await haproxy.apply(state); waitMs > 0; waitMs = await haproxy.apply(state)) skippedMs += waitMs;
    // The old worker may still accept connections.
    const worker = Number(await workerPid());
    await until(async () => opened.every((old) => !listeningPids().includes(old.worker)));
    opened.push({ worker, answer: send('shop', { headers: webSocket }) });
    await until(async () => (await counts()).held === opened.length);
  };
  // Earlier tests have left old workers too.
  const endedPids = () =>
    (warnings.splice(0) as { pids: number[] }[]).flatMap(({ pids }) =>
      pids.filter((pid) => opened.some(({ worker }) => worker === pid)),
    );

  for (let count = 0; count < 4; count++) await reloadAndOpen();
  assert.equal(endedPids(), []);
  const [first, second, third, fourth] = opened.map(({ worker }) => worker);

  memoryBytes = 10 * (memoryOf(fourth!) + memoryOf(third!) + memoryOf(second!) / 2);
  await reloadAndOpen();
  assert.equal(endedPids(), [second, first]);

  // The worker that has just been replaced stays at any size.
  memoryBytes = 1;
  await until(async () => !linksOf(first!) && !linksOf(second!));
  await reloadAndOpen();
  assert.equal(endedPids(), [fourth, third]);
  memoryBytes = undefined;

  for (const { answer } of opened.slice(0, 4)) assert.equal(await answer, { status: 101, isCut: true });
  await pods.request({ release: true });
  for (const { answer } of opened.slice(4)) assert.equal(await answer, { status: 101 });
});

test('pods change during a slow check and a slow reload, which then succeeds', async () => {
  const world = { ingresses: [ingress('shop')] };
  await serve(world);

  // Whenever haproxy reads this configuration, it waits until the pipe is closed.
  const pipe = join(hosts.dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const state = stateOf(world);
  const script = `local pipe = io.open('${pipe}'); pipe:read('a'); pipe:close()`;
  const text = state.text.replace('global\n', `global\n  lua-load ${haproxy.settings.dir}/slow.lua\n`);
  const applied = apply({ ...state, text, files: new Map([...state.files, ['slow.lua', script]]) });

  for (const pod of ['127.0.1.3', '127.0.1.4']) {
    await using _ = await open(pipe, 'w');
    // The next reader gets a pipe of its own.
    execFileSync('sh', ['-c', 'rm "$0" && mkfifo "$0"', pipe]);
    skippedMs += 14_000;
    currentServers = stateOf({ ...world, pod }).servers;
    await until(async () => (await send('shop')).pod === pod);
  }
  await applied;
  currentServers = undefined;
  await until(async () => (await send('shop')).pod === '127.0.1.4');
});

test("costly password hashes delay neither a reload nor another namespace's logins", async () => {
  const login = { 'auth-type': 'basic', 'auth-secret': 'secret' };
  const salt = 'u'.repeat(22);
  const hash = execFileSync('perl', ['-e', `print crypt('wörd', '$2y$04$${salt}')`], { encoding: 'utf8' });
  // Hashing with this cost takes days.
  const secrets = { costly: { auth: `ann:$2y$31$${salt}${'a'.repeat(31)}` }, cheap: { auth: `ann:${hash}` } };
  await serve({ ingresses: [ingress('costly', login), ingress('cheap', login)], secrets });

  const logIn = async (name: string, credentials: string) =>
    (await send(name, { headers: { authorization: `Basic ${Buffer.from(credentials).toString('base64')}` } })).status;
  const crypt = () => JSON.parse(readFileSync(join(hosts.dir, 'data-1/ingress-passwords.json'), 'utf8')).pid as number;
  const costly = logIn('costly', 'ann:guess');
  const child = await until(async () => Number(readFileSync(`/proc/${crypt()}/task/${crypt()}/children`, 'utf8')));

  const attempts = ['ann:wörd', 'ann:wörd', 'ann:word', 'ann:', 'bob:wörd', 'ann:wrong\nline'];
  assert.equal(await Promise.all(attempts.map((one) => logIn('cheap', one))), [200, 200, 401, 401, 401, 401]);
  process.kill(child, 'SIGALRM');
  assert.is(await costly, 503);

  process.kill(crypt());
  await until(async () => (await logIn('cheap', 'ann:other')) === 503);
  await until(async () => (await haproxy.check()) && (await logIn('cheap', 'ann:other')) === 401);
});

test('a host gets the certificate of the namespace with its rule, if that has one for it', async () => {
  const wildcard = '*.teams.test';
  const secrets = {
    a: certificate('a', wildcard),
    own: certificate('own', wildcard),
    rsa: certificate('rsa', wildcard, 'rsa:2048'),
    unfit: certificate('unfit', 'other.test'),
    claims: certificate('claims', 'named.teams.test'),
    named: certificate('named', 'named.teams.test'),
  };
  const names = ['a', 'own', 'rsa', 'unfit', 'missing'];
  const ingresses = [
    ...names.map((name) => ingress(name, {}, wildcard)),
    ...['claims', 'named'].map((name) => ingress(name, {}, 'named.teams.test')),
  ];
  const served = () => Promise.all([...names, 'named'].map(async (name) => (await send(name, { tls: true })).certified));
  await serve({ ingresses, secrets });
  await until(async () => (await send('own', { tls: true })).certified !== 'default');
  assert.equal(await served(), ['a', 'own', 'rsa', 'a', 'a', 'named']);

  // A chain that is too long for a command comes with another namespace's renewal.
  const long = { ...secrets.named, 'tls.crt': secrets.named['tls.crt'] + secrets.unfit['tls.crt'].repeat(400) };
  await serve({ ingresses, secrets: { ...secrets, named: long, own: certificate('renewed', wildcard) } });
  await until(async () => (await send('own', { tls: true })).certified === 'renewed');
});

const trustedProxies = ['127.0.2.0/24', '2001:db8:1::/48'];
const proxy = '127.0.2.1';

test('pods get no header that passes for one of a proxy, and a rule can still read it', async () => {
  const match = 'Host(`route.teams.test`) && Header(`api_key`, `a`)';
  await serve({ ingresses: [ingress('plain')], ingressRoutes: [ingressRoute('route', 'plain', { match })], trustedProxies });
  await until(async () => (await send('route', { headers: { api_key: 'a' } })).status === 200);
  assert.is((await send('route', { headers: { api_key: 'b' } })).status, 404);

  const ofProxies = [
    ...['x-forwarded-prefix', 'ssl-client-verify', 'ssl-client-subject-dn', 'ssl-client-cert', 'x-ssl-client-cn'],
    ...['x-forwarded-tls-client-cert', 'x-forwarded-tls-client-cert-info', 'x-consumer-username', 'x-credential-identifier'],
  ];
  const others = ['x-proxy', 'proxy-id', 'x-consumer-key'];
  const names = [
    'Proxy',
    'X_Forwarded_For',
    'X.Real.IP',
    'SSL_Client_Verify',
    ...ofProxies.map((name) => name.toUpperCase()),
    ...others,
  ];
  const headers = { ...Object.fromEntries(names.map((name) => [name, 'forged'])), connection: 'X-Real-IP, forged' };
  const passed = async (from: string) =>
    Object.entries((await send('plain', { headers, from })).headers!).flatMap(([name, value]) =>
      /forged/.test(value) ? name : [],
    );
  assert.equal(await passed('127.0.3.1'), others);
  assert.equal(await passed(proxy), [...ofProxies, ...others]);
});

test("a host's second Ingress needs its client certificate, also on a connection for another host", async () => {
  const { 'tls.crt': pem } = certificate('mutual', 'mutual.teams.test');
  const main = ingress('mutual', { 'auth-tls-secret': 'secret' }, 'mutual.teams.test');
  const second = JSON.parse(JSON.stringify(ingress('mutual')).replace('"mutual"', '"second"').replace('"/"', '"/second"'));
  await serve({ ingresses: [main, second], secrets: { mutual: { 'tls.crt': pem, 'tls.key': pem, 'ca.crt': pem } } });

  const headers = { host: 'mutual.teams.test' };
  assert.is((await send('other', { tls: true, path: '/second', headers })).status, 421);
});

test('each rate limit of a rule applies, and its count outlasts a reload', async () => {
  const middlewares = [2, 100].map((average) => ({
    metadata: { name: `at-${average}`, namespace: 'counted' },
    spec: { rateLimit: { average, period: '1h' } },
  }));
  const limited = { middlewares: middlewares.map(({ metadata }) => metadata) };
  const world = { middlewares, ingressRoutes: ['first', 'second'].map((name) => ingressRoute(name, 'counted', limited)) };
  await serve(world);
  await until(async () => (await send('first')).status === 429);

  await serve({ ...world, ingresses: [ingress('office', { 'whitelist-source-range': '192.0.2.0/24' })] });
  await countsPassedOn(haproxy.settings.socket, 'office_');
  assert.equal([(await send('first')).status, (await send('second')).status], [429, 200]);
});

test("a trusted proxy's X-Forwarded-For counts for pods, allow lists, rate limits and the log", async () => {
  const middlewares = [{ metadata: { name: 'rate', namespace: 'rate' }, spec: { rateLimit: { average: 1, period: '1h' } } }];
  await serve({
    ingresses: [ingress('plain'), ingress('office', { 'whitelist-source-range': '192.0.2.0/24' })],
    ingressRoutes: [ingressRoute('rate', 'rate', { middlewares: [{ name: 'rate' }] })],
    ...{ middlewares, trustedProxies },
  });
  await until(async () => (await send('office')).status === 403);
  const forwarded = (name: string, list: string, from = proxy, path = '/') =>
    send(name, { from, path, connection: from, headers: { 'x-forwarded-for': list } });

  for (const [list, client] of [
    ['192.0.2.1', '192.0.2.1'],
    ['', proxy],
    ['192.0.2.1, 198.51.100.1', '198.51.100.1'],
    ['192.0.2.1, 198.51.100.1, 2001:db8:1::1,127.0.2.9', '198.51.100.1'],
    ['192.0.2.1, 192.0.2.2, unknown', proxy],
    ['198.51.100.1:4711', '198.51.100.1'],
    ['[2001:db8::1]:4711', '2001:db8::1'],
  ] as const) {
    const { headers = {} } = await forwarded('plain', list);
    assert.equal([headers['x-forwarded-for'], headers['x-real-ip']], [client, client], list);
  }

  assert.is((await forwarded('office', '192.0.2.1', proxy, '/logged')).status, 200);
  assert.is((await logLineOf('/logged'))[0], '192.0.2.1');
  assert.is((await forwarded('office', '192.0.2.1, 198.51.100.1')).status, 403);
  assert.is((await forwarded('office', '192.0.2.1', '127.0.3.1')).status, 403);

  await until(async () => (await forwarded('rate', '192.0.2.1')).status === 429);
  assert.is((await forwarded('rate', '192.0.2.2')).status, 200);
});

test("a trusted proxy's X-Forwarded-Proto counts for pods and redirects, and skips no access rule", async () => {
  const middlewares = [
    { metadata: { name: 'https', namespace: 'twin' }, spec: { redirectScheme: { scheme: 'https' } } },
    { metadata: { name: 'office', namespace: 'twin' }, spec: { ipAllowList: { sourceRange: ['192.0.2.0/24'] } } },
  ];
  const at = (name: string, entryPoint: string, ...names: string[]) =>
    ingressRoute(name, 'twin', { middlewares: names.map((one) => ({ name: one })) }, { entryPoints: [entryPoint] });
  const redirect = { filters: [{ type: 'RequestRedirect', requestRedirect: { scheme: 'https' } }] };
  await serve({
    ingresses: [ingress('shop', { 'force-ssl-redirect': 'true' })],
    ingressRoutes: [
      ...[at('twin', 'web', 'https'), at('twin', 'websecure', 'office')],
      ...[at('web', 'web'), at('moved', 'web', 'https'), at('secure', 'websecure'), at('gateway', 'websecure')],
    ],
    gateways: view([gateway('gw', [{ hostname: 'gateway.teams.test' }])], { HTTPRoute: [route('to-https', 'gw', [redirect])] }),
    ...{ middlewares, trustedProxies },
  });
  await until(async () => (await send('shop')).status === 308);
  const stated = (name: string, scheme: string, more: Partial<Request> = {}) =>
    send(name, { from: proxy, headers: { 'x-forwarded-proto': scheme }, ...more });

  for (const name of ['shop', 'web', 'moved', 'secure', 'gateway']) {
    for (const path of ['/', '/a%20b']) {
      const { headers = {} } = await stated(name, 'https', { path });
      assert.equal([headers['x-forwarded-proto'], headers['x-forwarded-port']], ['https', '443'], name);
    }
  }
  assert.is((await stated('twin', 'https')).status, 403);
  assert.is((await stated('shop', 'https', { from: '127.0.3.1' })).status, 308);
  for (const tls of [false, true]) assert.is((await stated('shop', 'http', { tls })).location, 'https://shop.teams.test/');
});

test.run();
