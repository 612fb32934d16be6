import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import type { SecureContext } from 'node:tls';

export interface RequestOptions extends https.RequestOptions {
  secureContext?: SecureContext;
  body?: string;
  timeoutMs?: number;
}

export class HttpError extends Error {
  readonly status: number;

  constructor(url: string, status: number, body: string) {
    super(`${url}: HTTP ${status} ${body.slice(0, 200).replace(/\s+/g, ' ')}`);
    this.status = status;
  }
}

/** One request without a retry, by default on a new connection. Returns the body of a 2xx response. */
export async function request(url: string, { body, timeoutMs = 10_000, ...options }: RequestOptions = {}): Promise<string> {
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    const all = { agent: false, signal: AbortSignal.timeout(timeoutMs), ...options };
    (url.startsWith('https:') ? https : http).request(url, all, resolve).on('error', reject).end(body);
  });

  const { statusCode = 0 } = response;
  const content = await text(response);
  if (statusCode >= 300) throw new HttpError(url, statusCode, content);
  return content;
}
