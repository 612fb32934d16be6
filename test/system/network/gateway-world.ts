/** Serves a view of Gateways with a real haproxy in its own network namespace. One process simulates all backends and clients. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { rootCertificates } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { haproxyState, mapText, wholeText } from '../../../src/network/ingress/haproxy-config.ts';
import { gatewayRouting } from '../../../src/routing/gateway/routing.ts';
import type { GatewayView } from '../../../src/routing/gateway/view.ts';
import { challengeRouting, wantedCertificates } from '../../../src/routing/ingress/acme.ts';
import { merged } from '../../../src/routing/merged.ts';
import type { Routing } from '../../../src/routing/model.ts';
import type { testCa } from '../../unit/api/certificates.ts';

type TestCa = Awaited<ReturnType<typeof testCa>>;

export interface Request {
  port?: number;
  host?: string;
  path?: string;
  method?: string;
  headers?: Record<string, string>;
  /** The SNI name; omitted for no TLS. */
  tls?: string;
  h2?: boolean;
  body?: string;
  chunked?: boolean;
  /** The client certificate. */
  identity?: { cert: string; key: string };
  /** Sends bytes instead of a request. */
  raw?: boolean;
}

export interface HttpResponse {
  status: number;
  headers: Record<string, string>;
  /** What the backend received, and whose certificate it was shown; omitted if no backend was contacted. */
  seen?: { service: string; path: string; method: string; headers: Record<string, string>; version: string; by?: string };
  /** haproxy's own response body. */
  text?: string;
  /** Whose certificate was shown. */
  by?: string;
}

/** The backends' loopback ports: HTTP/1.1, HTTP/2 without TLS, TLS. */
export const servicePorts = (name: string) =>
  20_000 + 10 * [...name].reduce((sum, one) => (sum * 31 + one.charCodeAt(0)) % 3_000, 7);

const program = `
const [directory] = process.argv.slice(1);
const { services, requests, pem } = JSON.parse(require('node:fs').readFileSync(directory + '/world.json'));
const http = require('node:http'), https = require('node:https'), http2 = require('node:http2'), tls = require('node:tls'), net = require('node:net');
const copies = {};
const answer = (service) => async (request, response) => {
  if (service === 'sign-in') return judge(request, response);
  if (service === 'pages') response.setHeader('x-page', 'yes');
  if (request.url.startsWith('/fail/')) response.statusCode = Number(request.url.slice(6, 9));
  if (request.url === '/huge') return response.end('x'.repeat(200_000));
  if (request.url.startsWith('/mirror') && !request.url.endsWith('?open')) {
    let size = 0;
    try {
      for await (const data of request) size += data.length;
    } catch {
      return; // haproxy has cut off a body that is too large
    }
    (copies[service] ??= []).push(request.method + ' ' + request.url + ' ' + size);
  }
  const wanted = Number(/^\\/copies\\/(\\d+)$/.exec(request.url)?.[1] ?? 0);
  while ((copies[service]?.length ?? 0) < wanted) await new Promise((done) => setTimeout(done, 10));
  if (wanted) return response.end(JSON.stringify({ service, path: copies[service].sort().join(', ') }));
  const delayMs = Number(new URL(request.url, 'http://x').searchParams.get('delay') ?? 0);
  setTimeout(() => response.end(JSON.stringify({ service, path: request.url, method: request.method, headers: request.headers, version: request.httpVersion, by: request.socket.getPeerCertificate?.().subject?.CN })), delayMs);
};
// Lets in who has the cookie user, and tells the pod what it was asked.
const judge = async (request, response) => {
  const { pathname } = new URL(request.url, 'http://x');
  const user = /user=(\\w+)/.exec(request.headers.cookie ?? '')?.[1];
  let size = 0;
  for await (const data of request) size += data.length;
  if (pathname === '/silent') return;
  if (pathname === '/ended') return request.socket.destroy();
  if (pathname === '/endless') return setInterval(() => response.write('x'.repeat(10_000)), 1);
  // Neither has a length: the end of the connection ends the body.
  const head = 'HTTP/1.1 ' + (user ? '200 OK' : '401 Unauthorized') + '\\r\\nconnection: close\\r\\n\\r\\n';
  if (pathname === '/closes') return request.socket.write(head, () => setTimeout(() => request.socket.end('closed'), 20));
  if (pathname === '/closes-never') return request.socket.write(head + 'x'.repeat(200_000));
  if (pathname === '/cut') return request.socket.end('HTTP/1.1 200 OK\\r\\ncontent-length: 100\\r\\n\\r\\nshort');
  const asked = JSON.stringify({ method: request.method, path: request.url, size, headers: request.headers });
  response.setHeader('set-cookie', ['fresh=1; Path=/', 'more=2']);
  if (pathname.startsWith('/status/')) response.statusCode = Number(pathname.slice(8));
  else if (user) for (const [name, value] of [['x-user', user], ['x-asked', asked], ['content-type', 'text/odd']]) response.setHeader(name, value);
  else if (pathname === '/moves') response.writeHead(302, { location: '/login' });
  else response.writeHead(401, { 'www-authenticate': 'Bearer' });
  response.end(user ? 'welcome' : 'Who are you?');
};
// Whatever is asked for by name has the address beside loopback, but for one name.
const names = require('node:dgram').createSocket('udp4').on('message', (query, { address, port }) => {
  const end = query.indexOf(0, 12) + 5;
  const isWanted = query.readUInt16BE(end - 4) === 1;
  const head = Buffer.from([query[0], query[1], 0x81, 0x80, 0, 1, 0, isWanted ? 1 : 0, 0, 0, 0, 0]);
  const found = query.includes('loopback') ? [127, 0, 0, 1] : [10, 99, 0, 1];
  const record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, ...found];
  names.send(Buffer.concat([head, query.subarray(12, end), Buffer.from(isWanted ? record : [])]), port, address);
});
names.bind(53, '127.0.0.1');
const listen = (server, port) => new Promise((done) => server.listen(port, done));
const read = async (response, status, headers, by) => {
  let text = '';
  for await (const data of response) text += data;
  return { status, headers, ...(text.startsWith('{') ? { seen: JSON.parse(text) } : { text }), ...(by ? { by } : {}) };
};
const ask = ({ port = 80, host = 'example.com', path = '/', method = 'GET', headers = {}, tls: servername, h2, raw, identity, body, chunked }) => new Promise((resolve) => {
  const failed = (error) => resolve({ status: 0, headers: {}, error: error.code });
  if (raw) {
    const socket = servername ? tls.connect({ host: '127.0.0.1', port, servername, rejectUnauthorized: false }) : net.connect(port, '127.0.0.1');
    socket.on('error', failed).on('close', () => resolve({ status: 0, headers: {} }));
    socket.write('GET /raw HTTP/1.0\\r\\n\\r\\n');
    let text = '';
    socket.on('data', (data) => (text += data)).on('end', () => resolve({ status: 200, headers: {}, seen: JSON.parse(text.slice(text.indexOf('{'))) }));
    return;
  }
  if (h2) {
    const session = http2.connect((servername ? 'https' : 'http') + '://127.0.0.1:' + port, { servername, rejectUnauthorized: false }).on('error', failed);
    const stream = session.request({ ':path': path, ':method': method, ':authority': host, ...headers }).on('error', failed);
    if (body) stream.end(body);
    stream.on('response', async (found) => { resolve(await read(stream, found[':status'], found)); session.close(); });
    return;
  }
  const options = { ...identity, host: '127.0.0.1', port, path, method, headers: { host, ...headers, ...(chunked ? { 'transfer-encoding': 'chunked' } : {}) }, servername, rejectUnauthorized: false, agent: false };
  (servername ? https : http).request(options, async (response) => {
    const by = servername && response.socket.getPeerCertificate().subject.CN;
    resolve(await read(response, response.statusCode, response.headers, by));
  }).on('error', failed).end(body);
});
(async () => {
  for (const [name, port] of services) {
    await listen(http.createServer({ maxHeaderSize: 2 ** 20 }, answer(name)), port);
    await listen(http2.createServer(answer(name)), port + 1);
    const options = { ...pem, allowHTTP1: true, requestCert: true, rejectUnauthorized: false };
    await listen(http2.createSecureServer(options, answer(name)), port + 2);
  }
  // With -dW, a warning about the configuration is an error.
  const haproxy = require('node:child_process').spawn('haproxy', ['-dW', '-f', directory + '/haproxy.cfg'], { stdio: ['ignore', 'ignore', 'inherit'] });
  haproxy.on('exit', (code) => { if (code) process.exit(code); });
  while (!require('node:fs').existsSync(directory + '/s.sock')) await new Promise((done) => setTimeout(done, 20));
  const found = [];
  for (const request of requests) found.push(await ask(request));
  console.log(JSON.stringify(found));
  haproxy.kill('SIGKILL');
  haproxy.on('exit', () => process.exit());
})();`;

export const requestAll = (view: GatewayView, ...more: Parameters<typeof requestVia> extends [unknown, ...infer M] ? M : never) =>
  requestVia(
    merged(challengeRouting(wantedCertificates([], [], view.gateways, view.classes)), gatewayRouting(view).routing),
    ...more,
  );

/** The CA signs the backends' certificate. */
export async function requestVia(
  routing: Routing,
  requests: readonly Request[],
  serviceNames: readonly string[],
  issuer: TestCa,
  systemAuthorities = rootCertificates[0]!,
): Promise<HttpResponse[]> {
  const dir = mkdtempSync('/tmp/kontiki-gateway-');
  const scripts = fileURLToPath(new URL('../../../src/network/ingress/', import.meta.url));
  const settings = {
    dir,
    socket: `${dir}/s.sock`,
    metricsSocket: `${dir}/m.sock`,
    inner: `/kontiki-test-${process.pid}`,
    scripts,
    // Requests go to the first.
    addresses: [
      { scope: 'asked', listenIp: '127.0.0.1' },
      { scope: 'other', listenIp: 'fd43::1' },
    ],
    nameservers: ['127.0.0.1'],
    systemCaFile: () => systemAuthorities,
  };
  const state = haproxyState(
    routing,
    ({ service, backendOptions: { protocol, trust } }) => {
      const port = servicePorts(service) + (protocol === 'h2c' ? 1 : trust || service === 'tls' ? 2 : 0);
      return service && service !== 'down' ? [{ ip: '127.0.0.1', port }] : [];
    },
    { ...settings, balancers: [], accessLog: false },
  );
  const { cert, key } = await issuer.issue('CN=pods.test');
  const files = [
    ...state.files,
    ...state.certificates,
    ['default.pem', key + cert],
    ['haproxy.cfg', wholeText(state, 'test')],
  ] as const;
  for (const [file, content] of files) writeFileSync(join(dir, file), content);
  for (const [file, map] of state.maps) writeFileSync(join(dir, file), mapText(map));
  const services = serviceNames.map((name) => [name, servicePorts(name)]);
  writeFileSync(join(dir, 'world.json'), JSON.stringify({ services, requests, pem: { cert, key } }));
  const command = `ip link set lo up && ip address add 10.99.0.1/32 dev lo && exec "$0" -e "$1" "$2"`;
  const args = ['--net', 'timeout', '600', 'sh', '-c', command, process.execPath, program, dir];
  const client = spawn('unshare', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const output = await readAll(client.stdout);
  rmSync(dir, { recursive: true });
  return JSON.parse(output) as HttpResponse[];
}
