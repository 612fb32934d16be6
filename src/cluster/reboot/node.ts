/** Reports this node's host to the cluster, and reboots it when it is its turn. */

import type { Identity } from '../../data-dir/identity.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { HostFacts, HostOrder, HostReport } from '../../rpc/messages/reboot.ts';
import { Reconciler, type Source } from '../part.ts';

const idleMs = 60_000;
/** While its order is due. After failures the interval grows from this. */
const retryMs = 2_000;
/** An order that takes longer is dropped, since the cluster may have changed. The node requests it again. */
const orderTimeoutMs = 15_000;

export interface OwnHost {
  /** `checksNeed`: whether to find out `needsReboot`, which can be costly. */
  facts(checksNeed: boolean, signal: AbortSignal): Promise<HostFacts>;
  /** Requests a reboot from the init system. Rejects if this daemon may not. */
  reboot(signal: AbortSignal): Promise<void>;
}

export interface NodeRebootOptions {
  identity: Pick<Identity, 'nodeName' | 'incarnation'>;
  ownHost: OwnHost;
  exchange(report: HostReport, signal: AbortSignal): Promise<HostOrder>;
  /** Fires when this node's order may be due. */
  watch?: readonly Source[];
  /** For a node that has nothing to watch. */
  pollMs?: number;
  clock: Clock;
  logger: Logger;
}

export function nodeReboot({
  identity,
  ownHost,
  exchange,
  watch = [],
  pollMs = idleMs,
  clock,
  logger,
}: NodeRebootOptions): Reconciler {
  const { nodeName, incarnation } = identity;
  let latest: HostOrder = { isDue: false, hasWindow: false };
  let failures = 0;

  async function reconcile(signal: AbortSignal): Promise<void> {
    const facts = await ownHost.facts(latest.hasWindow, signal);
    const timeout = timeoutSignal(clock, orderTimeoutMs, signal);
    const order = await exchange({ nodeName, incarnation, facts }, timeout);

    if (order.endBoot === facts.bootId) {
      logger.info({ code: 'RebootRequested' }, "rebooting this node's host");
      await ownHost.reboot(timeout).catch((error: unknown) => {
        logger.error({ code: 'RebootFailed', error }, "failed to reboot this node's host");
        throw error;
      });
    }
    latest = order;
    failures = 0;
  }

  return new Reconciler({
    name: "the node's reboots",
    clock,
    logger,
    watch,
    intervalMs() {
      if (failures > 0) return backoffMs(failures - 1, retryMs, pollMs);
      return latest.isDue && !latest.endBoot ? retryMs : pollMs;
    },
    reconcile,
    failure(error) {
      failures++;
      logger.debug({ error }, 'failed to report this host to the cluster');
    },
  });
}
