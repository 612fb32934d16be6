/** The local cluster's load balancer as a process, in front of fake peers. */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import { endApiBalancer, updateKubeconfigPort } from '../../../src/local-cluster/balancer.ts';
import type { LabState } from '../../../src/local-cluster/state/state.ts';
import { test } from '../../support/uvu.ts';

const program = fileURLToPath(new URL('../../../src/host/linux/perl/balancer.pl', import.meta.url));
const dir = mkdtempSync(join(tmpdir(), 'balancer-'));
const closing: (() => void)[] = [];
let count = 0;

test.after(() => {
  for (const close of closing) close();
  rmSync(dir, { recursive: true });
});

type Serve = (socket: Socket) => void;
const portOf = (server: Server) => (server.address() as AddressInfo).port;

function listening(target: [string] | [number, string], onConnection?: Serve): Promise<Server> {
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.add(socket.on('error', () => {}));
    onConnection?.(socket);
  });
  closing.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return new Promise((resolve) => server.listen(...(target as [number, string]), () => resolve(server)));
}

/** `readiness`: the peer's reply to a readiness probe; undefined for no reply. */
async function peer(readiness: string | undefined, serve: Serve) {
  const socket = join(dir, `${++count}.sock`);
  await listening(
    [socket],
    (requester) => readiness && requester.once('data', () => requester.end(`HTTP/1.1 ${readiness}\r\n\r\nok`)),
  );
  const api = await listening([0, '127.0.0.1'], serve);
  return ['127.0.0.1', String(portOf(api)), socket];
}

/** Returns the ports: the first for all peers, then one for each. */
async function balance(...peers: string[][]) {
  const servers = await Promise.all([undefined, ...peers].map(() => listening([0, '127.0.0.1'])));
  const child = spawn('perl', [program, String(servers.length), ...peers.flat()], {
    stdio: [
      'ignore',
      'inherit',
      'inherit',
      ...servers.map((server) => (server as unknown as { _handle: { fd: number } })._handle.fd),
    ],
  });
  closing.push(() => child.kill());
  const ports = servers.map(portOf);
  for (const server of servers) server.close();
  return ports;
}

/** Everything up to EOF. The socket stays writable. */
function received(socket: Socket): Promise<Buffer> {
  const pieces: Buffer[] = [];
  return new Promise((resolve, reject) => {
    socket.on('data', (piece: Buffer) => pieces.push(piece)).on('error', reject);
    socket.on('end', () => resolve(Buffer.concat(pieces)));
  });
}

const exchange = (port: number | undefined, data: string | Buffer = '') =>
  received(connect({ port: port ?? 0, host: '127.0.0.1', allowHalfOpen: true }).end(data));

const named = (name: string) => (socket: Socket) => socket.resume().end(name);

test('connections spread over the ready peers, skipping dead, partitioned and paused ones', async () => {
  const dead = ['127.0.0.1', '1', join(dir, 'none.sock')];
  const cutOff = await peer('500 Internal Server Error', named('cut off'));
  const paused = await peer(undefined, named('paused'));
  const [port, ...own] = await balance(dead, cutOff, await peer('200 OK', named('a')), paused, await peer('200 OK', named('b')));
  const responses = new Set<string>();
  // A peer that reports ready slightly after the other is skipped for a while.
  for (let count = 0; count < 6 || responses.size < 2; count++) responses.add(String(await exchange(port)));
  assert.equal([...responses].sort(), ['a', 'b']);
  assert.is(String(await exchange(own[3])), 'paused', 'each peer has a port of its own');
});

test('a peer that refuses although it seemed ready is passed over, and nothing that was sent is lost', async () => {
  const [, , ready] = await peer('200 OK', named('gone'));
  const echo = async (socket: Socket) => socket.end(await received(socket));
  // Also for a peer that reports ready too late, or never.
  for (const readiness of ['200 OK', undefined]) {
    const [port] = await balance(['127.0.0.1', '1', ready as string], await peer(readiness, echo));
    for (const sent of ['once', 'twice', '', 'again']) assert.is(String(await exchange(port, sent)), sent);
  }
});

test('a peer that drops connections is passed over, and what the client has sent meanwhile arrives', async () => {
  // Once the backlog is full, the kernel drops connections to a process that accepts none.
  const listen =
    'socket(S, 2, 1, 0); bind(S, pack("Sna4x8", 2, 0, "\\x7f\\0\\0\\1")); listen(S, 0); $| = 1; print((unpack "Sn", getsockname S)[1], "\\n"); sleep';
  const deaf = spawn('perl', ['-e', listen], { stdio: ['ignore', 'pipe', 'inherit'] });
  closing.push(() => deaf.kill());
  const [port] = (await once(deaf.stdout, 'data')).map(Number);
  const queued = [1, 2, 3].map(() => connect(port as number, '127.0.0.1').on('error', () => {}));
  closing.push(() => queued.forEach((socket) => void socket.destroy()));
  await once(queued[0] as Socket, 'connect');
  const [, , ready] = await peer('200 OK', named('unused'));
  const echo = async (socket: Socket) => socket.end(await received(socket));
  const [all] = await balance(['127.0.0.1', String(port), ready as string], await peer('200 OK', echo));
  assert.equal((await Promise.all(['a', 'b', 'c', 'd'].map((sent) => exchange(all, sent)))).map(String), ['a', 'b', 'c', 'd']);
});

test('bytes pass whole in both directions, also when one side has ended or is slow', async () => {
  const data = randomBytes(5_000_000);
  const echo = async (socket: Socket) => socket.end(await received(socket));
  const [port] = await balance(await peer('200 OK', echo));
  const responses = await Promise.all([exchange(port, data), exchange(port, 'x')]);
  assert.ok(data.equals(responses[0]));
  assert.is(String(responses[1]), 'x');
});

test('the end of a cluster ends its balancer, also one of the first release, and no other program that has got its process id', async () => {
  // Arguments after the script of `sh -c` appear in its command line.
  const started = (...words: string[]) => spawn('sh', ['-c', 'echo; read end', ...words], { stdio: ['pipe', 'pipe', 'ignore'] });
  const [present, first, other] = [started('/any/balancer.pl'), started('main.js', 'dev', 'balancer'), started('a-rebalancer')];
  closing.push(() => other.kill());
  // A command line is empty until exec has finished.
  await Promise.all([present, first, other].map(({ stdout }) => once(stdout, 'data')));

  const ended = Promise.all([once(present, 'exit'), once(first, 'exit')]);
  for (const { pid } of [present, first, other]) endApiBalancer({ balancerPid: pid } as LabState);
  for (const [code, signal] of await ended) assert.equal([code, signal], [null, 'SIGTERM']);
  const otherEnded = once(other, 'exit');
  other.stdin?.end('\n');
  assert.equal(await otherEnded, [0, null]);
});

test('the kubeconfig is updated when another process has taken the port shared by all peers', () => {
  const file = join(dir, 'kubeconfig');
  writeFileSync(file, 'server: https://127.0.0.1:4001\nuser: x\n');
  updateKubeconfigPort({ dir, port: 4002 }, 4001);
  assert.is(readFileSync(file, 'utf8'), 'server: https://127.0.0.1:4002\nuser: x\n');
});

test.run();
