/** Clients that stop reading or sending: the deadline frees what their requests hold. */
import { once } from 'node:events';
import http from 'node:http';
import http2, { type ClientHttp2Stream } from 'node:http2';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import tls from 'node:tls';
import * as assert from 'uvu/assert';
import { lateResponseMs } from '../../../../src/api/http/request-deadline.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { untilWith } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';
import { type FakeAgents, fakeAgents } from '../fake-agent.ts';
import { recordedHistory } from '../history/recorded-history.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';

const until = untilWith({ timeoutMs: 30_000 });
const deadlineMs = 60_000;
const namespace = 'default';
const list = '/api/v1/namespaces/default/configmaps';
/** Together they exceed the kernel's socket buffers. */
const objectCount = 16;

const clock = new ManualClock(Date.now());
let served: ListeningApi;
let agents: FakeAgents;
const closers: (() => void)[] = [];

test.before(async () => {
  agents = await fakeAgents();
  served = await listeningApi({ clock, agents: agents.connector });
  for (let n = 0; n < objectCount; n++) {
    const object = { metadata: { name: `c${n}` }, data: { text: 'x'.repeat(1_000_000) } };
    await served.api.client().create(r.configMaps, object, { namespace });
  }
});
test.after.each(() => {
  for (const close of closers.splice(0)) close();
});
test.after(async () => {
  await served.close();
  agents.close();
});

const credentials = () => ({ ca: served.issuer.ca, ...served.admin });

/** Without a window, the server cannot send even a small body. */
function http2Session({ port = served.port, initialWindowSize = 0 } = {}) {
  const session = http2.connect(`https://127.0.0.1:${port}`, { ...credentials(), settings: { initialWindowSize } });
  session.on('error', () => undefined);
  closers.push(() => session.destroy());
  return session;
}

/** Resolves when the response has begun. */
async function unread(session: http2.ClientHttp2Session, path: string, headers = {}): Promise<ClientHttp2Stream> {
  const stream = session.request({ ':path': path, ...headers });
  const [{ ':status': status }] = await once(stream, 'response');
  assert.is(status, 200, path);
  return stream.on('error', () => undefined).pause();
}

async function listen(server: ReturnType<typeof createServer>): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  closers.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

/** Without the request that asks. */
async function seatedRequests(): Promise<number> {
  const page = await served.request('/debug/api_priority_and_fairness/dump_priority_levels');
  const rows = page.text.trim().split('\n').slice(1);
  return rows.reduce((sum, row) => sum + Number(row.split(',')[4]), -1);
}

const seated = (count: number) => until(`${count} seated requests`, async () => (await seatedRequests()) === count);
const wasReset = (stream: ClientHttp2Stream) => until('a reset', () => stream.rstCode === http2.constants.NGHTTP2_INTERNAL_ERROR);
const isIncomplete = (response: Readable) =>
  finished(response.resume()).then(
    () => false,
    () => true,
  );

test('HTTP/2: every unread response is reset at the deadline, and the connection stays', async () => {
  const session = http2Session();
  const streams = await Promise.all([
    unread(session, list),
    unread(session, list, { 'accept-encoding': 'gzip' }),
    unread(session, `${list}?includeObject=Object`, { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' }),
    unread(session, `${list}/c0`),
    unread(session, '/openapi/v3/api/v1'),
    unread(session, '/ui/ways'),
  ]);

  await clock.advance(deadlineMs - 1);
  assert.ok((await seatedRequests()) > 0);
  assert.not(streams.some(({ closed }) => closed));

  await clock.advance(1);
  await Promise.all(streams.map(wasReset));
  await seated(0);
  await unread(session, '/version');
});

test('an unread point-in-time list is reset', async () => {
  const store = await MemoryCluster.open();
  const past = await listeningApi({ store, clock, history: await recordedHistory(store) });
  const stream = await unread(http2Session({ port: past.port }), `/kontiki/past/${store.revision}/api/v1/namespaces`);

  await clock.advance(deadlineMs);
  await wasReset(stream);
  await past.close();
});

test("the caller's timeout ends an unread response sooner", async () => {
  const stream = await unread(http2Session(), `${list}?timeout=2s`);
  await clock.advance(2_000);
  await wasReset(stream);
});

test('HTTP/1.1: an unread list frees its seat, and the client sees that it is incomplete', async () => {
  const response = await served.open(list, {}, served.as(served.admin));
  await seated(1);

  await clock.advance(deadlineMs);
  await seated(0);
  assert.ok(await isIncomplete(response));
});

test('HTTP/1.1: a list that is pipelined behind a watch frees its seat', async () => {
  const socket = tls.connect({ host: '127.0.0.1', port: served.port, ...credentials() }).on('error', () => undefined);
  closers.push(() => socket.destroy());
  const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: api\r\n\r\n`;
  socket.write(get('/api/v1/pods?watch=true') + get(list));
  await once(socket, 'data');
  await seated(1);

  await clock.advance(deadlineMs);
  await seated(0);
});

test("a client behind a worker that does not read its socket frees its seat, whatever HTTP/2's windows allow", async () => {
  const forwarded = { names: ['127.0.0.1'], address: '127.0.0.1' };
  const door = await listen(createServer({ allowHalfOpen: true }, (socket) => void served.api.takeClient(socket, forwarded)));
  let stopReading = () => {};
  const worker = createServer((client) => {
    const upstream = connect(door, '127.0.0.1');
    for (const socket of [client, upstream]) closers.push(() => socket.destroy());
    client.on('error', () => undefined).pipe(upstream.on('error', () => undefined));
    upstream.pipe(client);
    stopReading = () => void upstream.unpipe(client);
  });
  const session = http2Session({ port: await listen(worker), initialWindowSize: 2 ** 30 });
  await once(session, 'remoteSettings');
  session.setLocalWindowSize(2 ** 30);

  stopReading();
  session.request({ ':path': list }).on('error', () => undefined);
  await seated(1);
  await clock.advance(deadlineMs);
  await seated(0);
});

test('HTTP/1.1: a body that stops gets 504, and its connection is closed', async () => {
  for (const [path, framing] of [
    [list, 'Content-Length: 100\r\n\r\n{'],
    [list, 'Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n'],
    ['/ui/session', 'Kontiki-Page: 1\r\nContent-Length: 100\r\n\r\n{'],
  ]) {
    const socket = tls.connect({ host: '127.0.0.1', port: served.port, ...credentials() });
    socket.write(`POST ${path} HTTP/1.1\r\nHost: api\r\nContent-Type: application/json\r\nExpect: 100-continue\r\n${framing}`);
    await once(socket, 'readable');

    await clock.advance(deadlineMs);
    assert.match(await text(socket), 'HTTP/1.1 504 ');
    await seated(0);
  }
});

test('HTTP/2: a body that stops gets 504, which is reset if it stays unread', async () => {
  const stream = http2Session().request({ ':method': 'POST', ':path': list, 'content-type': 'application/json' });
  const response = once(stream, 'response');
  stream.on('error', () => undefined).write('{');
  await seated(1);

  await clock.advance(deadlineMs);
  assert.is((await response)[0][':status'], 504);
  await seated(0);

  await clock.advance(2 * lateResponseMs);
  await wasReset(stream);
});

test('a watch with unread initial events frees its seat and goes on', async () => {
  const response = await served.open(`${list}?watch=true&timeoutSeconds=100`, {}, served.as(served.admin));
  await seated(1);

  await clock.advance(deadlineMs);
  await seated(0);

  let events = 0;
  response.setEncoding('utf8').on('data', (chunk: string) => {
    events += chunk.split('\n').length - 1;
  });
  await until(() => events >= objectCount);
  response.destroy();
});

test('watches that stay unread are reset once they hold too much together; one that is read goes on', async () => {
  const path = `${list}?watch=true&fieldSelector=metadata.name=c0`;
  const streams = await Promise.all(Array.from({ length: 80 }, () => unread(http2Session(), path)));
  const read = await unread(http2Session({ initialWindowSize: 2 ** 21 }), path);
  let bytes = 0;
  read.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
  });
  read.resume();
  await until(() => bytes > 1_000_000);

  await clock.advance(3 * deadlineMs);
  const resetCount = () => streams.filter(({ rstCode }) => rstCode === http2.constants.NGHTTP2_INTERNAL_ERROR).length;
  await until('the resets', () => resetCount() === 16);
  assert.equal([streams.filter(({ closed }) => !closed).length, read.closed], [64, false]);
});

test('a watch that has ended is reset if its rest stays unread', async () => {
  const stream = await unread(http2Session(), `${list}?watch=true&timeoutSeconds=100`);
  await clock.advance(100_000 + deadlineMs);
  await wasReset(stream);
});

test("a pod's proxied response may pause, but ends when its client reads nothing", async () => {
  const backends = new Map<string | undefined, http.ServerResponse>();
  const web = http.createServer(({ url }, response) => {
    backends.set(url, response);
    response.write(Buffer.alloc(url === '/large' ? 2 ** 20 : 1));
  });
  agents.ports.set('node-2 default/web:80', await listen(web));
  const spec = { nodeName: 'node-2', containers: [{ name: 'web', image: 'web:1' }] };
  await served.api.client().create(r.pods, { metadata: { name: 'web' }, spec }, { namespace });

  const proxy = '/api/v1/namespaces/default/pods/web:80/proxy';
  const quiet = await served.open(`${proxy}/quiet`, {}, served.as(served.admin));
  const stalled = await unread(http2Session(), `${proxy}/large`);
  await until(async () => {
    await clock.advance(deadlineMs);
    return backends.get('/large')?.destroyed;
  });
  await wasReset(stalled);

  backends.get('/quiet')?.end();
  assert.not(await isIncomplete(quiet));
});

test.run();
