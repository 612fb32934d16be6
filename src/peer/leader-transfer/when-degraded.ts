/** Transfers leadership to a healthier voter once the leader has been degraded for a while. A cooldown applies, since all may be degraded. */
import type { ConsensusStatus } from '../../consensus/types.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';

/** How long the reason must have lasted. */
const lastsMs = 5_000;
/** The shortest time between two transfers. */
const cooldownMs = 60_000;
const checkIntervalMs = 500;
/** The interval while there is no other voter. */
const aloneIntervalMs = 1_000;
const transferTimeoutMs = 3_000;

export interface TransferOptions {
  status: () => ConsensusStatus;
  transfer: (to: string, signal: AbortSignal) => Promise<void>;
  clock: Clock;
  logger: Logger;
}

interface Degradation {
  /** For the log. */
  text: string;
  facts?: object;
  /** Transfer without waiting. */
  isUrgent?: boolean;
  /** The better leader; undefined when no voter is healthier. */
  successor: (status: ConsensusStatus) => string | undefined;
}

/** `degradation` returns undefined while this peer is fit to be the leader. */
export function transferWhenDegraded(
  { status, transfer, clock, logger }: TransferOptions,
  degradation: () => Degradation | undefined,
): RepeatingTask {
  let sinceMs: number | undefined;
  let triedMs = Number.NEGATIVE_INFINITY;
  const run = async (signal: AbortSignal) => {
    const nowMs = clock.monotonicMs();
    const present = degradation();
    if (!present) {
      sinceMs = undefined;
      return;
    }
    sinceMs ??= nowMs;
    if ((nowMs - sinceMs < lastsMs && !present.isUrgent) || nowMs - triedMs < cooldownMs) return;
    const current = status();
    if (current.role !== 'leader') return;
    const to = present.successor(current);
    if (to === undefined) return;
    triedMs = nowMs;
    logger.warn({ ...present.facts, to }, `${present.text}: transferring leadership`);
    await transfer(to, timeoutSignal(clock, transferTimeoutMs, signal));
  };
  const onError = (error: unknown) => logger.warn({ error }, 'failed to transfer leadership');
  const intervalMs = () => (status().membership.voters.length > 1 ? checkIntervalMs : aloneIntervalMs);
  return new RepeatingTask({ health: undefined, clock, intervalMs, run, onError });
}
