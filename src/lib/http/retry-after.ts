/** The delay in a Retry-After header (RFC 9110, 10.2.3): seconds or a date. 0 when it is missing or invalid. Pure. */
import type { IncomingHttpHeaders } from 'node:http';

export function retryAfterMs({ headers }: { headers: IncomingHttpHeaders }, nowMs: number): number {
  const text = headers['retry-after']?.trim() ?? '';
  const ms = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - nowMs;
  return Math.max(ms || 0, 0);
}
