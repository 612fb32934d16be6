import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { awaitEndpointSync } from '../../../src/agent/fencing/lease-watch.ts';
import type { Listener } from '../../../src/host/host.ts';
import { linuxSockets } from '../../../src/host/linux/sockets.ts';
import { serveLease } from '../../../src/peer/lease-server.ts';
import { test } from '../../support/uvu.ts';

let dir = '';
let socketPath = '';
let listener: Listener;
let everywhere: (revision: number, signal: AbortSignal) => Promise<void>;

test.before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'ktk-lease-'));
  socketPath = join(dir, 'lease.sock');
  const barrier = { everywhere: (revision: number, signal: AbortSignal) => everywhere(revision, signal) };
  listener = await serveLease(linuxSockets, socketPath, { remainingMs: () => 4_321.9 }, barrier);
});
test.after(() => {
  listener.close();
  rmSync(dir, { recursive: true });
});

const fetched = (path: string) => new Promise<IncomingMessage>((resolve) => get({ socketPath, path }, resolve));

test('a client of node:http gets the lease again and again', async () => {
  for (let count = 0; count < 3; count++) assert.equal(await json(await fetched('/lease')), { remainingMs: 4_321 });
  assert.is((await fetched('/leases')).resume().statusCode, 404);
});

test('a request for a revision ends as its barrier does', async () => {
  const { signal } = new AbortController();
  everywhere = async (revision) => assert.is(revision, 17);
  await awaitEndpointSync(socketPath, 17, signal);
  everywhere = () => Promise.reject(new Error('no link'));
  assert.instance(await awaitEndpointSync(socketPath, 18, signal).catch((error: unknown) => error), Error);
});

test('a client that gives up cancels the barrier', async () => {
  const client = new AbortController();
  const canceled = Promise.withResolvers<void>();
  everywhere = async (_revision, signal) => {
    client.abort();
    await once(signal, 'abort');
    canceled.resolve();
    throw signal.reason;
  };
  assert.instance(await awaitEndpointSync(socketPath, 19, client.signal).catch((error: unknown) => error), Error);
  await canceled.promise;
});

test('an HTTP/1.0 response ends its connection, which old lease guards wait for', async () => {
  const connection = await linuxSockets.dial(socketPath);
  connection.write('GET /lease HTTP/1.0\r\n\r\n');
  assert.match(await text(connection), '{"remainingMs":4321}');
});

test('an endless request ends its connection', async () => {
  const connection = await linuxSockets.dial(socketPath);
  connection.write(`GET /lease ${'a'.repeat(5_000)}`);
  await once(connection.resume(), 'end');
  assert.ok(connection.destroy().readableEnded);
});

test.run();
