/** API requests to the node that served the dashboard. */
import { tryParse } from '../../lib/collections/json.ts';

interface Status {
  message?: string;
  reason?: string;
  details?: { causes?: ServerFailure['causes'] };
}

/** An error response, with the server's message. */
export class ServerFailure extends Error {
  readonly code: number;
  /** The fields that were refused. */
  readonly causes: readonly { field?: string; message: string }[];
  /** The message says no more than the status does. */
  readonly isBare: boolean;

  /** `text`: a Status as JSON, or else the message. */
  constructor(code: number, text: string) {
    const { message, reason, details } = (tryParse(text) ?? {}) as Status;
    super(message ?? (text || `the server responded with HTTP ${code}`));
    this.code = code;
    this.causes = details?.causes ?? [];
    this.isBare = this.message === reason;
  }
}

export const isUnauthorized = (error: unknown) => error instanceof ServerFailure && error.code === 401;

/** CSRF protection: no cross-origin page can send this header. */
const ownPage = { 'kontiki-page': '1' };

/** Prefers YAML. Errors still come as JSON, since JSON is named first. */
export const yamlAccepted = 'application/json;q=0.5, application/yaml';

export interface RequestOptions {
  method?: string;
  /** Sent as JSON unless it is text. */
  body?: unknown;
  type?: string;
  accept?: string;
  signal?: AbortSignal | undefined;
}

/** ServerFailure, or TypeError when no server responds. */
export async function request(
  path: string,
  { method = 'GET', body, type, accept, signal }: RequestOptions = {},
): Promise<Response> {
  const headers: Record<string, string> = { ...ownPage, accept: accept ?? 'application/json' };
  if (body !== undefined) headers['content-type'] = type ?? 'application/json';
  const sent = body === undefined || typeof body === 'string' ? body : JSON.stringify(body);
  // Browsers send equal requests one at a time if they may cache the response, so a slow one would delay those of other tabs.
  const response = await reach(path, { method, headers, body: sent ?? null, signal: signal ?? null, cache: 'no-store' });
  if (response.ok) return response;
  throw new ServerFailure(response.status, await response.text());
}

const pauseMs = 300;

/** Browsers abort all requests when a host network changes, as when a container starts. So reads are retried. */
async function reach(path: string, init: RequestInit): Promise<Response> {
  try {
    return await fetch(path, init);
  } catch (error) {
    if (init.method !== 'GET' || init.signal?.aborted) throw error;
  }
  await new Promise((resolve) => setTimeout(resolve, pauseMs));
  return fetch(path, init);
}

export async function call<T>(path: string, options?: RequestOptions): Promise<T> {
  return (await (await request(path, options)).json()) as T;
}
