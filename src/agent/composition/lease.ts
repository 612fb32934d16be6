/** Stops pods and releases addresses when this node loses contact with the quorum. */
import { existsSync } from 'node:fs';
import { includingSuspend } from '../../lib/clock.ts';
import { LeaseGuard } from '../host/lease-guard.ts';
import { askLease, LeaseWatch } from '../lease-watch.ts';
import { LeaseGate } from '../pods/lease-gate.ts';
import type { AgentContext } from './agent-parts.ts';
import type { NetworkingParts } from './networking.ts';
import type { NodeParts } from './node.ts';

const guardCheckIntervalMs = 2_000;

export type LeaseParts = ReturnType<typeof composeLease>;

export function composeLease(basis: AgentContext, { node }: NodeParts, { announcements, localNames }: NetworkingParts) {
  const { options, events, executor, clock, aligned, logger, signal } = basis;
  const { leaseSocket, awayFile, aloneFile, dataDir, stopAfterLeaseLossMs: stopAfterMs = 0 } = options;
  const leaseGate = new LeaseGate({ clock, watched: leaseSocket !== undefined, stopAfterMs });
  const leaseGuard =
    leaseSocket === undefined || awayFile === undefined
      ? undefined
      : new LeaseGuard({ leaseSocket, awayFile, aloneFile, executor, dataDir, stopAfterMs, logger });
  const keepLeaseGuard = () => {
    if (!leaseGuard) return;
    leaseGuard
      .keep()
      .catch((error) => logger.warn({ error }, 'failed to start the lease guard, which fences pods if the agent dies; retrying'));
    aligned.setTimer(guardCheckIntervalMs, () => signal.aborted || keepLeaseGuard());
  };
  const regained = () => {
    announcements.setLeased(true);
    localNames.setLeased(true);
    leaseGate.regained();
  };
  const leaseWatch =
    leaseSocket === undefined
      ? undefined
      : new LeaseWatch({
          ask: () => askLease(leaseSocket),
          isAlone: () => aloneFile !== undefined && existsSync(aloneFile),
          events,
          node,
          clock: includingSuspend(clock),
          aligned,
          logger,
          onLeaseLost: () => {
            announcements.setLeased(false);
            localNames.setLeased(false);
            leaseGate.lost();
          },
          onLeaseRegained: regained,
          onFirstLease: regained,
        });
  return { leaseGate, leaseGuard, keepLeaseGuard, leaseWatch };
}
