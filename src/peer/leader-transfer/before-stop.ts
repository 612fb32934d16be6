/** Hands leadership to the most advanced other voter before this peer stops, so that nobody has to wait for an election. */
import type { ConsensusStatus } from '../../consensus/types.ts';
import type { Logger } from '../../lib/logger.ts';

export interface Office {
  status(signal: AbortSignal): Promise<ConsensusStatus>;
  transferLeadership(to: string, signal: AbortSignal): Promise<void>;
  /** A witness would hand over again at once. */
  isWitness(peer: string): boolean;
}

/** Does nothing when this peer does not lead or no other voter is healthy. Never rejects. */
export async function handOver(office: Office, logger: Logger): Promise<void> {
  try {
    const status = await office.status(AbortSignal.timeout(1_000));
    if (status.role !== 'leader') return;
    const candidates = status.membership.voters.filter(
      (id) => id !== status.id && !office.isWitness(id) && status.progress[id]?.active,
    );
    const best = candidates.sort((a, b) => (status.progress[b]?.match ?? 0) - (status.progress[a]?.match ?? 0))[0];
    if (best) await office.transferLeadership(best, AbortSignal.timeout(2_000));
  } catch (error) {
    logger.warn({ error }, 'failed to transfer leadership; the remaining voters will elect a leader');
  }
}
