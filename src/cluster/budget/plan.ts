/** Sizes the state and its budget. Pure. */
import { holdsState, type MemberRecord } from '../../records/cluster-records.ts';

export const mebibyte = 2 ** 20;
/** The state's share of a node's memory. Above it, growth is refused. */
const memoryPercent = 25;

export interface Budget {
  bytes: number;
  /** The node from whose memory it follows. Unset if it is configured. */
  nodeName?: string;
}

export interface StateUsage {
  usedBytes: number;
  /** Undefined while no control-plane node has reported its memory. */
  budget: Budget | undefined;
  /** The size at which growth is refused. Undefined if it is not. */
  limitBytes: number | undefined;
}

/** A node that is down counts too: it must load the state when it returns. */
export function defaultBudget(members: readonly Pick<MemberRecord, 'nodeName' | 'log' | 'memoryBytes'>[]): Budget | undefined {
  const budgets = members.filter(holdsState).flatMap(({ nodeName, memoryBytes }) => {
    if (!memoryBytes) return [];
    return { nodeName, bytes: Math.floor((memoryBytes * memoryPercent) / 100 / mebibyte) * mebibyte };
  });
  return budgets.sort((a, b) => a.bytes - b.bytes)[0];
}

/**
 * The limit follows the default budget, but is never introduced or lowered below the state's size. Otherwise an upgrade, a restore
 * or the promotion of a small node would stop all deployments without warning.
 */
export function nextLimit({ usedBytes, budget, limitBytes }: StateUsage): number | undefined {
  if (!budget) return limitBytes;

  const isRaised = limitBytes !== undefined && budget.bytes > limitBytes;
  return isRaised || usedBytes <= budget.bytes ? budget.bytes : limitBytes;
}
