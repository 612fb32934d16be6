import { spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { readdirSync, readlinkSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { PodWorker } from '../../../../src/agent/pods/worker.ts';
import { servePortForward } from '../../../../src/agent/server/port-forward.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { withExplicitEof } from '../../../../src/protocols/streams/explicit-eof.ts';
import { until } from '../../../support/until.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite<{ server: Server }>('connections to a port of a pod');
test.before.each((context) => {
  context.server = createServer({ allowHalfOpen: true });
});
test.after.each(({ server }) => void server.close());

const worker = { pod: () => ({ spec: { hostNetwork: true } }), paths: {} } as unknown as PodWorker;
const portOf = (server: Server) => (server.address() as AddressInfo).port;

const podIn = (netns: string) => ({ pod: () => ({ spec: {} }), paths: { netns } }) as unknown as PodWorker;

/** The client's end of a forwarded connection, which passes a Unix socket as it does in the agent. */
function forward(port: number, pod = worker, failsWithPod = false): { client: Duplex; served: Promise<void> } {
  const path = `\0kontiki-forward-${randomUUID()}`;
  const agent = createServer({ allowHalfOpen: true }).listen(path);

  async function serve(): Promise<void> {
    const [socket] = (await once(agent, 'connection')) as [Socket];
    agent.close();
    try {
      await servePortForward(pod, {
        port,
        hosts: ['127.0.0.1', '::1'],
        socket,
        open: () => withExplicitEof(socket),
        failsWithPod,
      });
    } catch (error) {
      socket.destroy();
      throw error;
    }
  }
  return { served: serve(), client: withExplicitEof(connect({ path, allowHalfOpen: true })).on('error', () => {}) };
}

const refusalOf = (port: number, pod = worker) => forward(port, pod).served.catch((error) => error.message);

/** What arrives, and the code of the error that follows. */
async function untilBroken(client: Duplex): Promise<[string, string | undefined]> {
  let text = '';
  client.on('data', (chunk) => {
    text += chunk;
  });
  const code = await once(client, 'end').then(() => undefined, errorCode);
  return [text, code];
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
  assert.is(await refusalOf(port), `dial tcp 127.0.0.1:${port}: connect: connection refused`);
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

test('a reset that arrives together with the last data is no end', async ({ server }) => {
  const { client, peer } = await connected(server);
  client.write('a request');
  await once(peer, 'data');
  peer.write('half a file');
  peer.resetAndDestroy();
  assert.equal(await untilBroken(client), ['half a file', 'ECONNRESET']);
});

test('a server that rejects an upload and resets the connection is heard', async ({ server }) => {
  const { client, peer } = await connected(server);
  client.write('a large');
  await once(peer, 'data');
  // This write meets the reset before the response is read.
  client.write(' file');
  peer.write('too large');
  peer.resetAndDestroy();
  assert.equal(await untilBroken(client), ['too large', 'ECONNRESET']);
});

test('the end of an upload arrives though the server has ended first, and reads late', async ({ server }) => {
  const { client, peer, served } = await connected(server);
  peer.end();
  await textOf(client);
  client.end(Buffer.alloc(200_000));
  await served;
  assert.is((await textOf(peer)).length, 200_000);
});

test('a client that leaves after its half-close ends the connection, though the server is silent', async ({ server }) => {
  const { client, peer, served } = await connected(server);
  client.end(Buffer.alloc(200_000), () => client.destroy());
  await served;
  assert.is((await textOf(peer)).length, 200_000);
  peer.destroy();
});

test('a connection starts no process', async ({ server }) => {
  let started = 0;
  const count = () => started++;
  subscribe('child_process', count);
  const { client, peer, served } = await connected(server).finally(() => unsubscribe('child_process', count));
  client.end().resume();
  peer.end().resume();
  await served;
  assert.is(started, 0);
});

const asRoot = process.getuid?.() === 0 ? test : test.skip;

asRoot('a connection reaches the pod’s loopback, and not the host’s once the pod is gone', async ({ server }) => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  server.on('connection', (connection: Socket) => connection.end('the host'));
  const port = portOf(server);
  const program = `require('net').createServer((to) => to.end('the pod')).listen(${port}, '::1', console.log)`;
  const pod = spawn('unshare', ['--net', 'sh', '-ec', 'ip link set lo up; exec "$@"', 'sh', process.execPath, '-e', program]);
  const netns = `/proc/${pod.pid}/ns/net`;
  const state = () => ({ network: readlinkSync('/proc/self/ns/net'), descriptors: readdirSync('/proc/self/fd').length });

  async function response(from: PodWorker): Promise<string> {
    const { client, served } = forward(port, from);
    const [text] = await Promise.all([textOf(client.end()), served]);
    return text;
  }

  try {
    await once(pod.stdout, 'data');
    assert.is(await response(podIn(netns)), 'the pod');
    const before = state();
    for (let round = 0; round < 20; round++) {
      assert.equal([await response(podIn(netns)), await response(worker)], ['the pod', 'the host']);
      assert.is(await refusalOf(1, podIn(netns)), 'dial tcp 127.0.0.1:1: connect: connection refused');
    }
    assert.is(state().network, before.network);
    await until('all descriptors to be closed', () => state().descriptors <= before.descriptors);
  } finally {
    pod.kill('SIGKILL');
    await once(pod, 'close');
  }

  // A namespace's file is deleted, or only unmounted.
  for (const file of [netns, import.meta.filename]) {
    assert.is(await refusalOf(port, podIn(file)), `dial tcp 127.0.0.1:${port}: connect: the pod no longer exists`);
  }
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
    const { client } = forward(portOf(server), pod, true);

    const [peer] = (await once(server, 'connection')) as [Socket];
    Object.assign(current, { state: 'exited', exit: { code } });
    peer.on('error', () => {}).end('part');
    return textOf(client.end()).catch(errorCode);
  }
  assert.equal(
    [await endAfter(0, false), await endAfter(1, false), await endAfter(0, true)],
    ['part', 'ECONNRESET', 'ECONNRESET'],
  );
});

test.run();
