import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { type Duplex, duplexPair } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { PodWorker } from '../../../../src/agent/pods/worker.ts';
import { servePortForward } from '../../../../src/agent/server/port-forward.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { withExplicitEof } from '../../../../src/protocols/streams/explicit-eof.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite<{ server: Server }>('connections to a port of a pod');
test.before.each((context) => {
  context.server = createServer({ allowHalfOpen: true });
});
test.after.each(({ server }) => void server.close());

const worker = { pod: () => ({ spec: { hostNetwork: true } }), paths: {} } as unknown as PodWorker;
const portOf = (server: Server) => (server.address() as AddressInfo).port;

/** The client's end of a forwarded connection. */
function forward(port: number): { client: Duplex; served: Promise<void> } {
  const [near, far] = duplexPair();
  const hosts = ['127.0.0.1', '::1'];
  return {
    client: withExplicitEof(near),
    served: servePortForward(worker, { port, hosts, socket: far, open: () => withExplicitEof(far) }),
  };
}

/** The text of one direction; the other stays open. */
async function textOf(from: Duplex): Promise<string> {
  let text = '';
  for await (const chunk of from.iterator({ destroyOnReturn: false })) text += chunk;
  return text;
}

async function connected(server: Server): Promise<{ client: Duplex; served: Promise<void>; peer: Socket }> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const accepted = once(server, 'connection');
  const forwarded = forward(portOf(server));
  const [peer] = (await accepted) as [Socket];
  return { ...forwarded, peer };
}

test('a server that listens only on ::1 is reached, and a refusal names the first address', async ({ server }) => {
  await once(server.listen(0, '::1'), 'listening');
  server.on('connection', (connection: Socket) => connection.end('hello'));
  const { client, served } = forward(portOf(server));
  client.end();
  assert.is(await textOf(client), 'hello');
  await served;
  const port = portOf(server);
  server.close();
  const refusal = await forward(port).served.catch((error) => error.message);
  assert.is(refusal, `dial tcp 127.0.0.1:${port}: connect: connection refused`);
});

test('either side may end first and read on', async ({ server }) => {
  const { client, peer, served } = await connected(server);
  client.end('a question');
  assert.is(await textOf(peer), 'a question');
  peer.end('an answer');
  assert.is(await textOf(client), 'an answer');
  await served;
  const accepted = once(server, 'connection');
  const second = forward(portOf(server));
  const [other] = (await accepted) as [Socket];
  other.end('a greeting');
  assert.is(await textOf(second.client), 'a greeting');
  second.client.end('a late question');
  assert.is(await textOf(other), 'a late question');
  await second.served;
});

test('a server sees a reset, and no end, when its client breaks off', async ({ server }) => {
  const { client, peer, served } = await connected(server);
  client.write('half a file');
  await once(peer, 'data');
  const broken = once(peer, 'error');
  client.destroy();
  const [error] = await broken;
  assert.is(errorCode(error), 'ECONNRESET');
  await served;
});

test('a client hears that the server has reset the connection, after all that came before', async ({ server }) => {
  const { client, peer } = await connected(server);
  peer.write('half a file');
  let got = '';
  client.on('data', (chunk) => {
    got += chunk;
    peer.resetAndDestroy();
  });
  const [error] = await once(client, 'error');
  assert.equal([got, errorCode(error)], ['half a file', 'ECONNRESET']);
});

test('many bytes pass both ways at once, each at its reader’s speed', async ({ server }) => {
  const { client, peer, served } = await connected(server);
  const piece = Buffer.from(Array.from({ length: 99_991 }, (_, at) => (at * 7) % 251));
  const count = 200;
  const send = async (to: Duplex) => {
    for (let sent = 0; sent < count; sent++) if (!to.write(piece)) await once(to, 'drain');
    to.end();
  };
  const hashOf = async (from: Duplex, pausing: boolean) => {
    const hash = createHash('sha1');
    for await (const chunk of from.iterator({ destroyOnReturn: false })) {
      hash.update(chunk);
      if (pausing) await turn();
    }
    return hash.digest('hex');
  };
  const wanted = createHash('sha1');
  for (let sent = 0; sent < count; sent++) wanted.update(piece);
  const [there, back] = await Promise.all([hashOf(peer, true), hashOf(client, false), send(client), send(peer)]);
  assert.equal([there, back], Array(2).fill(wanted.digest('hex')));
  await served;
});

test('the end of a connection is a reset if a container has failed, or was stopped with its pod', async ({ server }) => {
  await once(server.listen(0, '127.0.0.1'), 'listening');

  async function endAfter(code: number, terminating: boolean): Promise<unknown> {
    const current = { state: 'running' };
    const pod = { ...worker, terminating, record: { containers: { main: { current } } } } as unknown as PodWorker;
    const [near, far] = duplexPair();
    const open = () => withExplicitEof(far);
    void servePortForward(pod, { port: portOf(server), hosts: ['127.0.0.1'], socket: far, open, failsWithPod: true });

    const [peer] = (await once(server, 'connection')) as [Socket];
    Object.assign(current, { state: 'exited', exit: { code } });
    peer.on('error', () => {}).end('part');
    return textOf(withExplicitEof(near).end()).catch(errorCode);
  }
  assert.equal(
    [await endAfter(0, false), await endAfter(1, false), await endAfter(0, true)],
    ['part', 'ECONNRESET', 'ECONNRESET'],
  );
});

test.run();
