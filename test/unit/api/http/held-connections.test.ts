/** Which connections wait in an outage: those that carry a pod's stream, from the client to the agent, and no others. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net';
import * as assert from 'uvu/assert';
import { pingEveryMs } from '../../../../src/api/http/held-connections.ts';
import type { AgentConnector } from '../../../../src/api/streams/agent-link.ts';
import { Upstreams } from '../../../../src/api/upstream/upstream.ts';
import { endpointSlices, nodes, pods, services } from '../../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { until } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const namespace = 'default';
const base = `/api/v1/namespaces/${namespace}`;
const clock = new ManualClock(Date.now());
/** What the forwarding worker is told, and the connections to agents. */
let holds: boolean[] = [];
let dialed: string[] = [];
let it: ListeningApi;
let session: http2.ClientHttp2Session;

/** An agent whose logs never end, and whose pods answer every request. */
const agent: Server = createServer((request, response) => {
  if (request.url?.startsWith('/logs/')) response.write('line\n');
  else response.end('ok');
}).on('upgrade', (_request, socket) => {
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: kontiki-stream\r\n\r\n');
  socket.on('data', () => socket.write('HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok'));
  socket.on('end', () => socket.end()).on('error', () => socket.destroy());
});
const worker = createTcpServer({ allowHalfOpen: true }, (socket) => {
  void it.api.takeClient(socket, { names: ['worker'], address: '10.0.0.9', hold: (isHeld) => holds.push(isHeld) });
});
const portOf = (server: { address(): unknown }) => (server.address() as AddressInfo).port;
const tls = () => ({ host: '127.0.0.1', port: portOf(worker), servername: 'worker', ca: it.issuer.ca, ...it.admin });
const agents: AgentConnector = {
  async connect(nodeName, _signal, options) {
    dialed.push(`${nodeName} ${options?.isHeld ? 'held' : 'plain'}`);
    return connect(portOf(agent), '127.0.0.1');
  },
};

const sliceTo = (name: string) => ({
  metadata: { name: 'web', labels: { 'kubernetes.io/service-name': 'web' } },
  addressType: 'IPv4' as const,
  ports: [{ name: '', port: 80 }],
  endpoints: [{ addresses: ['10.42.0.9'], nodeName: name, targetRef: { kind: 'Pod', name, namespace } }],
});

async function begin(path: string): Promise<http2.ClientHttp2Stream> {
  const stream = session.request({ ':path': path }).resume();
  const [headers] = await once(stream, 'response');
  assert.is(headers[':status'], 200, path);
  return stream;
}

test.before(async () => {
  await Promise.all([agent, worker].map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
  it = await listeningApi({ agents, clock });
  const client = it.api.client();
  for (const name of ['one', 'two']) {
    await client.create(nodes, { metadata: { name } });
    const spec = { nodeName: name, containers: [{ name: 'c', image: 'c:1' }] };
    await client.create(pods, { metadata: { name }, spec }, { namespace });
  }
  await client.create(services, { metadata: { name: 'web' }, spec: { ports: [{ port: 80 }] } }, { namespace });
  await client.create(endpointSlices, sliceTo('one'), { namespace });
  session = http2.connect(`https://127.0.0.1:${portOf(worker)}`, tls());
});
test.before.each(() => {
  [holds, dialed] = [[], []];
});
test.after(async () => {
  session.destroy();
  await it.close();
  for (const server of [agent, worker]) server.close();
  agent.closeAllConnections();
});

test('a connection is held and pinged from its first log to the end of its last', async () => {
  const logs = [await begin(`${base}/pods/one/log?follow=true`), await begin(`${base}/pods/two/log?follow=true`)];
  assert.equal([holds, dialed], [[true], ['one held', 'two held']]);

  for (const log of logs) {
    await Promise.all([once(session, 'ping'), clock.advance(pingEveryMs)]);
    assert.equal(holds, [true]);
    log.close(http2.constants.NGHTTP2_CANCEL);
  }
  await until(() => holds.length > 1);
  assert.equal(holds, [true, false]);
});

test('lists, watches, and requests to nodes and webhooks are not held', async () => {
  for (const path of [`${base}/pods`, `${base}/pods?watch=true`, '/api/v1/nodes/one/proxy/healthz']) (await begin(path)).close();

  const stop = new AbortController();
  const destination = () => ({ type: 'pod', nodeName: 'two', namespace, pod: 'two', port: 80 }) as const;
  const request = { method: 'GET', path: '/', headers: {}, bytesMax: 100, signal: stop.signal };
  await new Upstreams({ agents, clock, closing: stop.signal }).request({ key: 'webhook', destination }, request);
  stop.abort();
  assert.equal([holds, dialed], [[], ['one plain', 'two plain']]);
});

test('a proxied request is held, and never takes an idle connection to a pod that has left its Service', async () => {
  const client = it.api.client();
  const get = async () => (await it.request(`${base}/services/web/proxy/`)).text;
  assert.equal([await get(), await get()], ['ok', 'ok']);

  await client.delete(endpointSlices, 'web', { namespace });
  await client.create(endpointSlices, sliceTo('two'), { namespace });
  await begin(`${base}/services/web/proxy/`);
  await until(() => holds.length > 1);
  assert.equal(holds, [true, false]);
  assert.equal(dialed, ['one held', 'two held']);
});

test('the connection of an exec, an attach or a port-forward stays held', async () => {
  for (const path of ['exec?command=sh&stdout=true', 'attach?stdout=true', 'portforward']) {
    const protocol = path === 'portforward' ? 'portforward.k8s.io' : 'v4.channel.k8s.io';
    const headers = { connection: 'Upgrade', upgrade: 'SPDY/3.1', 'x-stream-protocol-version': protocol };
    const request = https.request({ ...tls(), method: 'POST', path: `${base}/pods/one/${path}`, headers, agent: false });
    const [, socket] = await once(request.end(), 'upgrade');
    socket.destroy();
  }
  assert.equal(holds, [true, true, true]);
  assert.equal(dialed, ['one held', 'one held']);
});

test.run();
