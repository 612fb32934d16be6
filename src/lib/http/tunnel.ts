/** TCP connections through a proxy: HTTP CONNECT (RFC 9110, 9.3.6) or SOCKS 5 (RFC 1928 and 1929). No error shows the password. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import tls from 'node:tls';
import { abortable } from '../async/deferred.ts';
import { errorCode, errorMessage } from '../errors.ts';
import { connectTcp } from '../net/connect-tcp.ts';
import { trustSystemCas } from '../net/system-trust.ts';

/** A proxy's URL, or the path of an HTTP proxy's Unix socket. */
export type ProxyAddress = URL | string;

/** A tunnel that takes longer to open fails. */
const responseMsMax = 30_000;
/** By SOCKS address type. */
const ipAddressBytes = new Map([
  [1, 4],
  [4, 16],
]);

export const isSocks = ({ protocol }: URL): boolean => /^socks(5h?)?:$/.test(protocol);

const hostOf = ({ hostname }: URL) => hostname.replace(/^\[|\]$/g, '');
const portOf = ({ port, protocol }: URL) => Number(port || (protocol === 'https:' ? 443 : 80));

/** The proxy resolves the server's name. The signal applies until the tunnel is open. */
export async function openTunnel(proxy: ProxyAddress, server: URL, callerSignal: AbortSignal): Promise<Socket> {
  callerSignal.throwIfAborted();
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(new Error('the proxy did not respond')), responseMsMax);
  const signal = AbortSignal.any([callerSignal, late.signal]);
  const url = proxy instanceof URL ? proxy : new URL('http://localhost');
  let socket: Socket | undefined;

  try {
    socket = proxy instanceof URL ? await connectToProxy(proxy, signal) : connect(proxy);
    // The handshake reports errors, and then the caller. One in between must not crash the process.
    socket.on('error', () => undefined);
    const handshake = isSocks(url)
      ? socksHandshake(socket, url, hostOf(server), portOf(server))
      : connectHandshake(socket, url, `${server.hostname}:${portOf(server)}`);
    await abortable(handshake, signal);
    return socket;
  } catch (error) {
    socket?.destroy();
    throw new Error(`proxy ${url.host}: ${errorMessage(error) || errorCode(error)}`, { cause: error });
  } finally {
    clearTimeout(timer);
  }
}

export async function connectToProxy(proxy: URL, signal: AbortSignal): Promise<Socket> {
  const host = hostOf(proxy);
  const socket = await connectTcp({ host, port: isSocks(proxy) ? Number(proxy.port || 1080) : portOf(proxy) }, signal);
  if (proxy.protocol !== 'https:') return socket;

  trustSystemCas();
  return secured({ socket, host, servername: isIP(host) ? '' : host }, signal);
}

/** Completes a TLS handshake, or closes the socket. */
export async function secured(options: tls.ConnectionOptions & { socket: Socket }, signal: AbortSignal): Promise<Socket> {
  try {
    // The caller reports later errors. One in between must not crash the process.
    const secure = tls.connect(options).on('error', () => undefined);
    await abortable(once(secure, 'secureConnect'), signal);
    return secure;
  } catch (error) {
    options.socket.destroy();
    throw error;
  }
}

async function connectHandshake(socket: Socket, { username, password }: URL, authority: string): Promise<void> {
  const headers: Record<string, string> = { host: authority, connection: 'keep-alive' };
  const login = Buffer.from(decodeURIComponent(`${username}:${password}`));
  if (username || password) headers['proxy-authorization'] = `Basic ${login.toString('base64')}`;

  const sent = request({ method: 'CONNECT', path: authority, headers, createConnection: () => socket }).end();
  const [{ statusCode }] = (await once(sent, 'connect')) as [IncomingMessage];
  if (statusCode === 200) return;

  const fix =
    statusCode === 407 ? "check the username and password in the proxy's URL" : 'to connect directly, add it to NO_PROXY';
  throw new Error(`status ${statusCode} for ${authority}; ${fix}`);
}

async function socksHandshake(socket: Socket, proxy: URL, host: string, port: number): Promise<void> {
  const login = [proxy.username, proxy.password].map((text) => counted(decodeURIComponent(text)));
  socket.write(Buffer.from([5, 1, proxy.username ? 2 : 0]));
  const [, method] = await bytes(socket, 2);
  if (method === 2) {
    socket.write(Buffer.concat([Buffer.from([1]), ...login]));
    const [, refused] = await bytes(socket, 2);
    if (refused) throw new Error('the proxy rejected the username and password');
  } else if (method !== 0) throw new Error('the proxy requires an unsupported authentication method');

  socket.write(Buffer.concat([Buffer.from([5, 1, 0, 3]), counted(host), Buffer.from([port >> 8, port & 255])]));
  const [, failure, , kind] = await bytes(socket, 4);
  if (failure) throw new Error(`the proxy cannot reach ${host}:${port} (SOCKS error ${failure})`);
  // Skips the proxy's bound address, which is unused.
  const addressBytes = ipAddressBytes.get(kind!) ?? (await bytes(socket, 1))[0]!;
  await bytes(socket, addressBytes + 2);
}

/** A length-prefixed string. */
function counted(text: string): Buffer {
  const content = Buffer.from(text);
  if (content.length > 255) throw new Error('a name is too long for a SOCKS proxy');
  return Buffer.concat([Buffer.from([content.length]), content]);
}

async function bytes(socket: Socket, count: number): Promise<Buffer> {
  for (;;) {
    const found = socket.read(count) as Buffer | null;
    if (found?.length === count) return found;
    if (found || socket.readableEnded) throw new Error('the proxy closed the connection');
    const other = new AbortController();
    await Promise.race(['readable', 'end'].map((event) => once(socket, event, { signal: other.signal })));
    other.abort();
  }
}
