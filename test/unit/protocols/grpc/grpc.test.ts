/** Local gRPC: the client and server against each other, and against misbehaving servers. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import http2 from 'node:http2';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { call, callServerStream, timeoutText } from '../../../../src/protocols/grpc/client.ts';
import { GrpcError, isGrpcError } from '../../../../src/protocols/grpc/grpc-error.ts';
import { type GrpcServer, served, serveGrpc } from '../../../../src/protocols/grpc/server.ts';
import { int, string } from '../../../../src/protocols/grpc/wire.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('grpc');
const dir = mkdtempSync(join(tmpdir(), 'ktk-grpc-'));
const socket = join(dir, 'server.sock');
const method = [{ text: string(1) }, { text: string(1), number: int(2) }] as const;
const longTimeout = { timeoutMs: 30_000 };
let server: GrpcServer;
let followers = 0;

test.before(async () => {
  const methods = {
    'test.Test/Echo': served(method, async ({ text }) => ({ text })),
    'test.Test/Refuse': served(method, async ({ text = '' }) => {
      throw new GrpcError('NotFound', text);
    }),
    'test.Test/Count': served(method, async ({ text }, { send }) => {
      for (let number = 1; number < 4; number++) send({ text, number });
      return undefined;
    }),
    'test.Test/Watch': served(method, async (_, { send, signal }) => {
      followers++;
      send({ number: 1 });
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      followers--;
      return undefined;
    }),
  };
  server = await serveGrpc(socket, (name) => methods[name as keyof typeof methods]);
});
test.after(async () => {
  await server.close();
  rmSync(dir, { recursive: true });
});

test('messages of any size arrive whole', async () => {
  for (const length of [0, 1, 70_000, 3_000_000]) {
    const text = 'é'.repeat(length / 2);
    assert.is((await call(socket, 'test.Test/Echo', method, { text }, longTimeout)).text ?? '', text);
  }
});

test('errors arrive with their code and words', async () => {
  const refused = call(socket, 'test.Test/Refuse', method, { text: 'no 100 % "é"' }, longTimeout);
  assert.is(await refused.catch(String), 'GrpcError: rpc error: code = NotFound desc = no 100 % "é"');
  const unknown = call(socket, 'test.Test/Other', method, {}, longTimeout);
  assert.ok(isGrpcError(await unknown.catch((error) => error), 'Unimplemented'));
});

test('a stream is delivered message by message, until the server ends it or the client leaves', async () => {
  const numbers: unknown[] = [];
  const { signal } = new AbortController();
  await callServerStream(
    socket,
    'test.Test/Count',
    method,
    { text: 'x' },
    { signal, onResponse: ({ number }) => numbers.push(number) },
  );
  assert.equal(numbers, [1, 2, 3]);
  const gone = new AbortController();
  const watched = callServerStream(
    socket,
    'test.Test/Watch',
    method,
    {},
    { signal: gone.signal, onResponse: () => gone.abort(new Error('enough')) },
  );
  assert.is(await watched.catch(String), 'Error: enough');
  while (followers > 0) await new Promise((resolve) => setImmediate(resolve));
});

test("a client may send the socket's path as :authority, as Go clients did", async () => {
  const session = http2.connect('http://localhost', { createConnection: () => connect(socket) });
  // The second request refers to the header text of the first.
  for (let count = 0; count < 2; count++) {
    const stream = session.request({
      ':method': 'POST',
      ':path': '/test.Test/Echo',
      ':authority': '/var/lib/kubelet/kubelet.sock',
    });
    stream.end(Buffer.alloc(5)).resume();
    const [trailers] = await once(stream, 'trailers');
    assert.is(trailers['grpc-status'], '0');
  }
  session.destroy();
});

test('a server that is silent, speaks another protocol or sends garbage is reported as such', async () => {
  const cases: [server: Server | http2.Http2Server, expected: RegExp][] = [
    [createServer(), /DeadlineExceeded/],
    [createServer((client) => client.on('error', () => {}).end('HTTP/1.1 400 Bad Request\r\n\r\n')), /Unavailable desc = /],
    [http2.createServer((_, response) => response.end('<html>')), /Internal desc = the message is compressed or is not gRPC/],
    [http2.createServer((_, response) => response.end()), /Unavailable desc = the stream ended without a status/],
  ];
  for (const [other, expected] of cases) {
    const path = join(dir, 'other.sock');
    const clients = new Set<Socket>();
    other.on('connection', (client) => clients.add(client));
    await new Promise<void>((resolve) => other.listen(path, resolve));
    const error = await call(
      path,
      'test.Test/Echo',
      method,
      {},
      { timeoutMs: expected.source === 'DeadlineExceeded' ? 50 : 30_000 },
    ).catch(String);
    assert.match(String(error), expected);
    for (const client of clients) client.destroy();
    await new Promise((resolve) => other.close(resolve));
  }
  const missing = call(join(dir, 'none.sock'), 'test.Test/Echo', method, {}, longTimeout);
  assert.match(String(await missing.catch(String)), /Unavailable.*ENOENT/);
});

test('a long timeout is encoded in fewer digits', () => {
  assert.equal([1.5, 99_999_999, 2 ** 31 - 1].map(timeoutText), ['2m', '99999999m', '2147484S']);
});

test.run();
