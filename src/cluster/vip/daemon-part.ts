/** The parts of a machine that holds the state which let it answer for the address that all share. */
import type { Api } from '../../api/types.ts';
import { withSleep } from '../../lib/clock.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import type { DaemonContext } from '../context.ts';
import type { HealthTable } from '../membership/health-table.ts';
import type { FollowedSettings } from '../settings/node.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { SharedAddress } from './holder.ts';
import { successorFor } from './successor.ts';
import type { Wire } from './wire.ts';

/** Leadership does not move again and again when that does not help. */
const handOverPauseMs = 60_000;
const handOverMsMax = 3_000;

export interface SharedAddressParts {
  members: () => readonly MemberRecord[];
  state: StateReplica;
  api: Api;
  shared: FollowedSettings;
  health: HealthTable;
  wire: Wire;
}

/** `stop` gives the address up. */
export function shareAddress(
  { config, clock, logger }: DaemonContext,
  parts: SharedAddressParts,
): Pick<SharedAddress, 'trouble' | 'stop'> {
  const { members, state, api, shared, health, wire } = parts;
  let triedMs = Number.NEGATIVE_INFINITY;
  const holder = new SharedAddress({
    async leads(term, signal) {
      try {
        await state.peer.call('readIndex', null, signal);
        const status = await state.status(signal);
        // Who steps down never leads again in the same term, so this machine has led the whole time.
        return status.role === 'leader' && status.term === term;
      } catch {
        // There is no quorum.
        return false;
      }
    },
    wire,
    async handOver(ip) {
      const nowMs = clock.monotonicMs();
      if (nowMs - triedMs < handOverPauseMs) return;
      triedMs = nowMs;
      const to = successorFor(ip, await state.status(), members());
      if (to === undefined) return;
      logger.warn({ ip, to }, 'the leader is not in the subnet of the virtual IP: transferring leadership');
      await state.peer.call('transferLeadership', to, AbortSignal.timeout(handOverMsMax));
    },
    serve: (ip) => api.serveAt(ip),
    nodeName: config.nodeName,
    clock: withSleep(clock),
    logger,
  });
  holder.start();
  holder.share(shared.sharedAddress);
  const stopFollowing = [
    shared.onChange(() => holder.share(shared.sharedAddress)),
    state.onRole((status) => holder.lead(status)),
    health.onChange(({ verdict }) => verdict === 'alive' && holder.tellAgain()),
  ];
  return {
    get trouble() {
      return holder.trouble;
    },
    async stop() {
      for (const end of stopFollowing) end();
      await holder.stop();
    },
  };
}
