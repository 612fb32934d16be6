/** Clients that are slow, stop reading, or vanish without a reset. */
import { execFileSync } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { EventEmitter, once } from 'node:events';
import type { IncomingMessage, Server } from 'node:http';
import { connect, type Socket } from 'node:net';
import { Duplex, PassThrough } from 'node:stream';
import * as assert from 'uvu/assert';
import { type Forwarding, forwardUpgrade } from '../../../../src/api/proxy/forward.ts';
import { closeTimeoutMs } from '../../../../src/api/streams/session.ts';
import { closedWithin } from '../../../../src/api/streams/spdy-session.ts';
import type { Upstreams } from '../../../../src/api/upstream/upstream.ts';
import { listenTcp } from '../../../../src/host/linux/sockets.ts';
import { SpdyConnection } from '../../../../src/protocols/spdy/connection.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { listeningApi } from '../listening.ts';

const fullSocket = () => new Duplex({ read() {}, write() {} });

const tcpTimers = (port: number) => execFileSync('ss', ['-Htno', 'sport', `:${port}`], { encoding: 'utf8' });

test('a finished session is closed although its client reads nothing', async () => {
  const clock = new ManualClock();
  const socket = fullSocket();
  const connection = new SpdyConnection(socket);
  const closing = closedWithin(
    connection,
    connection.run().catch(() => undefined),
    clock,
  );

  await clock.advance(2 * closeTimeoutMs);
  assert.ok(socket.destroyed);
  await closing;
});

test('a proxied connection can be aborted while its client reads nothing', async () => {
  const backend = new PassThrough();
  backend.write(Buffer.alloc(1 << 20));
  const outgoing = new EventEmitter();
  const end = () => outgoing.emit('upgrade', { statusCode: 101, rawHeaders: [], headers: {} }, backend);
  const upstreams = { start: () => Object.assign(outgoing, { end }) } as unknown as Upstreams;
  const client = { request: { headers: {} } as IncomingMessage, socket: fullSocket(), head: Buffer.alloc(0) };
  const stop = new AbortController();
  const forwarding = forwardUpgrade(upstreams, client, { path: '/', headers: {} } as Forwarding, stop.signal);
  await settle();

  stop.abort();
  await settle();
  assert.ok(client.socket.destroyed);
  await forwarding;
});

test('the API probes idle clients', async () => {
  const api = await listeningApi();
  const idle = connect(api.port, '127.0.0.1');
  try {
    await once(idle, 'connect');
    // Connections are accepted in order.
    await api.request('/version');
    assert.match(tcpTimers(api.port), 'keepalive');
  } finally {
    idle.destroy();
    await api.close();
  }
});

test("a worker's API port probes idle clients", async () => {
  const accepted = Promise.withResolvers<Socket>();
  const listener = await listenTcp({ address: '127.0.0.1', port: 0 }, accepted.resolve);
  const sockets = [connect(listener.port, '127.0.0.1'), await accepted.promise];
  try {
    assert.match(tcpTimers(listener.port), 'keepalive');
  } finally {
    for (const socket of sockets) socket.destroy();
    listener.close();
  }
});

test('the HTTP server has no deadline for a whole upload', async () => {
  const timeouts: number[] = [];
  const onRequest = (message: unknown) => void timeouts.push((message as { server: Server }).server.requestTimeout);
  const api = await listeningApi();
  subscribe('http.server.request.start', onRequest);
  try {
    await api.request('/version');
    assert.equal(timeouts, [0]);
  } finally {
    unsubscribe('http.server.request.start', onRequest);
    await api.close();
  }
});

test.run();
