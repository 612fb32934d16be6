/** Graceful shutdown loses no request: those in flight finish, and clients learn to stop sending. */
import { once } from 'node:events';
import http2 from 'node:http2';
import https from 'node:https';
import { type AddressInfo, connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import * as assert from 'uvu/assert';
import { Listeners } from '../../../../src/api/http/server.ts';
import { anonymous } from '../../../../src/api/requests/user.ts';
import { deferred } from '../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { test } from '../../../support/uvu.ts';
import { listeningApi } from '../listening.ts';

const path = '/api/v1/namespaces/default/configmaps';
const json = { 'content-type': 'application/json' };
const configMap = (name: string) => JSON.stringify({ metadata: { name } });

test('what is under way when the server closes is finished, on HTTP/1.1 and on HTTP/2; a watch ends', async () => {
  let gate: Promise<void> | undefined;
  const arrived: string[] = [];
  const it = await listeningApi({
    above: async (store) =>
      new Proxy(store, {
        get(target, name) {
          const value = Reflect.get(target, name, target);
          if (name !== 'write') return typeof value === 'function' ? value.bind(target) : value;
          return async (...words: Parameters<typeof store.write>) => {
            if (gate) arrived.push('a write');
            await gate;
            return target.write(...words);
          };
        },
      }),
  });
  const kept = new https.Agent({ keepAlive: true, maxSockets: 1, ca: it.issuer.ca, ...it.admin });
  const session = http2.connect(`https://127.0.0.1:${it.port}`, { ca: it.issuer.ca, ...it.admin });
  const post = (name: string, agent?: https.Agent) =>
    it.request(path, { method: 'POST', headers: json, body: configMap(name) }, agent);
  try {
    assert.is((await post('before', kept)).code, 201);
    const watch = await it.open(`${path}?watch=true`);
    const watched = text(watch);

    const open = deferred<void>();
    gate = open.promise;
    const first = post('first');
    const stream = session.request({ ':method': 'POST', ':path': path, ...json });
    stream.end(configMap('second'));
    const second = once(stream, 'response');
    while (arrived.length < 2) await new Promise((resolve) => setImmediate(resolve));
    const closed = it.api.close();
    // On a keep-alive connection the next request may already be in flight.
    const third = post('third', kept);
    await watched;
    open.resolve();

    for (const { code, headers } of await Promise.all([first, third])) assert.equal([code, headers.connection], [201, 'close']);
    assert.is((await second)[0][':status'], 201);
    stream.resume();
    await closed;
    assert.is(await post('late').catch((error: NodeJS.ErrnoException) => error.code), 'ECONNREFUSED');
    const stored = it.store.list('/').records.map(({ key }) => key.split('/').at(-1));
    for (const name of ['first', 'second', 'third']) assert.ok(stored.includes(name), name);
  } finally {
    kept.destroy();
    session.destroy();
    await it.close();
  }
});

test('a client that connects during shutdown is told at once to use another node', async () => {
  const it = await listeningApi();
  const tcp = connect(it.port, '127.0.0.1');
  await once(tcp, 'connect');
  // Connections are accepted in order, so this one has been accepted too.
  assert.is((await it.request(path)).code, 200);
  const closed = it.api.close();
  const late = http2.connect(`https://127.0.0.1:${it.port}`, {
    createConnection: () => tls.connect({ socket: tcp, ALPNProtocols: ['h2'], ca: it.issuer.ca, ...it.admin }),
  });
  try {
    const stream = late.request({ ':method': 'POST', ':path': path, ...json });
    stream.end(configMap('late'));
    const outcome = await once(stream, 'response').then(
      ([headers]) => headers[':status'],
      () => stream.rstCode,
    );
    assert.is(outcome, http2.constants.NGHTTP2_REFUSED_STREAM);
  } finally {
    late.destroy();
    await closed;
    await it.close();
  }
});

test('what another member reads over HTTP/2 when the server closes is finished', async () => {
  const [requested, late] = [deferred<void>(), deferred<void>()];
  const listeners = new Listeners({
    service: {
      userOf: () => anonymous,
      request: async (_request, response) => {
        response.write('one ');
        requested.resolve();
        await late.promise;
        response.end('two');
      },
      upgrade: () => undefined,
    },
    logger: silentLogger,
  });
  const listener = createServer({ allowHalfOpen: true }, (socket) =>
    listeners.takeMember(socket, { user: anonymous, namesUsers: false }),
  );
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const session = http2.connect(`http://127.0.0.1:${(listener.address() as AddressInfo).port}`);
  session.on('error', () => undefined);
  const result = text(session.request({ ':path': path }));
  await requested.promise;
  const closed = listeners.close();
  // Idle connections are closed by then.
  setTimeout(() => late.resolve(), 300);
  assert.is(await result, 'one two');
  await closed;
  listener.close();
});

test.run();
