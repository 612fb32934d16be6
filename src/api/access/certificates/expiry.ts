/** Tells people in time that their certificate ends, with a warning that kubectl prints. */
import type { Clock } from '../../../lib/clock.ts';
import { fingerprintOf } from '../../../machinery/access/credentials.ts';
import type { User } from '../../requests/user.ts';

const day = 86_400_000;
const reminderMsMax = 30 * day;
/** Programs that renew their certificates themselves have done so long before. */
const reminderShare = 0.1;
/** A person who works, or a script that loops, is told no more often by each machine. */
const againMs = 3_600_000;
/** Certificates that are remembered as told. Beyond that all are told again. */
const toldMax = 1_000;

/** Whether a certificate that is good for `lifeMs` in all ends so soon that its owner should hear of it. */
export const endsSoon = (lifeMs: number, untilMs: number, nowMs: number) =>
  untilMs - nowMs < Math.min(reminderMsMax, lifeMs * reminderShare);

export class ExpiryNotices {
  readonly #clock: Clock;
  /** Keyed by fingerprint, on the monotonic clock. */
  readonly #toldMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** What the answer to this user should say; undefined: nothing. */
  next(user: User): string | undefined {
    const { certificate, name } = user;
    if (!certificate) return undefined;
    const { fromMs, untilMs } = certificate;
    if (!endsSoon(untilMs - fromMs, untilMs, this.#clock.wallMs())) return undefined;
    const id = fingerprintOf(user) ?? '';
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#toldMs.get(id) ?? Number.NEGATIVE_INFINITY) < againMs) return undefined;
    if (this.#toldMs.size >= toldMax) this.#toldMs.clear();
    this.#toldMs.set(id, nowMs);
    const lastDay = new Date(untilMs).toISOString().slice(0, 10);
    return `the client certificate of ${name} in your kubeconfig expires on ${lastDay}; an administrator can renew it with: kontiki access renew ${name}`;
  }
}
