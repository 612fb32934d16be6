import { once } from 'node:events';
import { type Duplex, duplexPair } from 'node:stream';
import * as assert from 'uvu/assert';
import WebSocket, { createWebSocketStream } from 'ws';
import { serveWebSocketPorts } from '../../../../src/api/streams/websocket-ports.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { outageMsMax } from '../../../../src/machinery/nodes/stream-outage.ts';
import { failure } from '../../../../src/machinery/values/status.ts';
import { ConnectionResetError, withExplicitEof } from '../../../../src/protocols/streams/explicit-eof.ts';
import { settle } from '../../../support/manual-clock.ts';
import { until } from '../../../support/until.ts';
import { suite } from '../../../support/uvu.ts';
import { SpdyClient } from './spdy-client.ts';
import { type AgentSession, pod, startWorld, unbufferedWebSocket, upgrade, type World } from './support.ts';

const test = suite<{ world: World }>('port-forward');
test.before.each(async (context) => {
  context.world = await startWorld();
});
test.after.each(async ({ world }) => world.close());

/** The pod's server: echoes its input after the client has finished, then closes. */
function echo(world: World, seen: string[]): void {
  world.onSession = async ({ socket, url }) => {
    seen.push(url);
    const server = withExplicitEof(socket).on('error', () => {});
    const [chunk] = await once(server, 'data');
    server.end(`echo ${chunk}`);
  };
}

async function direct(world: World): Promise<SpdyClient> {
  const headers = { connection: 'Upgrade', upgrade: 'SPDY/3.1', 'x-stream-protocol-version': 'portforward.k8s.io' };
  const { socket, body } = await upgrade(world, '/portforward', headers);
  if (!socket) throw new Error(body);
  return new SpdyClient(socket);
}

async function tunnel(world: World): Promise<SpdyClient> {
  const protocol = 'SPDY/3.1+portforward.k8s.io';
  const socket = new WebSocket(`ws://${world.url}/portforward`, { headers: { 'Sec-WebSocket-Protocol': protocol } });
  // The library cannot request a protocol with a slash, so it must not see one in the response either.
  socket.on('upgrade', ({ headers }) => {
    assert.is(headers['sec-websocket-protocol'], protocol);
    delete headers['sec-websocket-protocol'];
  });
  await once(socket, 'open');
  return new SpdyClient(createWebSocketStream(socket));
}

async function exchange(client: SpdyClient, request: string, id: string, port = '80'): Promise<{ data: string; error: string }> {
  const error = await client.open({ streamtype: 'error', port, requestid: id });
  client.send(error, '', true);
  const data = await client.open({ streamtype: 'data', port, requestid: id });
  client.send(data, request);
  await client.until(() => client.stream(data).fin && client.stream(error).fin);
  client.send(data, '', true);
  return { data: client.text(data), error: client.text(error) };
}

test('connections over one SPDY connection, each to the port it names', async ({ world }) => {
  const seen: string[] = [];
  echo(world, seen);
  const client = await direct(world);
  const responses = await Promise.all([exchange(client, 'one', '0'), exchange(client, 'two', '1', '81')]);
  assert.equal(responses, [
    { data: 'echo one', error: '' },
    { data: 'echo two', error: '' },
  ]);
  assert.equal(
    seen.sort(),
    [80, 81].map((port) => `/portforward/default/web?port=${port}&uid=u1`),
  );
  client.end();
});

test('a closed port is reported on the error stream, and the next connection works', async ({ world }) => {
  world.refuse = failure(502, 'InternalError', 'connection refused').status;
  const client = await direct(world);
  const { error } = await exchange(client, 'x', '0');
  assert.is(error, 'error forwarding port 80 to pod web, uid u1: connection refused');
  world.refuse = undefined;
  echo(world, []);
  assert.is((await exchange(client, 'one', '1')).data, 'echo one');
  client.end();
});

test('a new connection waits for its node in an outage, but not forever', async ({ world }) => {
  const { connect } = world.agents;
  let attempts = 0;
  const cut = () => {
    attempts = 0;
    world.agents.connect = async () => {
      attempts++;
      return duplexPair()[0].once('resume', function (this: Duplex) {
        this.push(null);
      });
    };
  };
  echo(world, []);
  const client = await direct(world);

  cut();
  const waiting = exchange(client, 'one', '0');
  await until(() => attempts > 0);
  await world.clock.advance(30_000);
  world.agents.connect = connect;
  await world.clock.advance(1_000);
  assert.equal(await waiting, { data: 'echo one', error: '' });

  cut();
  const failing = exchange(client, 'two', '1');
  await until(() => attempts > 0);
  await world.clock.advance(outageMsMax + 1_000);
  assert.ok((await failing).error);
  client.end();
});

test('an invalid port number is reported on the error stream', async ({ world }) => {
  const client = await direct(world);
  const { error } = await exchange(client, 'x', '0', '70000');
  assert.is(error, 'error forwarding port 70000 to pod web, uid u1: "70000" is not a valid port');
  client.end();
});

test('a server that resets its connection ends only this one: kubectl gives up all when it hears of an error', async ({
  world,
}) => {
  world.onSession = ({ socket }) => {
    const server = withExplicitEof(socket);
    server.on('error', () => {});
    server.write('half', () => server.destroy(new ConnectionResetError()));
  };
  const client = await direct(world);
  const error = await client.open({ streamtype: 'error', port: '80', requestid: '0' });
  const data = await client.open({ streamtype: 'data', port: '80', requestid: '0' });
  await client.until(() => client.stream(data).reset && client.stream(error).fin);
  assert.equal([client.text(data), client.stream(data).fin, client.text(error)], ['half', false, '']);
  client.end();
});

test('what a client sends after the pod has ended still arrives, and then its end', async ({ world }) => {
  const late = new Promise<string>((resolve) => {
    world.onSession = async ({ socket }) => {
      const server = withExplicitEof(socket);
      server.end('bye');
      let text = '';
      for await (const chunk of server) text += chunk;
      resolve(text);
    };
  });
  const client = await direct(world);
  const error = await client.open({ streamtype: 'error', port: '80', requestid: '0' });
  const data = await client.open({ streamtype: 'data', port: '80', requestid: '0' });
  await client.until(() => client.stream(data).fin && client.stream(error).fin);
  client.send(data, 'the rest', true);
  assert.is(await late, 'the rest');
  client.end();
});

test('a client disconnect closes its connections to the agent', async ({ world }) => {
  const opened = new Promise<AgentSession>((resolve) => {
    world.onSession = resolve;
  });
  const client = await direct(world);
  await client.open({ streamtype: 'error', port: '80', requestid: '0' });
  await client.open({ streamtype: 'data', port: '80', requestid: '0' });
  const session = await opened;
  session.socket.resume();
  client.destroy();
  await session.closed;
});

test('SPDY inside a WebSocket', async ({ world }) => {
  echo(world, []);
  const client = await tunnel(world);
  assert.equal(await exchange(client, 'one', '0'), { data: 'echo one', error: '' });
  client.end();
});

test('plain WebSocket channels, two for each port', async ({ world }) => {
  echo(world, []);
  const socket = new WebSocket(`ws://${world.url}/portforward?ports=80,8080`, ['v4.channel.k8s.io']);
  const messages: number[][] = [];
  socket.on('message', (data) => messages.push([...(data as Buffer)]));
  const closed = once(socket, 'close');
  await once(socket, 'open');
  socket.send(Buffer.from([0, ...Buffer.from('a')]));
  socket.send(Buffer.from([2, ...Buffer.from('b')]));
  await closed;
  const on = (channel: number) => messages.filter(([first]) => first === channel).map(([, ...rest]) => rest);
  assert.equal(on(0), [[80, 0], [...Buffer.from('echo a')]]);
  assert.equal(on(1), [[80, 0]]);
  assert.equal(on(2), [[0x90, 0x1f], [...Buffer.from('echo b')]]);
});

test('the connection is not closed before a client that pauses has all the port sent', async ({ world }) => {
  const piece = Buffer.alloc(16_000, 'x');
  const pieces = 7;
  world.onSession = async ({ socket }) => {
    const server = withExplicitEof(socket).on('error', () => {});
    for (let sent = 0; sent < pieces; sent++) {
      server.write(piece);
      await settle();
    }
    server.end();
  };
  const { socket, accepted } = unbufferedWebSocket('v4.channel.k8s.io');
  const [connection] = await Promise.all([accepted, once(socket, 'open')]);
  socket.pause();
  let bytes = 0;
  socket.on('message', (data) => {
    const [channel, ...rest] = data as Buffer;
    if (channel === 0) bytes += rest.length;
  });
  const closed = once(socket, 'close');
  const { agents, clock, stop } = world;
  const served = serveWebSocketPorts(connection, [80], {
    pod,
    userName: 'ann',
    agents,
    clock,
    logger: silentLogger,
    signal: stop.signal,
    base64: false,
  });
  for (let turns = 0; turns < 20; turns++) await settle();
  socket.resume();
  await Promise.all([served, closed]);
  assert.is(bytes, 2 + pieces * piece.length);
});

test.run();
