/** Streams through the peer thread close on every side when one side is gone. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { duplexPair } from 'node:stream';
import * as assert from 'uvu/assert';
import { join } from '../../../src/peer/joined.ts';
import { test } from '../../support/uvu.ts';

/** A client and this thread's end of its connection. */
async function connected(run: (client: Socket, socket: Socket) => Promise<void>): Promise<void> {
  const dir = mkdtempSync(`${tmpdir()}/kontiki-joined-`);
  const server = createServer({ allowHalfOpen: true });
  try {
    server.listen(`${dir}/streams`);
    const accepted = once(server, 'connection') as Promise<[Socket]>;
    const client = connect(`${dir}/streams`);
    await run(client, (await accepted)[0]);
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
}

test('a stream to another node is closed when the client is gone, even with bytes in flight', async () => {
  for (const late of ['', 'more of the log']) {
    await connected(async (client, socket) => {
      const [here, there] = duplexPair();
      join(socket, here, () => {});
      there.write('a log');
      await once(client, 'data');
      there.resume();
      client.destroy();
      await once(there, 'end');
      // Also on an error, such as a write to a closed peer.
      const closed = Promise.all([here, socket].map((stream) => new Promise((resolve) => stream.once('close', resolve))));
      there.end(late);
      await closed;
    });
  }
});

test('a stream that was opened for a client that had gone meanwhile is closed', async () => {
  await connected(async (client, socket) => {
    client.destroy();
    socket.resume().end();
    await once(socket, 'close');
    const [here] = duplexPair();
    join(socket, here, () => {});
    assert.ok(here.destroyed);
  });
});

test('an answer arrives whole although its sender has closed', async () => {
  await connected(async (client, socket) => {
    const [here, there] = duplexPair();
    join(socket, here, () => {});
    const response = Buffer.alloc(1 << 20, 'x');
    there.end(response);
    let bytes = 0;
    for await (const chunk of client) bytes += (chunk as Buffer).length;
    assert.is(bytes, response.length);
  });
});

test('an asker that has finished still gets its answer', async () => {
  await connected(async (client, socket) => {
    const [here, there] = duplexPair();
    join(socket, here, () => {});
    client.end('question');
    there.on('end', () => there.end('answer')).resume();
    const [response] = await once(client, 'data');
    assert.is(String(response), 'answer');
  });
});

test('an error on one side breaks the other, and is reported', async () => {
  await connected(async (client, socket) => {
    const [here] = duplexPair();
    const broken = new Promise<Error>((resolve) => join(socket, here, resolve));
    here.destroy(new Error('the node is lost'));
    assert.is((await broken).message, 'the node is lost');
    await once(client.resume(), 'close');
  });
});

test.run();
