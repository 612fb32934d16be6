/**
 * An order with the challenge http-01 (RFC 8555, 7.4 and 7.5). Nothing here waits: each call reads the order's state from the
 * CA, and sends what that state allows. So a call can be repeated after any error, also by another leader.
 */
import type { Clock } from '../../lib/time/clock.ts';
import type { HttpAttempt, Issued, Order } from '../../routing/ingress/acme-orders.ts';
import { type AcmeClient, locationOf } from './client.ts';
import { AcmeError, type AcmeResponse, bodyOf, isProblem, type Problem, problemText } from './connection.ts';
import { isComplete } from './plan.ts';

interface OrderBody {
  status: string;
  authorizations: string[];
  finalize: string;
  certificate?: string;
  error?: Problem;
}

interface Authorization {
  status: string;
  identifier: { value: string };
  challenges?: { type: string; url: string; status?: string; error?: Problem }[];
}

type Progress = { issued: Issued } | { retryAfterMs: number };

/** `http` is the attempt, if it goes on. */
export type PollResult = { issued: Issued } | { http: HttpAttempt; error?: AcmeError } | { http?: undefined; error: AcmeError };

export interface PollOptions {
  order: Order;
  attempt: HttpAttempt;
  connect: () => Promise<AcmeClient>;
  /** Stores the attempt for the next leader. */
  save: (attempt: HttpAttempt) => Promise<void>;
  clock: Clock;
}

/** An attempt fails if the CA has neither signed nor refused by then. */
const attemptMsMax = 86_400_000;
const pollIntervalMsMax = 10 * 60_000;

export async function pollOrder({ order, attempt, connect, save, clock }: PollOptions, signal: AbortSignal): Promise<PollResult> {
  const http = { ...attempt };
  let progress: Progress | AcmeError;
  try {
    const ca = await connect();
    if (!http.url) {
      http.url = await placeOrder(ca, order.hosts, order.replaces, signal);
      await save(http);
    }
    progress = await advanceOrder(ca, http.url, http, signal);
  } catch (error) {
    signal.throwIfAborted();
    progress = AcmeError.from(error);
  }
  if ('issued' in progress) return progress;

  const nowMs = clock.wallMs();
  const ageMs = nowMs - http.startedMs;
  const paused = (forMs: number) => ({ ...http, pause: { fromMs: nowMs, forMs } });
  // An attempt is polled less often as it ages.
  const intervalMs = Math.min(Math.max(ageMs / 4, 1_000), pollIntervalMsMax);
  if (progress instanceof AcmeError) {
    const error = progress;
    return error.isTemporary ? { http: paused(Math.max(error.retryAfterMs, intervalMs)), error } : { error };
  }
  if (ageMs > attemptMsMax) return { error: new AcmeError('the order is unfinished after a day') };
  return { http: paused(progress.retryAfterMs || intervalMs) };
}

/** Returns the order's URL. `replaces` identifies the certificate that it renews (RFC 9773, 5). */
async function placeOrder(
  ca: AcmeClient,
  hosts: readonly string[],
  replaces: string | undefined,
  signal: AbortSignal,
): Promise<string> {
  const { newOrder, renewalInfo } = await ca.directory(signal);
  const identifiers = hosts.map((value) => ({ type: 'dns', value }));
  if (replaces && renewalInfo) {
    try {
      return locationOf(await ca.post(newOrder, { identifiers, replaces }, signal));
    } catch (error) {
      // The CA refuses it for a certificate of another account, or one that is replaced already.
      if (!(error instanceof AcmeError) || error.isTemporary) throw error;
    }
  }
  return locationOf(await ca.post(newOrder, { identifiers }, signal));
}

/** Sets `attempt.hasResponded`. */
async function advanceOrder(ca: AcmeClient, url: string, attempt: HttpAttempt, signal: AbortSignal): Promise<Progress> {
  let response = await ca.post(url, undefined, signal);
  let order = bodyOf<OrderBody>(response);

  if (order.status === 'pending' || order.status === 'invalid') {
    const polls: AcmeResponse[] = [];
    // The authorizations of an invalid order have the better reason.
    for (const one of order.authorizations) polls.push(await authorize(ca, one, order, attempt, signal));
    attempt.hasResponded = true;
    if (order.status === 'pending') return { retryAfterMs: Math.max(...[response, ...polls].map((one) => one.retryAfterMs)) };
  }
  if (order.status === 'ready') {
    const csr = Buffer.from(attempt.csr, 'base64').toString('base64url');
    try {
      response = await ca.post(order.finalize, { csr }, signal);
    } catch (error) {
      // Some CAs report an order as ready a little early.
      if (isProblem(error, 'orderNotReady')) return { retryAfterMs: 0 };
      throw error;
    }
    order = bodyOf<OrderBody>(response);
  }
  if (order.status === 'invalid') throw new AcmeError(`the order is invalid: ${reasonIn(order.error)}`);
  if (order.status !== 'valid' || !order.certificate) return { retryAfterMs: response.retryAfterMs };

  const issued = { chain: (await ca.post(order.certificate, undefined, signal)).text, key: attempt.key };
  if (isComplete(issued)) return { issued };
  const isTemporary = !issued.chain.includes('-----END CERTIFICATE-----');
  throw new AcmeError("it returned no certificate chain for the order's key", { isTemporary });
}

async function authorize(
  ca: AcmeClient,
  url: string,
  order: OrderBody,
  { hasResponded }: HttpAttempt,
  signal: AbortSignal,
): Promise<AcmeResponse> {
  const response = await ca.post(url, undefined, signal);
  const { status, identifier, challenges = [] } = bodyOf<Authorization>(response);
  const error = challenges.find((one) => one.error)?.error;
  const failure = `${identifier.value} was not validated: ${error ? problemText(error) : `its authorization is ${status}`}`;
  if (status !== 'valid' && status !== 'pending') throw new AcmeError(failure);
  if (status === 'valid' || order.status === 'invalid') return response;

  const challenge = challenges.find(({ type }) => type === 'http-01');
  if (!challenge) throw new AcmeError(`it offers no HTTP-01 challenge for ${identifier.value}`);
  // A challenge stays pending at some CAs while they validate it. After an error, a response requests another try (8.2).
  if (error || (!hasResponded && challenge.status !== 'processing')) await ca.post(challenge.url, {}, signal);
  if (error && hasResponded) throw new AcmeError(failure, { isTemporary: true, retryAfterMs: response.retryAfterMs });
  return response;
}

const reasonIn = (problem: Problem | undefined) => (problem && problemText(problem)) || 'no reason given';
