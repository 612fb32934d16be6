/** The responses of `why` on a node that has no contact with a quorum. Pure. */
import { type QuorumLoss, quorumCause, quorumFix, quorumLossText, stateAgeText } from './quorum-loss.ts';

export const noQuorumState = 'no quorum';

/** Puts the lost quorum before a response from the local state. */
export function withQuorumFirst<T extends { why: readonly string[]; fixes: readonly string[]; text: string }>(
  result: T,
  loss: QuorumLoss,
  nowMs: number,
) {
  return {
    noQuorum: loss,
    ...result,
    why: [quorumCause(loss), stateAgeText(loss, nowMs), ...result.why],
    fixes: [quorumFix, ...result.fixes],
    text: quorumLossText(loss, nowMs) + result.text,
  };
}

/** For a request that the local state cannot respond. */
export function unexplained(about: string, reason: string) {
  return { about, state: noQuorumState, label: noQuorumState, why: [reason], fixes: [], decisions: [], text: `${reason}\n` };
}
