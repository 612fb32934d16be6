/** Idle connections are closed; those in use stay open. */
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import tls from 'node:tls';
import * as assert from 'uvu/assert';
import { Listeners } from '../../../../src/api/http/server.ts';
import { anonymous } from '../../../../src/api/requests/user.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { testCa } from '../certificates.ts';

const test = suite('idle connections');
let ca: Awaited<ReturnType<typeof testCa>>;
let identity: { cert: string; key: string };
test.before(async () => {
  ca = await testCa();
  identity = await ca.issue('CN=server');
});

/** Answers every request, but `/watch` only partly. Only the test advances `clock`. */
async function listening(handshakeMs?: number, host = '127.0.0.1') {
  const clock = new ManualClock();
  const listeners = new Listeners({
    logger: silentLogger,
    clock,
    ...(handshakeMs && { handshakeMs }),
    service: {
      userOf: () => anonymous,
      request(request, response) {
        response.writeHead(200);
        if (request.url === '/watch') response.write('first');
        else response.end('whole');
      },
      upgrade: ({ socket }) => void socket.destroy(),
    },
  });
  const port = await listeners.listenTls({ host, port: 0, tls: { ca: ca.ca, ...identity } });
  return { clock, port, serveAt: (address: string) => listeners.serveAt(address), close: () => listeners.close() };
}

const session = (port: number, address = '127.0.0.1') =>
  http2.connect(`https://${address}:${port}`, { ca: ca.ca, checkServerIdentity: () => undefined });

/** The first chunk of a response. A complete response has ended by then. */
async function send(client: http2.ClientHttp2Session, path: string) {
  const stream = client.request({ ':path': path });
  const ended = once(stream, 'close');
  await once(stream, 'data');
  stream.resume();
  if (path !== '/watch') await ended;
  return stream;
}

test('who never finishes the handshake is disconnected', async () => {
  const { port, close } = await listening(50);
  const socket = net.connect(port, '127.0.0.1');
  socket.on('error', () => undefined);
  await once(socket, 'close');
  await close();
});

test('who never sends a request is disconnected after Go clients have left, also when it keeps its own end open', async () => {
  const { clock, port, close } = await listening();
  const client = session(port);
  const halfOpen = { port, host: '127.0.0.1', ca: ca.ca, ALPNProtocols: ['h2'], allowHalfOpen: true };
  const silent = tls.connect(halfOpen as tls.ConnectionOptions);
  silent.on('error', () => undefined).resume();
  const ends = Promise.all([once(client, 'close'), once(silent, 'end')]);
  await Promise.all([once(client, 'remoteSettings'), once(silent, 'secureConnect')]);
  while (clock.timers < 2) await settle();
  await clock.advance(90_000);
  assert.not(client.closed);
  await clock.advance(10_000);
  await ends;
  silent.destroy();
  await close();
});

test('a connection that was used stays for two minutes more; one with a quiet watch stays', async () => {
  const { clock, port, close } = await listening();
  const [watching, idle] = [session(port), session(port)];
  const watch = await send(watching, '/watch');
  await send(idle, '/');
  while (clock.timers < 1) await settle();
  await clock.advance(120_000);
  await send(idle, '/');
  const goaway = once(idle, 'goaway');
  const ended = once(idle, 'close');
  while (clock.timers < 1) await settle();
  await clock.advance(200_000);
  await Promise.all([goaway, ended]);
  assert.not(watching.closed);
  const over = once(watching, 'close');
  watch.close();
  while (clock.timers < 1) await settle();
  await clock.advance(200_000);
  await over;
  await close();
});

test('a temporary address of the node is served until it is released, whether or not the server is listening', async () => {
  for (const host of ['127.0.0.1', '0.0.0.0']) {
    const { port, serveAt, close } = await listening(undefined, host);
    const end = await serveAt('127.0.0.9');
    const [there, usual] = [session(port, '127.0.0.9'), session(port)];
    await Promise.all([send(there, '/'), send(usual, '/')]);
    // `once` would reject: the connection breaks.
    const over = new Promise((resolve) => there.on('error', () => undefined).once('close', resolve));
    end();
    await over;
    await send(usual, '/');
    usual.close();
    await close();
  }
});

test.run();
