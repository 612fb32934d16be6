/** The latest rolling reboot, and what each daemon has reported about its host. See docs/adr/0135-rolling-reboots.md. */

import type { NodeHealth } from '../machinery/nodes/node-health.ts';
import { RecordSet, TypedRecord } from '../records/record.ts';
import type { HostFacts, HostReport, RebootAction, RebootFailure, RebootPhase, RebootReport } from '../rpc/messages/reboot.ts';
import type { StoreReader } from '../store/types.ts';

export interface Target {
  id: string;
  name: string;
  /** Its boot when the reboots were requested. It is done once it has another. */
  bootId: string;
}

export interface Turn extends Target {
  phase: RebootPhase;
  /** The wall time at which the phase began. Only for display. */
  sinceMs?: number;
  /** For each workload that had a ready pod on the node, how many of its pods were not ready before the turn. */
  before: Record<string, number>;
  /** The pods that the drain evicts, once it has begun. */
  uids?: string[];
}

export interface RebootRecord {
  id: string;
  /** Without the node whose turn it is. */
  left: Target[];
  turn?: Turn | undefined;
  /** Node names. */
  done: string[];
  /** The opening of the window that started these reboots. Missing if an administrator did. */
  window?: string;
  started?: RebootAction;
  request?: 'pause' | 'cancel' | undefined;
  requested?: RebootAction | undefined;
  waitingFor?: string | undefined;
  failure?: RebootFailure | undefined;
  /** Wall time. The record stays after the end. */
  endedMs?: number;
}

export const rebootRecord = new TypedRecord<RebootRecord>('/kontiki/reboot');

/** By node name. */
export const hostRecords = new RecordSet<HostReport>('/kontiki/hosts/');

/** Undefined unless the daemon that runs now has reported them: an earlier one may have run in another boot. */
export function hostFactsOf(
  store: Pick<StoreReader, 'get'>,
  health: Pick<NodeHealth, 'get'>,
  name: string,
): HostFacts | undefined {
  const report = hostRecords.at(name).get(store);
  return report && report.incarnation === health.get(name)?.incarnation ? report.facts : undefined;
}

/** The name of the node that is to request its order now. */
export function dueNodeIn(store: Pick<StoreReader, 'get'>): string | undefined {
  const turn = rebootRecord.get(store)?.turn;
  return turn?.phase === 'drained' ? turn.name : undefined;
}

function stateOf({ request, failure, endedMs }: RebootRecord): RebootReport['state'] {
  if (request === 'cancel') return endedMs === undefined ? 'cancelling' : 'cancelled';
  if (endedMs !== undefined) return 'finished';
  if (failure) return 'stopped';
  return request === 'pause' ? 'paused' : 'running';
}

export function reportOf(record: RebootRecord): RebootReport {
  const { id, done, left, turn, waitingFor, failure, started, requested, endedMs } = record;
  const now = turn && { node: turn.name, phase: turn.phase, sinceMs: turn.sinceMs };
  return {
    id,
    state: stateOf(record),
    done,
    left: left.map(({ name }) => name),
    started,
    requested,
    endedMs,
    now,
    waitingFor,
    failure,
  };
}
