/** What is recorded of an eviction. Who asked for it is not: whoever may read the pod need not know. */

import type { Decision } from '../../machinery/decisions.ts';
import { StatusError } from '../../machinery/status.ts';
import type { Node } from '../../machinery/types.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedObject } from '../objects/lookups.ts';
import type { User } from '../requests/user.ts';
import { systemUser } from '../requests/user.ts';

/** Marks the reason why a budget refuses. */
export const budgetCause = 'DisruptionBudget';
/** Marks the reason why a drain waits for a volume. */
export const replicaCause = 'LastReplica';

export function evictionOf(store: StoreReader, user: User, node: string | undefined): Decision {
  const machine = node === undefined ? undefined : storedObject<Node>(store, 'core/nodes', node);
  return {
    type: 'evicted',
    how: 'request',
    message: '',
    ...(node !== undefined && { node }),
    ...(machine?.spec?.unschedulable && { cordoned: true }),
    // No control loop evicts for another reason.
    ...(user.name === systemUser.name && { rebalanced: true }),
  };
}

/** Undefined: neither a budget nor a last replica has refused it. */
export function refusalOf(error: unknown): Decision | undefined {
  if (!(error instanceof StatusError)) return undefined;
  const cause = error.status.details?.causes?.find(({ reason }) => reason === budgetCause || reason === replicaCause);
  return cause && { type: 'eviction-refused', message: cause.message ?? '' };
}
