/** Queries CAs for when to renew (ARI, RFC 9773). So a certificate that its CA revokes is replaced early. */
import { createHash, X509Certificate } from 'node:crypto';
import { errorMessage } from '../../lib/errors.ts';
import { authorityKeyId } from '../../machinery/access/signing-request.ts';
import type { ControllerContext } from '../context.ts';
import { AcmeConnection, AcmeError, bodyOf, errorOf } from './connection.ts';

const hourMs = 3_600_000;
/** For a CA that names no time, has no such information, or refuses it. */
const checkIntervalMs = 6 * hourMs;
const checkIntervalMsMin = 60_000;
/** After a temporary error. */
const retryIntervalMs = hourMs / 4;

export interface RenewalAdvice {
  /** When to renew. Undefined if the CA has named no time. */
  renewMs?: number;
  explanationURL?: string | undefined;
}

interface Checked extends RenewalAdvice {
  id: string;
  nextCheckMs: number;
}

/** Identifies a certificate at its CA (4.1). Undefined if it is damaged, or does not name its issuer's key. */
export async function certificateId(chain: string): Promise<string | undefined> {
  try {
    const { raw, serialNumber } = new X509Certificate(chain);
    // DER keeps an integer positive with a leading zero byte.
    const serial = /^[89a-f]/i.test(serialNumber) ? `00${serialNumber}` : serialNumber;
    const keyId = await authorityKeyId(raw);
    return keyId && [keyId, serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
  } catch {
    // Such a certificate is due at once.
    return undefined;
  }
}

export class RenewalInfo {
  readonly #context: ControllerContext;
  /** By the target whose certificate it is. A new leader queries again. */
  readonly #checked = new Map<string, Checked>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  /** Queries the CA if that is due. A failure keeps the last advice. */
  async adviceFor(target: string, id: string, directory: string, signal: AbortSignal): Promise<RenewalAdvice> {
    const { clock, logger } = this.#context;
    const last = this.#checked.get(target);
    const known = last?.id === id ? last : undefined;
    if (known && clock.monotonicMs() < known.nextCheckMs) return known;

    let advice: RenewalAdvice | undefined = known;
    let waitMs: number;
    try {
      ({ advice, waitMs } = await fetchAdvice(new AcmeConnection(directory, clock), id, signal));
    } catch (error) {
      signal.throwIfAborted();
      const fields = { code: 'RenewalInfoFailed', secret: target, error: errorMessage(error) };
      logger.warn(fields, "failed to get a certificate's renewal information from its CA");
      waitMs = error instanceof AcmeError && error.isTemporary ? error.retryAfterMs || retryIntervalMs : checkIntervalMs;
    }

    const checked = { ...advice, id, nextCheckMs: clock.monotonicMs() + Math.max(waitMs, checkIntervalMsMin) };
    this.#checked.set(target, checked);
    return checked;
  }

  /** Whether the CA has advised, for any target, to renew this certificate by now. */
  isDue(id: string | undefined): boolean {
    const nowMs = this.#context.clock.wallMs();
    return this.#checked.values().some((one) => one.id === id && one.renewMs !== undefined && one.renewMs <= nowMs);
  }

  forget(target: string): void {
    this.#checked.delete(target);
  }
}

async function fetchAdvice(
  ca: AcmeConnection,
  id: string,
  signal: AbortSignal,
): Promise<{ advice: RenewalAdvice; waitMs: number }> {
  const { renewalInfo } = await ca.directory(signal);
  if (!renewalInfo) return { advice: {}, waitMs: checkIntervalMs };

  const response = await ca.request(`${renewalInfo.replace(/\/$/, '')}/${id}`, { signal });
  if (response.status >= 300) throw errorOf(response);
  const body = bodyOf<{ suggestedWindow?: { start: string; end: string }; explanationURL?: string }>(response);
  const [startMs, endMs] = [Date.parse(body.suggestedWindow?.start ?? ''), Date.parse(body.suggestedWindow?.end ?? '')];
  if (!(startMs < endMs)) throw new AcmeError('its renewal window is invalid');

  // The time is random to the CA, and the same for each leader and each check.
  const share = createHash('sha256').update(id).digest().readUInt32BE() / 2 ** 32;
  const advice = { renewMs: startMs + share * (endMs - startMs), explanationURL: body.explanationURL };
  return { advice, waitMs: response.retryAfterMs || checkIntervalMs };
}
