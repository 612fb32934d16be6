/** HTTP to an ACME CA: its directory, its responses and its errors (RFC 8555, 6.1, 6.6, 6.7 and 7.1.1). */
import type { IncomingHttpHeaders } from 'node:http';
import { errorMessage } from '../../lib/errors.ts';
import type { OutgoingClient, OutgoingRequest } from '../../lib/http/client.ts';
import { retryAfterMs } from '../../lib/http/retry-after.ts';
import { isUnknownCaError } from '../../lib/net/system-trust.ts';
import { readWhole } from '../../lib/streams/read-all.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { directoryAnnotation } from '../../routing/ingress/acme.ts';
import { ControllerError } from '../errors.ts';

export interface Directory {
  newNonce: string;
  newAccount: string;
  newOrder: string;
  renewalInfo?: string;
  meta?: { externalAccountRequired?: boolean };
}

export interface Problem {
  type?: string;
  detail?: string;
  /** A page for the user, as for new terms of service. */
  instance?: string;
  subproblems?: Problem[];
}

export interface AcmeResponse {
  status: number;
  headers: IncomingHttpHeaders;
  text: string;
  /** 0 if the CA names no time. */
  retryAfterMs: number;
}

const requestTimeoutMs = 30_000;
const responseBytesMax = 1_000_000;
/** A longer Retry-After is shortened to this. */
const retryAfterMsMax = 86_400_000;

interface AcmeErrorOptions {
  /** The last part of the problem's URN. */
  type?: string | undefined;
  /** The same request may succeed later, so its order must be kept. */
  isTemporary?: boolean;
  retryAfterMs?: number;
}

export class AcmeError extends ControllerError {
  readonly type: string | undefined;
  readonly isTemporary: boolean;
  readonly retryAfterMs: number;

  constructor(why: string, { type, isTemporary = false, retryAfterMs = 0 }: AcmeErrorOptions = {}) {
    super('AcmeRefused', `Failed to obtain a certificate from the ACME CA: ${why}`, { type });
    this.type = type;
    this.isTemporary = isTemporary;
    this.retryAfterMs = retryAfterMs;
  }

  /** Other errors, as of the cluster's own API, are temporary: only the CA can end an order. */
  static from(error: unknown): AcmeError {
    return error instanceof AcmeError ? error : new AcmeError(errorMessage(error), { isTemporary: true });
  }
}

export const isProblem = (error: unknown, ...types: string[]): boolean =>
  error instanceof AcmeError && types.includes(error.type ?? '');

export function problemText({ type, detail, instance, subproblems = [] }: Problem): string {
  const text = [detail ?? type, ...subproblems.map(problemText)].filter(Boolean).join('; ');
  return instance ? `${text} (see ${instance})` : text;
}

/** A proxy before the CA may send a page instead. */
export function bodyOf<T>({ status, text }: AcmeResponse): T {
  const body = objectIn<T>(text);
  if (!body) throw new AcmeError(`its response with status ${status} is no JSON object`, { isTemporary: true });
  return body;
}

/** Only the CA's own problem document, or a missing resource, is a final refusal. */
export function errorOf({ status, text, retryAfterMs }: AcmeResponse): AcmeError {
  const problem = objectIn<Problem>(text) ?? {};
  const type = /^urn:ietf:params:acme:error:(\w+)$/.exec(problem.type ?? '')?.[1];
  const isRefusal = status === 404 || (type !== undefined && status < 500 && status !== 429);
  const isTemporary = !isRefusal || type === 'rateLimited' || type === 'badNonce';
  return new AcmeError(problemText(problem) || `status ${status}`, { type, isTemporary, retryAfterMs });
}

export class AcmeConnection {
  readonly #url: string;
  readonly #clock: Clock;
  #client: OutgoingClient | undefined;
  #directory: Directory | undefined;

  constructor(directory: string, clock: Clock) {
    this.#url = directory;
    this.#clock = clock;
  }

  async directory(signal: AbortSignal): Promise<Directory> {
    this.#directory ??= directoryIn(await this.request(this.#url, { signal }), new URL(this.#url).host);
    return this.#directory;
  }

  async request(url: string, request: OutgoingRequest): Promise<AcmeResponse> {
    // Loaded only when there is a certificate to manage.
    const { OutgoingClient } = await import('../../lib/http/client.ts');
    this.#client ??= new OutgoingClient({});

    const signal = AbortSignal.any([request.signal, AbortSignal.timeout(requestTimeoutMs)]);
    const target = URL.parse(url);
    if (!target) throw new AcmeError(`${JSON.stringify(url)} is no URL`);
    try {
      const { status, message } = await this.#client.send(target, { ...request, signal });
      const body = await readWhole(message, responseBytesMax, () => new Error('the response is too large'));
      const waitMs = Math.min(retryAfterMs(message, this.#clock.wallMs()), retryAfterMsMax);
      return { status, headers: message.headers, text: body.toString(), retryAfterMs: waitMs };
    } catch (error) {
      request.signal.throwIfAborted();
      const why = signal.aborted ? `no response within ${requestTimeoutMs / 1_000} s` : connectionFailure(error);
      throw new AcmeError(`the request to ${target.host} failed: ${why}`, { isTemporary: true });
    }
  }
}

/** Its errors are temporary, since they say nothing about an order. */
function directoryIn({ status, text, retryAfterMs }: AcmeResponse, host: string): Directory {
  const directory = objectIn<Directory & Problem>(text);
  if (status < 300 && directory?.newOrder) return directory;

  const fix = `check the class's annotation ${directoryAnnotation}`;
  const why =
    status < 300
      ? `the response of ${host} is no ACME directory: ${fix}`
      : `the ACME directory returned status ${status} at ${host}: ${directory?.detail ?? fix}`;
  throw new AcmeError(why, { isTemporary: true, retryAfterMs });
}

function objectIn<T>(text: string): T | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? (value as T) : undefined;
  } catch {
    // Most likely a web page, which each caller reports in its own way.
    return undefined;
  }
}

function connectionFailure(error: unknown): string {
  // A host with several addresses fails with one error for each, and no message.
  if (error instanceof AggregateError) return error.errors.map(errorMessage).join(', ');
  if (!isUnknownCaError(error)) return errorMessage(error);
  return `${errorMessage(error)}. Add its root certificate to the trust store of every control-plane node, and restart their daemons`;
}
