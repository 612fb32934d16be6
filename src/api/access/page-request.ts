/**
 * CSRF protection. Only the dashboard's own requests may use the session cookie. They carry a header that no cross-origin page
 * can set or, for WebSockets, this server's origin.
 */
import type { IncomingMessage } from 'node:http';

/** Idle timeout of a session. */
export const idleMsMax = 7 * 86_400_000;
export const dashboardHeader = 'kontiki-page';
/**
 * `__Host-` keeps the cookie from plain HTTP, other hosts and other paths. The suffix names the cluster, because all ports of a
 * host share cookies.
 */
export const cookiePrefix = '__Host-kontiki-';

export function isFromDashboard({ headers }: IncomingMessage): boolean {
  if (headers.upgrade?.toLowerCase() !== 'websocket') return headers[dashboardHeader] !== undefined;
  const { origin, host } = headers;
  return origin !== undefined && origin === `https://${host}`;
}

/** The session secret of a dashboard request, if any. */
export function sessionSecret(request: IncomingMessage, cookieName: string): string | undefined {
  return isFromDashboard(request) ? cookieIn(request, cookieName) : undefined;
}

export function cookieIn({ headers }: IncomingMessage, name: string): string | undefined {
  const cookies = (headers.cookie ?? '').split(';').map((cookie) => cookie.trim());
  const found = cookies.find((cookie) => cookie.startsWith(`${name}=`));
  return found?.slice(name.length + 1) || undefined;
}

/** A Set-Cookie value. An empty `value` removes the cookie. */
export function cookie(name: string, value: string, { seconds = idleMsMax / 1_000, sameSite = 'Strict' } = {}): string {
  return `${name}=${value}; Path=/; Max-Age=${value === '' ? 0 : seconds}; Secure; HttpOnly; SameSite=${sameSite}`;
}
