import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import * as assert from 'uvu/assert';
import { jsonPoller } from '../../../src/host/json-poller.ts';
import { linuxSockets } from '../../../src/host/linux/sockets.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const whole = (body: string, status = '200 OK') => `HTTP/1.1 ${status}\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

/** The test plays the server, by pushing to the last connection. */
function scripted() {
  const clock = new ManualClock();
  const connections: Duplex[] = [];
  const dial = async () =>
    connections[connections.push(new Duplex({ read() {}, write: (_bytes, _encoding, done) => done() })) - 1]!;
  const poll = jsonPoller({ sockets: { dial }, socketPath: '', url: '/', clock, timeoutMs: 1_000 });
  const respond = async (...parts: (string | null)[]) => {
    const body = poll();
    for (const part of parts) {
      await clock.advance(1);
      connections.at(-1)!.push(part);
    }
    await clock.advance(1);
    await clock.advance(1_000);
    return body;
  };
  return { clock, connections, poll, respond };
}

test('it reads what node:http sends over one connection', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-poller-'));
  const socketPath = join(dir, 'socket');
  const poll = jsonPoller({ sockets: linuxSockets, socketPath, url: '/a', clock: new ManualClock(), timeoutMs: 1_000 });
  assert.is(await poll(), undefined, 'nothing listens');
  let connections = 0;
  const server = createServer(({ url }, response) => response.end(JSON.stringify({ url })));
  await once(server.on('connection', () => connections++).listen(socketPath), 'listening');
  try {
    for (let count = 0; count < 3; count++) assert.equal(await poll(), { url: '/a' });
    assert.is(connections, 1);
  } finally {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  }
});

test('a response may arrive byte by byte', async () => {
  const { respond, connections } = scripted();
  assert.equal(await respond(...whole('{"a":{"b":1},"c":2}')), { a: { b: 1 }, c: 2 });
  assert.is(connections.length, 1);
});

test('a late response is not taken for the next one', async () => {
  const { respond, connections } = scripted();
  assert.is(await respond(), undefined);
  assert.ok(connections[0]!.destroyed);
  assert.equal(await respond(whole('{"fresh":true}')), { fresh: true });
  assert.is(connections.length, 2);
});

test('an abort ends the wait', async () => {
  const { clock, poll, connections } = scripted();
  const stop = new AbortController();
  const body = poll(stop.signal);
  await clock.advance(1);
  stop.abort();
  assert.is(await body, undefined);
  assert.ok(connections[0]!.destroyed);
});

test('an error, a broken body, an endless one and a closed connection are no response', async () => {
  const { respond } = scripted();
  for (const part of [whole('{"a":1}', '500 Internal Server Error'), whole('{a}'), whole(`{"a":"${'a'.repeat(20_000)}`), null]) {
    assert.is(await respond(part), undefined);
    assert.equal(await respond(whole('{}')), {});
  }
});

test.run();
