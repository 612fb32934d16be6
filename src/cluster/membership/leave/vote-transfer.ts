/** The only voter gives its vote to a learner before its host shuts down, so that the control plane stays available. */

import type { Logger } from '../../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { isReady } from '../../../machinery/objects/conditions.ts';
import { nodes } from '../../../machinery/resources/resources.ts';
import { memberRecords } from '../../../records/cluster-records.ts';
import { encodePeerRequest } from '../../../rpc/peer-requests.ts';
import type { StateReplica } from '../../state/state-replica.ts';
import type { HealthTable } from '../health-table.ts';
import { recordedMembers } from '../leader.ts';
import { successorOfSoleVoter } from '../plan.ts';
import { plannedRestartRecords } from '../planned-restart.ts';

/** After this the shutdown continues. Raft completes an unfinished change when both nodes run again. */
const timeoutMs = 5_000;

export interface VoteTransferOptions {
  state: StateReplica;
  health: HealthTable;
  client: Client;
  clock: Clock;
  logger: Logger;
}

/** Call after the stop was announced, so that the successor does not give the vote back. Does nothing on other nodes. */
export async function transferSoleVote(options: VoteTransferOptions): Promise<void> {
  const { state, health, clock, logger } = options;
  const signal = timeoutSignal(clock, timeoutMs);
  const status = await state.status(signal);
  const recorded = recordedMembers(state.local, health, new Map(), clock.monotonicMs());
  const successor = successorOfSoleVoter({ status, recorded });
  if (successor === undefined) return;

  const nodeName = memberRecords.at(successor).get(state.local)?.nodeName;
  if (nodeName === undefined || !(await staysUp(nodeName, options, signal))) return;

  // A successor that has just died still looks alive, and a change that has begun cannot finish without it.
  await state.peer.call('requestFromMember', { peer: successor, request: encodePeerRequest({ type: 'logged' }) }, signal);

  const learners = [status.id, ...status.membership.learners.filter((peer) => peer !== successor)];
  await state.peer.changeMembership({ type: 'set', voters: [successor], learners }, signal);
  logger.info({ code: 'VoteTransferred', to: nodeName }, 'transferred the only vote; the control plane now needs that node');
}

/** A node whose host shuts down is not Ready, and a daemon that stops announces it. */
async function staysUp(nodeName: string, { state, health, client }: VoteTransferOptions, signal: AbortSignal): Promise<boolean> {
  const node = await client.get(nodes, nodeName, { signal });
  const view = health.get(nodeName);
  const stop = plannedRestartRecords.at(nodeName).get(state.local);

  return isReady(node) && view?.verdict === 'alive' && stop?.incarnation !== view.incarnation;
}
