/** The lease that lets one node at a time make backups. The holder renews it, and aborts its work before it can expire. */

import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { NodeError } from '../../lib/node-error.ts';
import { type Random, randomUuid } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { BackupLeaseRecord } from '../../rpc/messages/backup.ts';
import { unchangedFor } from '../unchanged-for.ts';
import type { BackupRecords } from './record.ts';

const renewEveryMs = 10_000;
/** The work is aborted after this long without a renewal. */
const holdMs = 40_000;
/** A lease that is not renewed for this long expires, and others may acquire it. */
const leaseDurationMs = 90_000;

/** Returns whether a lease has expired. Call it with each lease that is read. */
export function leaseExpiry(clock: Clock): (lease: BackupLeaseRecord) => boolean {
  const unchangedMs = unchangedFor(clock);
  return (lease) => unchangedMs(JSON.stringify(lease)) >= leaseDurationMs;
}

export class BackupLease {
  readonly #records: BackupRecords;
  readonly #nodeName: string;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #hasExpired: ReturnType<typeof leaseExpiry>;

  constructor(records: BackupRecords, nodeName: string, clock: Clock, random: Random) {
    this.#records = records;
    this.#nodeName = nodeName;
    this.#clock = clock;
    this.#random = random;
    this.#hasExpired = leaseExpiry(clock);
  }

  /** Whether this node may acquire the lease that it has read. */
  isFree(lease: BackupLeaseRecord | undefined): boolean {
    // This node's own lease is left over from a killed daemon.
    return !lease || lease.nodeName === this.#nodeName || this.#hasExpired(lease);
  }

  /**
   * Runs `work` if the lease is still `from`; otherwise returns undefined. `work` gets a signal that aborts when the lease may be
   * lost, and `confirm`, which rejects unless the cluster confirms that this node still holds it.
   */
  async hold<T>(
    from: BackupLeaseRecord | undefined,
    work: (signal: AbortSignal, confirm: () => Promise<void>) => Promise<T>,
    stop: AbortSignal,
  ): Promise<{ result: T } | undefined> {
    let lease: BackupLeaseRecord = { nodeName: this.#nodeName, id: randomUuid(this.#random), beat: 0 };
    if (!(await this.#records.moveTurn({ from, to: lease }, stop))) return undefined;
    const lost = new AbortController();
    const signal = AbortSignal.any([stop, lost.signal]);
    let renewedMs = this.#clock.monotonicMs();
    const renew = async () => {
      const requestedMs = this.#clock.monotonicMs();
      const next = { ...lease, beat: lease.beat + 1 };
      if (!(await this.#records.moveTurn({ from: lease, to: next }, signal))) {
        lost.abort(new NodeError('BackupFailed', 'another node has taken over the backup'));
        signal.throwIfAborted();
      }
      [lease, renewedMs] = [next, requestedMs];
    };
    // One renewal at a time, since each builds on the previous one.
    let last: Promise<void> = Promise.resolve();
    const confirm = () => {
      last = last.catch(() => undefined).then(renew);
      return last;
    };
    const renewal = new RepeatingTask({
      health: undefined,
      clock: this.#clock,
      intervalMs: renewEveryMs,
      run: confirm,
      onError: () => undefined,
    });
    const unreachable = 'backup aborted: the control plane is unreachable, so another node may take over';
    const checkAge = () => {
      if (this.#clock.monotonicMs() - renewedMs >= holdMs) lost.abort(new NodeError('BackupFailed', unreachable));
    };
    const watch = new RepeatingTask({
      health: undefined,
      clock: this.#clock,
      intervalMs: 1_000,
      run: checkAge,
      onError: () => undefined,
    });
    renewal.start();
    watch.start();
    try {
      return { result: await work(signal, confirm) };
    } finally {
      await watch.stop();
      await renewal.stop();
      // If this fails, the others wait until the lease expires.
      await this.#records.moveTurn({ from: lease }, stop).catch(() => false);
    }
  }
}
