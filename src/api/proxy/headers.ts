/** Selects the headers that a proxy passes on. Pure. */
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import { cookiePrefix } from '../access/page-request.ts';
import { tokenProtocolPrefix } from '../requests/user.ts';

/** Hop-by-hop headers (RFC 9110, 7.6.1). */
const hopByHop = new Set([
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);
/** Credentials must not reach backends: the caller's identity, proxies' client certificate headers, and headers between members. */
const credentials = /^(authorization$|impersonate-|x-remote-|kontiki-|(x-)?ssl-)|client-?cert/;

/** `path` is the scope of the backend's cookies. Without it, no cookie is forwarded. */
export function forwardedHeaders(headers: IncomingHttpHeaders, path: string | undefined): OutgoingHttpHeaders {
  const kept = Object.entries(headers).filter(
    ([name]) =>
      !hopByHop.has(name) && !credentials.test(name) && !name.startsWith(':') && name !== 'host' && name !== 'http2-settings',
  );
  const { cookie, 'sec-websocket-protocol': protocols, ...others } = Object.fromEntries(kept) as IncomingHttpHeaders;
  const cookies = path === undefined ? '' : without(cookie, ';', cookiePrefix);
  const offered = without(protocols, ',', tokenProtocolPrefix);
  return { ...others, ...(cookies && { cookie: cookies }), ...(offered && { 'sec-websocket-protocol': offered }) };
}

const without = (list = '', separator: string, prefix: string) =>
  list
    .split(separator)
    .map((item) => item.trim())
    .filter((item) => !item.startsWith(prefix))
    .join(`${separator} `);

/** `path` as in `forwardedHeaders`. */
export function responseHeaders(headers: IncomingHttpHeaders, path: string | undefined): OutgoingHttpHeaders {
  // RFC 9112, 6.3: with chunked encoding the length has no meaning and may be wrong.
  const inChunks = headers['transfer-encoding'] !== undefined;
  const kept = Object.entries(headers).filter(([name]) => !hopByHop.has(name) && !(inChunks && name === 'content-length'));
  const { 'set-cookie': cookies = [], 'clear-site-data': _, ...others } = Object.fromEntries(kept) as IncomingHttpHeaders;
  const own = cookies.flatMap((cookie) => ownCookie(cookie, path) ?? []);
  return { ...others, ...(own.length > 0 && { 'set-cookie': own }) };
}

/**
 * Scopes a backend's cookie to its path, so that browsers send it nowhere else on this origin; undefined if that is impossible.
 * `__Host-` cookies, such as the dashboard's, always apply to the whole origin.
 */
export function ownCookie(cookie: string, path: string | undefined): string | undefined {
  if (path === undefined || /^\s*__Host-/i.test(cookie)) return undefined;
  const parts = cookie.split(';').filter((part) => !/^\s*(path|domain)\s*(=|$)/i.test(part));
  return [...parts, ` Path=${path}`].join(';');
}
