/** The client side, against the project's own server. The server side is tested with the API's streams. */
import { duplexPair } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { SpdyConnection } from '../../../../src/protocols/spdy/connection.ts';
import type { SpdyStream } from '../../../../src/protocols/spdy/stream.ts';
import { test } from '../../../support/uvu.ts';

function connect(serve: (stream: SpdyStream, server: SpdyConnection) => void) {
  const [near, far] = duplexPair();
  const server: SpdyConnection = new SpdyConnection(far, (stream) => serve(stream, server));
  const client = new SpdyConnection(near);
  const over = Promise.allSettled([server.run(), client.run()]);
  return { client, over };
}

test('a client opens streams by name, and both sides end them', async () => {
  const { client, over } = connect((stream) => stream.pipe(stream));
  const streams = [await client.open({ streamtype: 'a' }), await client.open({ streamtype: 'b' })];
  for (const stream of streams) stream.end(`to ${stream.headers.streamtype}`);
  assert.equal(await Promise.all(streams.map((stream) => text(stream))), ['to a', 'to b']);
  client.destroy();
  await over;
});

test('a connection carries the streams of a thousand forwarded connections', async () => {
  const { client, over } = connect((stream) => stream.pipe(stream));
  const streams = [];
  for (let count = 0; count < 2_000; count++) streams.push(await client.open({}));
  assert.is(await text(streams.at(-1)!.end('last')), 'last');
  client.destroy();
  await over;
});

test('what a server sends right before it resets a stream and closes is not lost', async () => {
  const bytes = 200_000;
  const { client, over } = connect((stream, server) => {
    stream.write(Buffer.alloc(bytes), () => {
      stream.destroy();
      void server.close();
    });
  });
  const stream = await client.open({ streamtype: 'stdout' });
  await over;
  assert.is((await buffer(stream)).length, bytes);
});

test.run();
