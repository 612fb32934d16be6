/**
 * Limits how many large writes of one user run at once. Their steps take turns, so hundreds of them would all be in memory, and
 * none would end in time.
 */
import { abortable } from '../../lib/async/deferred.ts';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { sizeText } from '../../lib/text/size-text.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { accountableUser } from '../../machinery/access/user-slots.ts';
import { failure } from '../../machinery/values/status.ts';

/** From this size of its body and its stored object, a write has steps that ordinary ones should not wait behind. */
export const slowWriteBytes = 16 << 10;
/** From this size, a write needs a slot. */
const largeWriteBytes = 128 << 10;
/** More than one, since a write may wait for a webhook that writes as the same user. */
const slotsPerUser = 2;
/** A write that has no slot by then gets 429. */
const waitMsMax = 15_000;

export class LargeWrites {
  readonly #clock: Clock;
  /** The users who have a large write that runs or waits. */
  readonly #users = new Map<string, { slots: Semaphore; writes: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects with StatusError 429, with the signal's reason, or as `write` does. */
  run(userName: string, bytes: number, signal: AbortSignal, write: () => Promise<void>): Promise<void> {
    return bytes < largeWriteBytes ? write() : this.#inSlot(accountableUser(userName), signal, write);
  }

  async #inSlot(name: string, signal: AbortSignal, write: () => Promise<void>): Promise<void> {
    const user = this.#users.getOrInsertComputed(name, () => ({ slots: new Semaphore(slotsPerUser), writes: 0 }));
    user.writes++;

    const late = new AbortController();
    const timer = this.#clock.setTimer(waitMsMax, () => late.abort(tooMany()));
    const waiting = AbortSignal.any([signal, late.signal]);
    const start = () => {
      timer.cancel();
      return write();
    };
    try {
      await abortable(user.slots.run(waiting, start), late.signal);
    } finally {
      timer.cancel();
      if (--user.writes === 0) this.#users.delete(name);
    }
  }
}

function tooMany() {
  const message = `Too many requests: a user may write ${slotsPerUser} objects of more than ${sizeText(largeWriteBytes, 'amount')} at once. Please try again later.`;
  return failure(429, 'TooManyRequests', message, { retryAfterSeconds: 1 });
}
