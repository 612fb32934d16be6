/** The callers of the outgoing client, behind a proxy on loopback that reaches only allowed.test. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { type AddressInfo, connect, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { inspect } from 'node:util';
import * as assert from 'uvu/assert';
import { Upstreams } from '../../../../src/api/upstream/upstream.ts';
import { openRegistryTunnel } from '../../../../src/cli/full-restore/registry-tunnel.ts';
import { Git } from '../../../../src/cluster/gitops/linux/git.ts';
import { bypassProxy, serviceDomains } from '../../../../src/lib/http/bypass.ts';
import { OutgoingClient, outgoingAgent, outgoingTunnel } from '../../../../src/lib/http/client.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { suite } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';

const test = suite('outgoing HTTP');
const stop = new AbortController();
const { signal } = stop;
const requested: string[] = [];
const proxy = http.createServer();
let secure: https.Server;
let ca: string;
let environment: NodeJS.ProcessEnv;

const portOf = (server: Server) => (server.address() as AddressInfo).port;

test.before(async () => {
  const authority = await testCa();
  ca = authority.ca;
  secure = https.createServer(await authority.issue('CN=a', ['allowed.test']), (_, response) => response.end('welcome'));
  proxy.on('request', ({ url = '' }, response) => {
    requested.push(new URL(url).origin);
    response.writeHead(403).end();
  });
  proxy.on('connect', ({ url = '', headers }, socket) => {
    requested.push(url);
    // Clients reset their connections.
    socket.on('error', () => undefined);
    const isAllowed = url === 'allowed.test:443' && headers['proxy-authorization'] === `Basic ${btoa('ann:hunter2#')}`;
    if (!isAllowed) return void socket.end('HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n');

    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(portOf(secure), '127.0.0.1'), socket, () => socket.destroy());
  });
  for (const server of [proxy, secure]) await once(server.listen(0, '127.0.0.1'), 'listening');

  const url = `ann:hunter2%23@127.0.0.1:${portOf(proxy)}`;
  environment = process.env;
  process.env = { ...environment, HTTP_PROXY: url, HTTPS_PROXY: url, NO_PROXY: '192.0.2.0/24' };
});

test.after(() => {
  process.env = environment;
  stop.abort();
  for (const server of [proxy, secure]) server.close().closeAllConnections();
});

async function byAgent(url: URL, options: https.AgentOptions = { ca }): Promise<string> {
  const request = (url.protocol === 'https:' ? https : http).get(url, { agent: outgoingAgent(url, options) });
  const [response] = await once(request, 'response');
  return text(response);
}

async function byApi(url: URL): Promise<string> {
  const agents = { connect: () => Promise.reject(new Error('no agents here')) };
  const upstreams = new Upstreams({ agents, clock: systemClock, closing: signal });
  const destination = () => ({ type: 'address' as const, host: url.hostname, port: 443, url });
  const server = { key: url.host, destination, tls: { serverName: url.hostname, ca } };
  return String((await upstreams.request(server, { method: 'GET', path: '/', headers: {}, bytesMax: 100, signal })).body);
}

async function byGit(url: URL): Promise<unknown> {
  const directory = mkdtempSync(join(tmpdir(), 'kontiki-git-'));
  return new Git(directory, {}).run(['ls-remote', url.href], signal).finally(() => rmSync(directory, { recursive: true }));
}

const byClient = async (url: URL) => text((await new OutgoingClient({ tls: { ca } }).send(url, { signal })).message);

test("a tunnel carries TLS, and the server's certificate is checked", async () => {
  const url = new URL('https://allowed.test');
  assert.equal([await byAgent(url), await byApi(url), await byClient(url)], ['welcome', 'welcome', 'welcome']);
  assert.is(await byAgent(url, {}).catch(({ code }) => code), 'UNABLE_TO_VERIFY_LEAF_SIGNATURE');
});

test('every caller asks the proxy, and no error shows its password', async () => {
  for (const send of [byAgent, byApi, byClient, byGit]) {
    requested.length = 0;
    const error = await send(new URL('https://refused.test')).catch((cause: unknown) => cause);
    assert.instance(error, Error);
    assert.equal(requested, ['refused.test:443'], send.name);
    assert.not.match(inspect(error, { depth: 9 }), 'hunter2');
  }
});

test('plain HTTP is forwarded without a tunnel', async () => {
  requested.length = 0;
  await Promise.allSettled([byAgent, byClient, byGit].map((send) => send(new URL('http://plain.test'))));
  assert.equal(requested, Array(3).fill('http://plain.test'));
});

test("CIDRs in NO_PROXY and the cluster's Services get no tunnel", () => {
  bypassProxy([...serviceDomains, '10.43.0.0/16']);
  for (const host of ['192.0.2.7:9000', '10.43.0.9', 'hook.default.svc']) {
    const url = new URL(`https://${host}`);
    assert.is(outgoingTunnel(url, signal), undefined, host);
  }
});

test("a proxy's Unix socket replaces the variables, and tunnels plain HTTP too", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kontiki-tunnel-'));
  const socketPath = join(directory, 'tunnel.sock');
  const local = http.createServer().on('connect', ({ url = '' }, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket.once('data', () => socket.end(`HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n${url}`));
  });
  await once(local.listen(socketPath), 'listening');

  const { message } = await new OutgoingClient({ proxy: socketPath }).send(new URL('http://plain.test:5000'), { signal });
  assert.is(await text(message), 'plain.test:5000');
  local.close();
  rmSync(directory, { recursive: true });
});

test("a rehearsal's pulls use the proxy, but never reach the original cluster", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kontiki-tunnel-'));
  const socketPath = join(directory, 'tunnel.sock');
  using _tunnel = await openRegistryTunnel(socketPath, ['198.51.100.2']);
  requested.length = 0;

  for (const path of ['198.51.100.1:443', '198.51.100.2:443']) {
    const [, socket] = await once(http.request({ socketPath, method: 'CONNECT', path }).end(), 'connect');
    socket.destroy();
  }
  rmSync(directory, { recursive: true });
  assert.equal(requested, ['198.51.100.1:443']);
});

test.run();
