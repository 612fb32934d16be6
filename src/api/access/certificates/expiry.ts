/** Warns users that their client certificate expires soon. kubectl prints the warning. */
import { BoundedMap } from '../../../lib/collections/bounded-map.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { fingerprintOf } from '../../../machinery/access/credentials.ts';
import type { User } from '../../requests/user.ts';

const day = 86_400_000;
const reminderMsMax = 30 * day;
/** Clients that rotate their certificates do so well before this. */
const reminderShare = 0.1;
/** Minimum interval between warnings from one node. */
const repeatIntervalMs = 3_600_000;
/** Maximum number of certificates tracked as warned. Beyond it, the oldest are warned again. */
const warnedMax = 1_000;

/** Whether a certificate with a total lifetime of `lifeMs` is close enough to expiry for a warning. */
export const expiresSoon = (lifeMs: number, untilMs: number, nowMs: number) =>
  untilMs - nowMs < Math.min(reminderMsMax, lifeMs * reminderShare);

export class ExpiryNotices {
  readonly #clock: Clock;
  /** Keyed by fingerprint, on the monotonic clock. */
  readonly #warnedAtMs = new BoundedMap<string, number>('expiry warnings', warnedMax);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The warning for this user's response, if any. */
  next(user: User): string | undefined {
    const { certificate, name } = user;
    if (!certificate) return undefined;
    const { fromMs, untilMs } = certificate;
    if (!expiresSoon(untilMs - fromMs, untilMs, this.#clock.wallMs())) return undefined;
    const id = fingerprintOf(user) ?? '';
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#warnedAtMs.get(id) ?? Number.NEGATIVE_INFINITY) < repeatIntervalMs) return undefined;
    this.#warnedAtMs.set(id, nowMs);
    const lastDay = new Date(untilMs).toISOString().slice(0, 10);
    return `the client certificate of ${name} in your kubeconfig expires on ${lastDay}; an administrator can renew it with: kontiki access renew ${name}`;
  }
}
