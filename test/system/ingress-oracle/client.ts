/** Sends one request to one proxy, on a new connection. */
import http from 'node:http';
import http2 from 'node:http2';
import net from 'node:net';
import type { Readable } from 'node:stream';
import tls from 'node:tls';
import { type ProxyName, ports, proxyIp } from './layout.ts';
import { webSocketKey } from './pods.ts';
import { asksBeforeBody, type Probe } from './site.ts';

export interface Reply {
  /** Undefined if the connection or the stream ended without a response. */
  status?: number;
  headers: http.IncomingHttpHeaders;
  body: Buffer;
  /** For a WebSocket: whether it still echoed after its quiet time. */
  isComplete: boolean;
  /** The common name of the server's certificate. */
  certificate?: string;
  /** HTTP/2's REFUSED_STREAM, which tells clients that they can send the request again. */
  isRefused?: boolean;
}

export interface ClientOptions {
  secureContext: tls.SecureContext;
  onFirstBytes?: () => void;
}

/** Ends a request that a proxy leaves open. It is beyond all timeouts that the sites use. */
const timeoutMs = 150_000;

export async function send(proxy: ProxyName, probe: Probe, { secureContext, onFirstBytes }: ClientOptions): Promise<Reply> {
  const reply: Reply = { headers: {}, body: Buffer.alloc(0), isComplete: false };
  const { promise: ended, resolve: end } = Promise.withResolvers<unknown>();
  const socket = connect(proxy, probe, secureContext).on('error', end);
  socket.on('secureConnect', () => {
    reply.certificate = String((socket as tls.TLSSocket).getPeerCertificate().subject?.CN);
  });

  const read = (body: Readable) =>
    body.on('data', (data: Buffer) => {
      reply.body = Buffer.concat([reply.body, data]);
      onFirstBytes?.();
    });
  const timer = setTimeout(end, timeoutMs);
  (probe.protocol === 'h2' ? sendHttp2 : sendHttp1)({ probe, socket, reply, read, end });

  await ended;
  clearTimeout(timer);
  socket.destroy();
  return { ...reply };
}

function connect(proxy: ProxyName, { protocol, host, source }: Probe, secureContext: tls.SecureContext): net.Socket {
  const to = { host: proxyIp, localAddress: source, noDelay: true };
  if (protocol === 'http') return net.connect({ ...to, port: ports[proxy].http });

  const servername = host.replace(/\.?(:\d+)?$/, '').toLowerCase();
  const ALPNProtocols = [protocol === 'h2' ? 'h2' : 'http/1.1'];
  return tls.connect({ ...to, port: ports[proxy].https, servername, ALPNProtocols, secureContext, rejectUnauthorized: false });
}

interface Call {
  probe: Probe;
  socket: net.Socket;
  reply: Reply;
  read: (body: Readable) => void;
  end: (cause?: unknown) => void;
}

const bodyOf = ({ body }: Probe) => body && Buffer.alloc(body.bytes, 'x');

function sendHttp1({ probe, socket, reply, read, end }: Call): void {
  const { method, target, host, body, act, quietSeconds = 0 } = probe;
  const asksFirst = asksBeforeBody(probe);
  const headers = {
    host,
    connection: 'keep-alive',
    ...probe.headers,
    ...(asksFirst && { expect: '100-continue' }),
    ...(body && (body.isChunked ? { 'transfer-encoding': 'chunked' } : { 'content-length': body.bytes })),
    ...(act === 'upgrades' && {
      ...{ connection: 'Upgrade', upgrade: 'websocket' },
      ...{ 'sec-websocket-version': '13', 'sec-websocket-key': webSocketKey.sent },
    }),
  };
  const request = http.request({ method, path: target, headers, createConnection: () => socket }).on('error', end);

  request.on('response', (response) => {
    Object.assign(reply, { status: response.statusCode, headers: response.headers });
    read(response);
    response.on('error', end).on('end', () => end(Object.assign(reply, { isComplete: response.complete })));
  });

  request.on('upgrade', (response) => {
    Object.assign(reply, { status: response.statusCode, headers: response.headers });
    setTimeout(() => socket.write('ping'), quietSeconds * 1_000);
    socket.on('end', end).on('data', () => end(Object.assign(reply, { isComplete: true })));
  });

  if (asksFirst) request.once('continue', () => request.end(bodyOf(probe)));
  else request.end(bodyOf(probe));
}

function sendHttp2({ probe, socket, reply, read, end }: Call): void {
  const { method, target, host, body } = probe;
  const session = http2.connect(`https://${host}`, { createConnection: () => socket }).on('error', end);
  const length = body && !body.isChunked && { 'content-length': body.bytes };
  const headers = { ':method': method, ':path': target, ':authority': host, ...probe.headers, ...length };
  const stream = session.request(headers, { endStream: !body });

  const finish = () => {
    reply.isRefused = stream.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM;
    reply.isComplete = !stream.rstCode;
    end();
  };
  stream.on('error', finish).on('end', finish).on('close', finish);

  stream.on('response', ({ ':status': status, ...rest }) => Object.assign(reply, { status, headers: rest }));
  read(stream);
  if (body) stream.end(bodyOf(probe));
}
