/** The lease that lets one node at a time make backups. The holder renews it, and aborts its work before it can expire. */

import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/clock.ts';
import { NodeError } from '../../lib/node-error.ts';
import { type Random, randomUuid } from '../../lib/random.ts';
import { RepeatingTask } from '../../lib/repeating-task.ts';
import type { BackupLeaseRecord } from '../../rpc/messages/backup.ts';
import type { BackupRecords } from './record.ts';

const renewEveryMs = 10_000;
/** The work is aborted after this long without a renewal. */
const holdMs = 40_000;
/** A lease that is not renewed for this long expires, and others may acquire it. */
const leaseDurationMs = 90_000;

/** The clocks of nodes differ, so each node measures for itself how long the lease has been unchanged. */
export class LeaseExpiry {
  readonly #clock: Clock;
  #seen: { lease: BackupLeaseRecord; sinceMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call it with each lease that is read. */
  hasExpired(lease: BackupLeaseRecord): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (!isDeepStrictEqual(this.#seen?.lease, lease)) this.#seen = { lease, sinceMs: nowMs };
    return nowMs - this.#seen!.sinceMs >= leaseDurationMs;
  }
}

export class BackupLease {
  readonly #records: BackupRecords;
  readonly #nodeName: string;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #expiry: LeaseExpiry;

  constructor(records: BackupRecords, nodeName: string, clock: Clock, random: Random) {
    this.#records = records;
    this.#nodeName = nodeName;
    this.#clock = clock;
    this.#random = random;
    this.#expiry = new LeaseExpiry(clock);
  }

  /** Whether this node may acquire the lease that it has read. */
  isFree(lease: BackupLeaseRecord | undefined): boolean {
    // This node's own lease is left over from a killed daemon.
    return !lease || lease.nodeName === this.#nodeName || this.#expiry.hasExpired(lease);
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
    if (!(await this.#records.moveTurn({ ...(from ? { from } : {}), to: lease }, stop))) return undefined;
    const lost = new AbortController();
    const signal = AbortSignal.any([stop, lost.signal]);
    let renewedMs = this.#clock.monotonicMs();
    const renew = async () => {
      const askedMs = this.#clock.monotonicMs();
      const next = { ...lease, beat: lease.beat + 1 };
      if (!(await this.#records.moveTurn({ from: lease, to: next }, signal))) {
        lost.abort(new NodeError('BackupFailed', 'another node has taken over the backup'));
        signal.throwIfAborted();
      }
      [lease, renewedMs] = [next, askedMs];
    };
    // One renewal at a time, since each builds on the previous one.
    let last: Promise<void> = Promise.resolve();
    const confirm = () => {
      last = last.catch(() => undefined).then(renew);
      return last;
    };
    const renewal = new RepeatingTask({ clock: this.#clock, intervalMs: renewEveryMs, run: confirm, onError: () => undefined });
    const watch = new RepeatingTask({
      clock: this.#clock,
      intervalMs: 1_000,
      run: () => {
        if (this.#clock.monotonicMs() - renewedMs < holdMs) return;
        lost.abort(
          new NodeError('BackupFailed', 'backup aborted: the control plane is unreachable, so another node may take over'),
        );
      },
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
