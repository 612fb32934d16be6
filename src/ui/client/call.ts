/** Requests to the API of the machine that served the page. */
import { signal } from '@preact/signals';

/** An answer that tells of a failure, in the server's words. */
export class ServerFailure extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Nobody, or nobody any more, is known by what was sent. */
export const isUnauthorized = (error: unknown) => error instanceof ServerFailure && error.code === 401;

/** False once the server does not accept the session any more. Undefined: nobody knows yet. */
export const signedIn = signal<boolean | undefined>(undefined);

/** No foreign page can send this header, so the server knows that the person wants the request. */
const ownPage = { 'kontiki-page': '1' };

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
  if (answer.status === 401) signedIn.value = false;
  throw new ServerFailure(answer.status, messageOf(await answer.text(), answer.status));
}

const pauseMs = 300;

/** Browsers give up all requests when a network of their machine changes, as it does when a container starts there. So questions are repeated. */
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

function messageOf(text: string, code: number): string {
  try {
    return (JSON.parse(text) as { message?: string }).message ?? text;
  } catch {
    return text || `the server responded with HTTP ${code}`;
  }
}
