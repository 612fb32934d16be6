/**
 * A daemon announces a clean stop. Its containers keep running, and for a while its silence does not count as death, so it can be
 * restarted or upgraded without its pods being rescheduled. The record names one incarnation of the daemon, and is void once
 * a later one reports a lease in its heartbeats. So it needs no deletion, which might happen before the first heartbeat.
 */

import { decodeJson } from '../../lib/text/bytes.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { type DowntimeHost, uptimeFileOf } from '../../peer/downtime.ts';
import { RecordSet } from '../../records/record.ts';
import type { ClusterStore, StoreReader, StoreRecord } from '../../store/types.ts';

/** Longer than a restart takes. After that, the node counts as dead like any other silent one. */
export const restartGraceMs = 30_000;

export interface PlannedRestart {
  /** The wall time until which the node's silence is expected. */
  untilMs: number;
  /** The incarnation that has stopped (see Identity). */
  incarnation: number;
  /** Not stored. Only wall clocks say that the restart is over, so the node may count as dead, but not yet as fenced. */
  seemsOver?: true;
}

/** By node name. */
export const plannedRestartRecords = new RecordSet<PlannedRestart>('/kontiki/away/');

/** When this process first saw each record, on the monotonic clock, and whether its writer was still sending heartbeats then. */
const seen = new WeakMap<StoreRecord, { sinceMs: number; isFresh: boolean }>();

/**
 * Undefined when the node's silence is not expected, or no longer. `lastIncarnation` is the incarnation in its latest heartbeat. The node
 * wrote the time by its own clock: if that is an hour ahead, its pods must not wait for an hour, and if it is an hour behind,
 * they must not move at each restart.
 */
export function plannedRestartOf(
  store: StoreReader,
  nodeName: string,
  clock: Clock,
  lastIncarnation?: number,
): PlannedRestart | undefined {
  const record = store.get(plannedRestartRecords.at(nodeName).key);
  if (!record) return undefined;
  const nowMs = clock.monotonicMs();
  const restart = decodeJson<PlannedRestart>(record.value);
  const first = seen.get(record) ?? {
    sinceMs: nowMs,
    isFresh: lastIncarnation !== undefined && lastIncarnation === restart.incarnation,
  };
  seen.set(record, first);

  if (nowMs - first.sinceMs >= restartGraceMs) return undefined;
  return first.isFresh || restart.untilMs > clock.wallMs() ? restart : { ...restart, seemsOver: true };
}

export async function announceRestart(
  store: ClusterStore,
  { nodeName, incarnation }: { nodeName: string; incarnation: number },
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  await plannedRestartRecords.at(nodeName).write(store, { untilMs: clock.wallMs() + restartGraceMs, incarnation }, signal);
}

/**
 * Announces the stop, then records locally that this node's silence will not count as death. Until then, pods that must not run
 * twice may keep running (src/host/linux/perl/lease-guard.pl). Returns the announcement's result.
 */
export async function announceStop<T>(awayFile: string, host: DowntimeHost, announce: () => Promise<T>): Promise<T> {
  const untilMs = Math.floor(host.bootClock.monotonicMs()) + restartGraceMs;
  const response = await announce();
  host.files.write(uptimeFileOf(awayFile), String(untilMs));
  return response;
}
