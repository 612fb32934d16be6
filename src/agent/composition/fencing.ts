/** Fences pods and notifies the data path when this node loses contact with the quorum. */
import { existsSync } from 'node:fs';
import type { Sockets } from '../../host/host.ts';
import { linuxSockets } from '../../host/linux/sockets.ts';
import { type Clock, includingSuspend } from '../../lib/time/clock.ts';
import type { QuorumContact } from '../../network/index.ts';
import { LeaseGate } from '../fencing/lease-gate.ts';
import { LeaseWatch, leaseReader } from '../fencing/lease-watch.ts';
import { LeaseGuard, type LeaseGuardOptions } from '../fencing/linux/lease-guard.ts';
import type { PodManager } from '../pods/pod-manager.ts';
import type { AgentContext } from './context.ts';
import type { NodeContext } from './node.ts';

const guardCheckIntervalMs = 2_000;

export type LeaseParts = ReturnType<typeof leasePart>;

/** What fencing needs from the operating system. */
export interface LeaseSystem {
  /** Its monotonic time advances during suspend. */
  bootClock: Clock;
  sockets: Sockets;
  newGuard(options: LeaseGuardOptions): LeaseGuard;
}

const linuxLease = ({ clock }: AgentContext): LeaseSystem => ({
  bootClock: includingSuspend(clock),
  sockets: linuxSockets,
  newGuard: (options) => new LeaseGuard(options),
});

interface Needs extends NodeContext {
  contact: QuorumContact;
}

/** Constructs what pods consult before they run. `fencingPart` starts it. */
export function leasePart(context: Needs, system = linuxLease(context)) {
  const { options, events, executor, clock, aligned, logger, node, contact } = context;
  const { leaseSocket, awayFile, aloneFile, dataDir, stopAfterLeaseLossMs: stopAfterMs = 0 } = options;

  const isAlone = () => aloneFile !== undefined && existsSync(aloneFile);
  const hasExpired = (): boolean => leaseWatch?.held === false && !isAlone();
  const leaseGate = new LeaseGate({ clock, watched: leaseSocket !== undefined, hasExpired, stopAfterMs });
  const leaseGuard =
    leaseSocket === undefined || awayFile === undefined
      ? undefined
      : system.newGuard({ leaseSocket, awayFile, aloneFile, executor, dataDir, stopAfterMs, logger });

  const regained = () => {
    contact.regained();
    leaseGate.regained();
  };
  const leaseWatch =
    leaseSocket === undefined
      ? undefined
      : new LeaseWatch({
          request: leaseReader(system.sockets, leaseSocket, aligned),
          isAlone,
          events,
          node,
          clock: system.bootClock,
          aligned,
          logger,
          onOverdue: (isOverdue) => contact.setDoubt(isOverdue),
          onLeaseLost: () => {
            contact.lost();
            leaseGate.lost();
          },
          onLeaseResumed: () => leaseGate.resumed(),
          onLeaseRegained: regained,
          onFirstLease: regained,
        });

  return { leaseGate, leaseGuard, leaseWatch };
}

export function fencingPart(context: Needs & LeaseParts & { manager: PodManager }): void {
  const { leaseGate, leaseGuard, leaseWatch, manager, contact, aligned, logger, signal, onStart, defer, run } = context;

  const keepLeaseGuard = () => {
    if (!leaseGuard) return;
    leaseGuard
      .keep()
      .catch((error) => logger.warn({ error }, 'failed to start the lease guard, which fences pods if the agent dies; retrying'))
      .then(() => aligned.setTimer(guardCheckIntervalMs, () => signal.aborted || keepLeaseGuard()));
  };

  onStart(() => leaseGate.start(manager));
  onStart(keepLeaseGuard);
  defer(() => leaseGate.stop());
  defer(() => contact.stop());

  // The watch sets timers in the gate and the contact, so it stops before them.
  if (leaseWatch) run(leaseWatch);
}
