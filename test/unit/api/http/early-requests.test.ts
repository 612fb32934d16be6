/** An HTTP/1.1 request that arrives while the server still counts the previous response as unsent. */
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import * as assert from 'uvu/assert';
import { Listeners } from '../../../../src/api/http/server.ts';
import { anonymous } from '../../../../src/api/requests/user.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../certificates.ts';

/** More than the kernel buffers for a client that does not read. */
const long = Buffer.alloc(32 * 2 ** 20, '.');
const requestLong = 'GET /long HTTP/1.1\r\nhost: a\r\n\r\n';

async function withConnection(run: (socket: tls.TLSSocket, requests: string[]) => Promise<void>): Promise<void> {
  const { ca, issue } = await testCa();
  const requests: string[] = [];
  const listeners = new Listeners({
    logger: silentLogger,
    clock: new ManualClock(),
    service: {
      userOf: () => anonymous,
      request(request, response) {
        requests.push(request.url ?? '');
        if (request.url === '/long') response.end(long);
        else if (request.url === '/refused') response.writeHead(415, { 'content-length': 2 }).end(Buffer.from('no'));
        else void text(request).then((body) => response.end(`got ${body.length}`), String);
      },
      upgrade: ({ socket }) => void socket.destroy(),
    },
  });
  const port = await listeners.listenTls({ host: '127.0.0.1', port: 0, tls: { ca, ...(await issue('CN=server')) } });
  const socket = tls.connect({ host: '127.0.0.1', port, ca });
  try {
    await once(socket, 'secureConnect');
    await run(socket, requests);
  } finally {
    socket.destroy();
    await listeners.close();
  }
}

test('a long body after a long response is read whole', () =>
  withConnection(async (socket) => {
    socket.write(
      `${requestLong}POST / HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: 100000\r\n\r\n${'x'.repeat(100_000)}`,
    );
    assert.is((await text(socket)).slice(-10), 'got 100000');
  }));

const waitingPost = (path: string) =>
  `POST ${path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\nexpect: 100-continue\r\ncontent-length: 1\r\n\r\n`;

test('a client that waits for "100 Continue" gets it after the long answer', () =>
  withConnection(async (socket) => {
    let latest = '';
    socket.on('data', (chunk: Buffer) => {
      latest = (latest + chunk.subarray(-300)).slice(-300);
      if (latest.endsWith('.HTTP/1.1 100 Continue\r\n\r\n')) socket.write('x');
    });
    socket.write(requestLong + waitingPost('/'));
    await once(socket, 'end');
    assert.match(latest, /HTTP\/1.1 200 .*got 1$/s);
  }));

test('"100 Continue" never stands in the middle of a refusal', () =>
  withConnection(async (socket) => {
    socket.write(requestLong + waitingPost('/refused'));
    assert.match((await text(socket)).slice(-300), /HTTP\/1.1 415 [^\r]*(\r\n[^\r]+)+\r\n\r\nno$/);
  }));

test('a client that reads no answers gets no further requests read', () =>
  withConnection(async (socket, requests) => {
    const count = 100_000;
    socket.pause().write(requestLong + 'GET / HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(count));
    while (requests.length < 2) await settle();
    for (let round = 0; round < 50; round++) await settle();
    assert.ok(requests.length < count / 10, `${requests.length} were read`);
  }));

test.run();
