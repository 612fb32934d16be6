/** Connections to a name with several addresses, all on loopback. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import http from 'node:http';
import { type AddressInfo, BlockList, connect, createServer, type LookupFunction, type Socket } from 'node:net';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { outgoingAgent } from '../../../../src/lib/http/client.ts';
import { connectTcp } from '../../../../src/lib/net/connect-tcp.ts';
import { test } from '../../../support/uvu.ts';

const { signal } = new AbortController();
const host = 'several.localhost';

function resolvesTo(...addresses: string[]): LookupFunction {
  return (_host, _options, done) =>
    done(
      null,
      addresses.map((address) => ({ address, family: 4 })),
    );
}

/** A server on 127.0.0.1 whose queue is full, so that the kernel drops connection attempts until `release`. */
async function slowServer() {
  const program = `
    const server = http.createServer((_, response) => response.end()).listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
      fs.writeSync(1, String(server.address().port));
      fs.readSync(0, Buffer.alloc(1));
    });`;
  const child = spawn(process.execPath, ['-e', program], { stdio: ['pipe', 'pipe', 'inherit'] });
  const port = Number(await once(child.stdout, 'data'));
  const queued: Socket[] = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
  await Promise.all(queued.map((socket) => once(socket, 'connect')));

  return {
    port,
    release: () => void child.stdin.end(),
    [Symbol.dispose]() {
      for (const socket of queued) socket.destroy();
      child.kill();
    },
  };
}

test('a slow attempt stays open while the next address fails', async () => {
  using server = await slowServer();
  const url = new URL(`http://${host}:${server.port}`);
  const request = http.get(url, { agent: outgoingAgent(url, { lookup: resolvesTo('127.0.0.1', '127.0.0.2') }) });
  // The line's delay: longer than the 500 ms after which Node.js gives up.
  setTimeout(server.release, 700);

  const [response] = await once(request, 'response');
  assert.is(response.resume().statusCode, 200);
});

test('a silent address does not hold up the next one, and a signal ends the wait', async () => {
  using silent = await slowServer();
  const { port } = silent;
  await using next = createServer();
  await once(next.listen(port, '127.0.0.2'), 'listening');

  const socket = await connectTcp({ host, port, lookup: resolvesTo('127.0.0.1', '127.0.0.2') }, signal);
  assert.is(socket.remoteAddress, '127.0.0.2');
  socket.destroy();
  const error = await connectTcp({ host: '127.0.0.1', port }, AbortSignal.timeout(1)).catch((cause) => cause);
  assert.is(error.name, 'TimeoutError');
});

test('the block list applies to each resolved address', async () => {
  await using server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const blockList = new BlockList();
  blockList.addAddress('127.0.0.1');

  const failure = (...addresses: string[]) =>
    connectTcp({ host, port, blockList, lookup: resolvesTo(...addresses) }, signal).catch(errorCode);
  assert.equal([await failure('127.0.0.1'), await failure('127.0.0.2', '127.0.0.1')], ['ERR_IP_BLOCKED', 'ECONNREFUSED']);
});

test.run();
