/** API requests to the node that served the dashboard. */
import { signal } from '@preact/signals';
import { tryParse } from '../../lib/collections/json.ts';

/** An error response, with the server's message. */
export class ServerFailure extends Error {
  readonly code: number;
  /** The fields that were refused. */
  readonly causes: readonly { field?: string; message: string }[];

  constructor(code: number, message: string, causes: ServerFailure['causes'] = []) {
    super(message);
    this.code = code;
    this.causes = causes;
  }
}

export const isUnauthorized = (error: unknown) => error instanceof ServerFailure && error.code === 401;

/** False once the server rejects the session. Undefined: not known yet. */
export const signedIn = signal<boolean | undefined>(undefined);

/** Why the server has last rejected a session or a sign-in, if it has said more than the status. */
export const rejection = signal<string | undefined>(undefined);

/** CSRF protection: no cross-origin page can send this header. */
const ownPage = { 'kontiki-page': '1' };

/** Prefers YAML. Errors still come as JSON, since JSON is named first. */
export const yamlAccepted = 'application/json;q=0.5, application/yaml';

export interface Ask {
  method?: string;
  /** Sent as JSON unless it is text. */
  body?: unknown;
  type?: string;
  accept?: string;
  signal?: AbortSignal | undefined;
}

/** ServerFailure, or TypeError when no server answers. */
export async function ask(path: string, { method = 'GET', body, type, accept, signal }: Ask = {}): Promise<Response> {
  const headers: Record<string, string> = { ...ownPage, accept: accept ?? 'application/json' };
  if (body !== undefined) headers['content-type'] = type ?? 'application/json';
  const sent = body === undefined || typeof body === 'string' ? body : JSON.stringify(body);
  const answer = await reach(path, { method, headers, body: sent ?? null, signal: signal ?? null });
  if (answer.ok) return answer;
  const text = await answer.text();
  if (answer.status === 401) {
    rejection.value = detailsOf(text);
    signedIn.value = false;
  }
  const { details } = (tryParse(text) ?? {}) as { details?: Partial<Pick<ServerFailure, 'causes'>> };
  throw new ServerFailure(answer.status, messageOf(text, answer.status), details?.causes);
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

export async function call<T>(path: string, options?: Ask): Promise<T> {
  return (await (await ask(path, options)).json()) as T;
}

function detailsOf(text: string): string | undefined {
  const { message, reason } = (tryParse(text) ?? {}) as { message?: string; reason?: string };
  return message === reason ? undefined : message;
}

function messageOf(text: string, code: number): string {
  try {
    return (JSON.parse(text) as { message?: string }).message ?? text;
  } catch {
    return text || `the server responded with HTTP ${code}`;
  }
}
