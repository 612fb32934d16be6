/** The `proxy` subresources: requests, bodies and upgrades forwarded to pods, services and nodes. */
import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { gzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import { succeeds } from '../../../../src/lib/async/promises.ts';
import {
  clusterRoleBindings,
  clusterRoles,
  endpointSlices,
  namespaces,
  nodes,
  pods,
  serviceAccounts,
  services,
} from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { type FakeAgents, fakeAgents } from '../fake-agent.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { httpsServer } from '../webhook-servers.ts';

const test = suite('proxy subresources');
const namespace = 'default';
const [largeChunk, largeChunks] = [Buffer.alloc(2 ** 20), 128];
let agents: FakeAgents;
let world: ListeningApi;
let web: http.Server;

test.before(async () => {
  agents = await fakeAgents();
  world = await listeningApi({ agents: agents.connector });
  web = http.createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk) => chunks.push(chunk));
    request.on('end', () => {
      const { method, url, headers } = request;
      if (url === '/cookies') {
        const cookies = ['a=b; Path=/; Domain=example.com; HttpOnly', 'c=d', '__Host-kontiki-abc=mine; Path=/; Secure'];
        return void response.writeHead(200, { 'set-cookie': cookies, 'clear-site-data': '"cookies"' }).end('{}');
      }
      if (url === '/large') return void Readable.from(Array(largeChunks).fill(largeChunk)).pipe(response);
      if (url === '/moved') return void response.writeHead(302, { location: '/elsewhere?x=1' }).end();
      if (url === '/page') {
        const body = gzipSync('<a href="/next">on</a><a href="next">on</a>');
        const head = { 'content-type': 'text/html; charset=utf-8', 'content-encoding': 'gzip', 'content-length': body.length };
        return void response.writeHead(200, head).end(body);
      }
      const body = Buffer.concat(chunks).toString();
      response.writeHead(url === '/teapot' ? 418 : 200, { 'content-type': 'application/json', 'x-own': 'yes' });
      response.end(JSON.stringify({ method, url, headers, body }));
    });
  });
  web.on('upgrade', (request, socket) => {
    if (request.headers.upgrade !== 'echo') return void socket.end('HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\nno');
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n');
    socket.pipe(socket);
  });
  await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve));
  const { port } = web.address() as AddressInfo;
  agents.ports.set('node-2 default/web:8080', port);
  const client = world.api.client();
  const ports = [{ name: 'http', containerPort: 8080 }];
  const spec = { nodeName: 'node-2', containers: [{ name: 'c', image: 'c:1', ports }] };
  await client.create(pods, { metadata: { name: 'web' }, spec }, { namespace });
  await client.create(services, { metadata: { name: 'front' }, spec: { ports: [{ name: 'www', port: 80 }] } }, { namespace });
  const targetRef = { kind: 'Pod', name: 'web', namespace };
  const endpoints = [{ addresses: ['10.42.0.9'], nodeName: 'node-2', targetRef }];
  const metadata = { name: 'front-1', labels: { 'kubernetes.io/service-name': 'front' } };
  await client.create(
    endpointSlices,
    { metadata, addressType: 'IPv4', ports: [{ name: 'www', port: 8080 }], endpoints },
    { namespace },
  );
  await client.create(nodes, { metadata: { name: 'node-2' } });
});

test.after(async () => {
  await world.close();
  agents.close();
  web.close();
  web.closeAllConnections();
});

const podPath = `/api/v1/namespaces/${namespace}/pods`;

/** The response has a length, too. */
const chunked =
  'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 7\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n';

interface Seen {
  method: string;
  url: string;
  headers: Record<string, string>;
  body: string;
}

test('path, query, body and headers reach the pod; who the caller is does not', async () => {
  const path = `${podPath}/web:8080/proxy/a%20b/c?x=1&y=a%2Fb`;
  const headers = { 'content-type': 'text/plain', 'x-remote-user': 'mallory', 'x-mine': 'here' };
  const response = await world.request(path, { method: 'POST', body: 'hello', headers });
  assert.is(response.code, 200);
  assert.is(response.headers['x-own'], 'yes');
  const seen = response.json() as unknown as Seen;
  assert.equal([seen.method, seen.url, seen.body], ['POST', '/a%20b/c?x=1&y=a%2Fb', 'hello']);
  assert.equal(
    [seen.headers['x-mine'], seen.headers['x-remote-user'], seen.headers.authorization],
    ['here', undefined, undefined],
  );
  assert.is(seen.headers['x-forwarded-uri'], `${podPath}/web:8080/proxy/a%20b/c`);
  assert.is((await world.request(`${podPath}/web/proxy/teapot`)).code, 418, 'the first port of a container is meant');
  assert.is((await world.request(`${podPath}/web:http/proxy/`)).code, 200, 'ports have names');
});

test('a pod gets its own cookies and no credentials of the caller', async () => {
  const sent = {
    cookie: 'own=1; __Host-kontiki-abc=SESSION; other=2',
    'x-forwarded-client-cert': 'Subject="CN=admin"',
    'x-ssl-client-dn': 'CN=admin',
    'kontiki-user': 'e30',
    'sec-websocket-protocol': 'base64url.bearer.authorization.k8s.io.c2VjcmV0, chat',
  };
  const { headers } = (await world.request(`${podPath}/web/proxy/x`, { headers: sent })).json() as unknown as Seen;
  assert.equal(
    Object.keys(sent).map((name) => headers[name]),
    ['own=1; other=2', undefined, undefined, undefined, 'chat'],
  );
  const [cookie] = sent.cookie.split('; ').slice(1);
  const page = await world.request(`${podPath}/web/proxy/x`, { headers: { cookie: cookie! } });
  assert.is((page.json() as unknown as Seen).headers.cookie, undefined);
});

test('cookies of a pod are scoped to its own path, and none replaces the dashboard’s', async () => {
  const { headers } = await world.request(`${podPath}/web/proxy/cookies`);
  const path = `Path=${podPath}/web/proxy/`;
  assert.equal(headers['set-cookie'], [`a=b; HttpOnly; ${path}`, `c=d; ${path}`]);
  assert.is(headers['clear-site-data'], undefined);
});

test('a path without a trailing slash is redirected, and redirects of the pod go through the proxy', async () => {
  const bare = await world.request(`${podPath}/web/proxy?a=b`);
  assert.equal([bare.code, bare.headers.location], [301, `${podPath}/web/proxy/?a=b`]);
  const moved = await world.request(`${podPath}/web/proxy/moved`);
  assert.equal([moved.code, moved.headers.location], [302, `${podPath}/web/proxy/elsewhere?x=1`]);
});

test('links in a page are rewritten to go through the proxy', async () => {
  const page = await world.request(`${podPath}/web/proxy/page`);
  assert.is(page.text, `<a href="${podPath}/web/proxy/next">on</a><a href="next">on</a>`);
  assert.equal([page.headers['content-encoding'], page.headers['content-length']], [undefined, undefined]);
  const head = await world.request(`${podPath}/web/proxy/page`, { method: 'HEAD' });
  assert.is(head.headers['content-encoding'], 'gzip');
});

test('a service is found by number or name of its port', async () => {
  for (const name of ['front', 'front:80', 'front:www', 'http:front:80']) {
    const response = await world.request(`/api/v1/namespaces/${namespace}/services/${name}/proxy/x`);
    assert.is((response.json() as unknown as Seen).url, '/x', name);
  }
  const wrong = await world.request(`/api/v1/namespaces/${namespace}/services/front:81/proxy/x`);
  assert.is(wrong.code, 503);
});

test('a user who may write services and endpoints reaches only pods of that namespace through them', async () => {
  const client = world.api.client();
  const { port } = web.address() as AddressInfo;
  await client.create(namespaces, { metadata: { name: 'other' } });
  await client.create(serviceAccounts, { metadata: { name: 'default' } }, { namespace: 'other' });
  const spec = { nodeName: 'node-2', containers: [{ name: 'c', image: 'c:1' }] };
  await client.create(pods, { metadata: { name: 'theirs' }, spec }, { namespace: 'other' });
  agents.ports.set('node-2 other/theirs:8080', port);
  await client.create(
    services,
    { metadata: { name: 'name' }, spec: { type: 'ExternalName', externalName: 'localhost' } },
    { namespace },
  );
  const targets = {
    address: {},
    gone: { nodeName: 'node-2', targetRef: { kind: 'Pod', name: 'gone', namespace } },
    theirs: { nodeName: 'node-2', targetRef: { kind: 'Pod', name: 'theirs', namespace: 'other' } },
  };
  for (const [name, target] of Object.entries(targets)) {
    await client.create(services, { metadata: { name }, spec: { ports: [{ port: 80 }] } }, { namespace });
    const metadata = { name, labels: { 'kubernetes.io/service-name': name } };
    const slice = { addressType: 'IPv4', ports: [{ port: 8080 }], endpoints: [{ addresses: ['192.0.2.1'], ...target }] };
    await client.create(endpointSlices, { metadata, ...slice }, { namespace });
  }
  agents.asked.length = 0;
  for (const name of [`name:${port}`, ...Object.keys(targets)]) {
    const response = await world.request(`/api/v1/namespaces/${namespace}/services/${name}/proxy/x`);
    assert.is(response.code, 503, `${name}: ${response.text}`);
    assert.match(
      response.json<{ message: string }>().message,
      /^no endpoints available for service .*only to pods in its namespace$/,
    );
  }
  assert.equal(agents.asked, []);
});

test('requests are not proxied to a loopback address that a node reports as its own', async () => {
  const client = world.api.client();
  const { port } = web.address() as AddressInfo;
  for (const [name, address] of Object.entries({ four: '127.0.0.1', six: '::ffff:127.0.0.1', cloud: '169.254.169.254' })) {
    await client.create(nodes, { metadata: { name } });
    const status = { addresses: [{ type: 'InternalIP', address }] };
    await client.patch(nodes, name, 'merge', { status }, { subresource: 'status' });
    const response = await world.request(`/api/v1/nodes/${name}:${port}/proxy/x`);
    assert.is(response.code, 503);
    assert.is(response.json<{ message: string }>().message, 'error trying to reach service: address not allowed');
  }
});

test('https: asks with TLS, whatever the certificate', async () => {
  const secure = await httpsServer((_, response) => response.end('secret'));
  agents.ports.set('node-2 default/web:8443', secure.port);
  assert.is((await world.request(`${podPath}/https:web:8443/proxy/`)).text, 'secret');
  secure.close();
});

test('a server may answer as loosely as Go reads', async () => {
  const responses = ['HTTP/1.1 200 OK\nConnection: close\nContent-Length: 2\n\nok', chunked];
  const loose = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', () => socket.end(responses.shift()!));
  });
  await new Promise<void>((resolve) => loose.listen(0, '127.0.0.1', resolve));
  agents.ports.set('node-2 default/web:8081', (loose.address() as AddressInfo).port);
  try {
    for (const _ of [...responses]) assert.is((await world.request(`${podPath}/web:8081/proxy/`)).text, 'ok');
  } finally {
    loose.close();
  }
});

test('a download that is cut ends with an error, in both versions of HTTP', async () => {
  const beginnings: Record<string, string> = {
    length: 'Content-Length: 100\r\n\r\npart',
    chunks: 'Transfer-Encoding: chunked\r\n\r\n4\r\npart\r\n',
    neither: 'Connection: close\r\n\r\npart',
    page: 'Content-Type: text/html\r\n\r\n<p>part</p>',
  };
  let connection: Socket;
  const server = createServer((socket) => {
    connection = socket;
    socket.once('data', (request) => socket.write(`HTTP/1.1 200 OK\r\n${beginnings[/\/(\w+)/.exec(String(request))![1]!]}`));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  agents.ports.set('node-2 default/web:9100', (server.address() as AddressInfo).port);
  const session = http2.connect(`https://127.0.0.1:${world.port}`, { ca: world.issuer.ca, ...world.admin });
  const clients = { 1: world.open, 2: async (path: string) => session.request({ ':path': path }) };

  const whole: string[] = [];
  for (const [version, open] of Object.entries(clients)) {
    for (const name of Object.keys(beginnings)) {
      for (const cut of ['end', 'resetAndDestroy'] as const) {
        const response = await open(`${podPath}/web:9100/proxy/${name}`);
        response.once('data', () => connection[cut]());
        if (await succeeds(finished(response))) whole.push(`HTTP/${version} ${name} ${cut}`);
      }
    }
  }
  session.close();
  server.close();
  // Without a length, a close is the regular end.
  assert.equal(whole, ['HTTP/1 neither end', 'HTTP/1 page end', 'HTTP/2 neither end', 'HTTP/2 page end']);
});

test('an unreachable, misnamed or forbidden target is reported as a Status', async () => {
  agents.ports.set('node-2 default/web:9999', 1);
  const closed = await world.request(`${podPath}/web:9999/proxy/`);
  assert.is(closed.code, 503);
  assert.is((await world.request(`${podPath}/web:9998/proxy/`)).code, 503, 'the agent refuses with a status of its own');
  assert.is((await world.request(`${podPath}/missing/proxy/`)).code, 404);
  assert.is((await world.request(`${podPath}/web:none/proxy/`)).code, 400);
  assert.is((await world.request(`${podPath}/ftp:web:80/proxy/`)).code, 400);
  const anonymous = await world.request(`${podPath}/web/proxy/`, {}, world.agents.nobody);
  assert.is(anonymous.code, 403);
  assert.match(anonymous.json<{ message: string }>().message, /cannot get resource "pods\/proxy" in API group ""/);
});

test('a node answers for its agent, which is only read, or asked for a checkpoint', async () => {
  agents.answers.set('/logs/ns/p/c?tailLines=1', '"a log"');
  const path = '/api/v1/nodes/node-2/proxy/containerLogs/ns/p/c?tailLines=1';
  assert.is((await world.request(path)).text, '"a log"');
  agents.answers.set('/system-logs/apt/history.log', '"installed"');
  assert.is((await world.request('/api/v1/nodes/node-2/proxy/logs/apt/history.log')).text, '"installed"');
  agents.answers.set('/stats/summary?only_cpu_and_memory=true', '{"node":{}}');
  const summary = await world.request('/api/v1/nodes/node-2/proxy/stats/summary?only_cpu_and_memory=true');
  assert.equal([summary.code, summary.text], [200, '{"node":{}}']);
  assert.is((await world.request('/api/v1/nodes/node-2:10250/proxy/nothing')).code, 404);
  const status = { daemonEndpoints: { kubeletEndpoint: { Port: 10350 } } };
  await world.api.client().patch(nodes, 'node-2', 'merge', { status }, { subresource: 'status' });
  assert.is((await world.request('/api/v1/nodes/node-2:10350/proxy/logs/apt/history.log')).text, '"installed"', 'its own port');
  agents.answers.set('/checkpoint/ns/p/c', '{"items":[]}');
  const post = (path: string, agent = world.agents.admin) =>
    world.request(`/api/v1/nodes/node-2/proxy/${path}`, { method: 'POST', body: 'x' }, agent);
  assert.is((await post('checkpoint/ns/p/c')).text, '{"items":[]}');
  for (const other of ['', '/', 'images', 'checkpoint/../images', 'checkpoint/%2e%2e/images', '/agent/checkpoint/ns/p/c'])
    assert.is((await post(other)).code, 405, other);
  const refused = await post('checkpoint/ns/p/c', world.agents.nobody);
  assert.match(refused.json<{ message: string }>().message, /cannot create resource "nodes\/proxy"/);
});

test('the `get` permission reads a node’s state, but none of its volumes and images', async () => {
  const client = world.api.client();
  const rules = [{ apiGroups: [''], resources: ['nodes/proxy'], verbs: ['get'] }];
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'scraper' };
  const subjects = [{ apiGroup: roleRef.apiGroup, kind: 'User', name: 'prometheus' }];
  await client.create(clusterRoles, { metadata: { name: 'scraper' }, rules });
  await client.create(clusterRoleBindings, { metadata: { name: 'scraper' }, roleRef, subjects });
  const prometheus = world.as(await world.issuer.issue('CN=prometheus'));
  const request = (path: string, agent = prometheus) => world.request(`/api/v1/nodes/node-2/proxy${path}`, {}, agent);
  for (const path of ['/metrics/cadvisor', '/stats/summary', '/healthz', '/system-logs/syslog', '/pods', '/configz']) {
    agents.answers.set(path, '"told"');
    assert.is((await request(path)).text, '"told"', path);
  }
  const others = ['/volumes', '/volumes/pvc-1/backup', '/volumes/pvc-1/blocks', '/images', '/images/export?name=a', '/csi/x'];
  const disguised = [
    '/%69mages',
    '//images',
    '//x/volumes',
    '/metrics/../images',
    '/logs/../images',
    '/metrics/%2e%2e/images',
    '/x\\..\\images',
  ];
  for (const path of [...others, ...disguised]) {
    const response = await request(path);
    assert.is(response.code, 403, path);
    assert.match(response.json<{ message: string }>().message, /"prometheus" cannot create resource "nodes\/proxy"/);
  }
  agents.answers.set('/volumes', '[]');
  assert.is((await request('/volumes', world.agents.admin)).text, '[]');
});

test('only a cluster administrator may restore an image on a node', async () => {
  const client = world.api.client();
  const rules = [{ apiGroups: [''], resources: ['nodes/proxy'], verbs: ['*'] }];
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'proxy' };
  const subjects = [{ apiGroup: roleRef.apiGroup, kind: 'User', name: 'operator' }];
  await client.create(clusterRoles, { metadata: { name: 'proxy' }, rules });
  await client.create(clusterRoleBindings, { metadata: { name: 'proxy' }, roleRef, subjects });
  const post = (agent = world.agents.admin) =>
    world.request('/api/v1/nodes/node-2/proxy/restore/images', { method: 'POST', body: 'x' }, agent);

  agents.answers.set('/images', '[]');
  assert.is((await post()).text, '[]');
  assert.is((await post(world.as(await world.issuer.issue('CN=operator')))).code, 403);
});

test('an upgrade becomes a connection to the pod; a refused one is an ordinary answer', async () => {
  const open = (upgrade: string) =>
    https.request({
      host: '127.0.0.1',
      port: world.port,
      path: `${podPath}/web/proxy/stream`,
      headers: { connection: 'Upgrade', upgrade },
      agent: world.agents.admin,
    });
  const echoed = await new Promise<string>((resolve, reject) => {
    const request = open('echo');
    request.on('upgrade', (_, socket) => {
      socket.write('ping');
      socket.once('data', (chunk) => {
        resolve(String(chunk));
        socket.destroy();
      });
    });
    request.on('error', reject);
    request.end();
  });
  assert.is(echoed, 'ping');
  const code = await new Promise<number | undefined>((resolve, reject) => {
    const request = open('other');
    request.on('response', (response) => {
      response.resume();
      response.on('end', () => resolve(response.statusCode));
    });
    request.on('error', reject);
    request.end();
  });
  assert.is(code, 403);
});

test('a preflight of a browser reaches what is behind a proxy, and nothing else', async () => {
  for (const what of ['pods/web', 'services/front:www']) {
    const headers = { origin: 'https://a.example.com', 'access-control-request-method': 'PUT' };
    const requested = await world.request(`/api/v1/namespaces/default/${what}/proxy/x`, { method: 'OPTIONS', headers });
    assert.is(requested.code, 200, requested.text);
    const seen = requested.json<{ method: string; url: string; headers: Record<string, string> }>();
    assert.equal([seen.method, seen.url, seen.headers.origin], ['OPTIONS', '/x', headers.origin]);
  }
  assert.is((await world.request('/api/v1/namespaces/default/pods/web', { method: 'OPTIONS' })).code, 405);
  const anonymous = await world.request('/api/v1/namespaces/default/pods/web/proxy/', { method: 'OPTIONS' }, world.agents.nobody);
  assert.is(anonymous.code, 403);
});

test('the chunks of a download do not pile up', async () => {
  const before = process.memoryUsage().arrayBuffers;
  let [bytes, heldBytes] = [0, 0];
  for await (const chunk of await world.open(`${podPath}/web:8080/proxy/large`)) {
    bytes += chunk.length;
    heldBytes = Math.max(heldBytes, process.memoryUsage().arrayBuffers - before);
  }
  assert.is(bytes, largeChunks * largeChunk.length);
  assert.ok(heldBytes < 48 * 2 ** 20, `${heldBytes} bytes`);
});

test.run();
