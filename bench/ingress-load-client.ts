/**
 * Sends requests through an Ingress over HTTP/1.1, HTTP/2, WebSocket and new TLS connections until standard input closes. Then
 * prints the response counts by kind, and the failures with their times. Arguments: the node's address, a CA file.
 */
import { readFileSync } from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';

export interface LoadReport {
  counts: Record<string, number>;
  /** Wall times in milliseconds. */
  failures: { what: string; begunMs: number; endedMs: number }[];
  /** The number of distinct certificates seen. */
  certificates: number;
}

const [address = '', caFile = ''] = process.argv.slice(2);
const host = 'load.test';
const body = 'x'.repeat(20_000);
const good = /^(HTTP\/1\.1 (GET|POST) 200|HTTP\/2 200|TLS 200|WebSocket (101|words))$/;
const report: LoadReport = { counts: {}, failures: [], certificates: 0 };
const shown = new Set<string>();
let stopped = false;
let posts = 0;

function count(what: string, begunMs = Date.now()): void {
  report.counts[what] = (report.counts[what] ?? 0) + 1;
  if (!good.test(what)) report.failures.push({ what, begunMs, endedMs: Date.now() });
}

const agent = new http.Agent({ keepAlive: true });

function send(method: 'GET' | 'POST'): Promise<void> {
  const begunMs = Date.now();
  const more = method === 'POST' ? { 'x-name': `post-${posts++}`, 'content-length': body.length } : {};
  return new Promise((resolve) => {
    const done = (what: unknown) => resolve(count(`HTTP/1.1 ${method} ${what}`, begunMs));
    const request = http.request({ host: address, method, agent, headers: { host, ...more } }, async (response) => {
      try {
        for await (const _ of response);
        done(response.statusCode);
      } catch (error) {
        done((error as NodeJS.ErrnoException).code);
      }
    });
    request.on('error', (error: NodeJS.ErrnoException) => done(error.code)).end(method === 'POST' ? body : undefined);
  });
}

/** Makes a full handshake each time, and trusts only the CA. */
function requestSecurely(): Promise<void> {
  const begunMs = Date.now();
  return new Promise((resolve) => {
    const done = (what: unknown) => resolve(count(`TLS ${what}`, begunMs));
    const options = { host: address, agent: false, headers: { host }, servername: host, ca: readFileSync(caFile) };
    const request = https.get(options, async (response) => {
      shown.add((response.socket as import('node:tls').TLSSocket).getPeerCertificate().serialNumber);
      for await (const _ of response);
      done(response.statusCode);
    });
    request.on('error', (error: NodeJS.ErrnoException) => done(error.code));
  });
}

/** Servers close a session gracefully on reload: its requests complete, and later ones need a new session. */
let session: http2.ClientHttp2Session | undefined;
function requestByHttp2(): Promise<void> {
  const begunMs = Date.now();
  if (!session || session.closed || session.destroyed) {
    session = http2.connect(`http://${address}`);
    session.on('error', (error: NodeJS.ErrnoException) => count(`HTTP/2 session ${error.code}`));
  }
  const stream = session.request({ ':path': '/', ':authority': host });
  return new Promise((resolve) => {
    let status: unknown;
    let isCounted = false;
    const done = (what: unknown) => {
      if (!isCounted) resolve(count(`HTTP/2 ${what}`, begunMs));
      isCounted = true;
    };
    stream.on('response', (headers) => {
      status = headers[':status'];
    });
    stream.on('error', (error: NodeJS.ErrnoException) => done(error.code));
    stream.on('close', () => done(status)).resume();
  });
}

const hello = `GET / HTTP/1.1\r\nHost: ${host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a2V5IG9mIDE2IGJ5dGVzLg==\r\n\r\n`;
const silenceMsMax = 10_000;

/** Sends a message every 50 ms. The connection ends with its pod, and the next must be established at once. */
function talk(): Promise<void> {
  const begunMs = Date.now();
  return new Promise((resolve) => {
    const socket = net.connect(80, address);
    let timer: NodeJS.Timeout | undefined;
    socket
      .on('error', () => undefined)
      .on('close', () => {
        clearInterval(timer);
        if (!timer) count('WebSocket refused', begunMs);
        resolve();
      });
    // A client of a dead node receives nothing more, and retries.
    socket.setTimeout(silenceMsMax, () => socket.destroy());
    socket.write(hello);
    socket.on('data', (data) => {
      if (timer) return count('WebSocket words');
      const response = String(data).slice(9, 12);
      timer = setInterval(() => (stopped ? socket.destroy() : socket.write('word')), 50);
      if (response === '101') return count('WebSocket 101');
      count(`WebSocket ${response}`, begunMs);
      socket.destroy();
    });
  });
}

/** Without a pause the clients would saturate the CPUs that they share with the nodes. */
const pauseMs = 10;

async function forever(step: () => Promise<void>): Promise<void> {
  for (; !stopped; await wait(pauseMs)) await step();
}

process.stdin.on('end', () => (stopped = true)).resume();
const gets = [1, 2, 3].map(() => forever(() => send('GET')));
await Promise.all([
  ...gets,
  ...[() => send('POST'), requestByHttp2, requestByHttp2, talk, talk].map(forever),
  forever(() => requestSecurely().then(() => wait(50))),
]);
report.certificates = shown.size;
console.log(JSON.stringify(report));
process.exit();
