/**
 * A daemon announces a clean stop. Its containers keep running, and for a while its silence does not count as death, so it can be
 * restarted or upgraded without its pods being rescheduled. The record names one incarnation of the daemon, and is void once
 * heartbeats of a later one arrive. So it needs no deletion, which might happen before the first heartbeat.
 */

import type { Host } from '../../host/host.ts';
import { decodeJson } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import { RecordSet } from '../../records/record.ts';
import type { ClusterStore, StoreReader, StoreRecord } from '../../store/types.ts';

/** Longer than a restart takes. After that, the node counts as dead like any other silent one. */
export const awayMs = 30_000;

export interface Away {
  /** The wall time until which the node's silence is expected. */
  untilMs: number;
  /** The incarnation that has stopped (see Identity). Undefined for a worker of an earlier version, which deletes the record itself. */
  incarnation?: number | undefined;
}

/** By node name. */
export const awayRecords = new RecordSet<Away>('/kontiki/away/');

/** When this process first saw each record, on the monotonic clock, and whether its writer was still sending heartbeats then. */
const seen = new WeakMap<StoreRecord, { sinceMs: number; isFresh: boolean }>();

/**
 * Undefined when the node's silence is not expected, or no longer. `heard` is the incarnation in its latest heartbeat. The node
 * wrote the time by its own clock: if that is an hour ahead, its pods must not wait for an hour, and if it is an hour behind,
 * they must not move at each restart.
 */
export function awayOf(store: StoreReader, nodeName: string, clock: Clock, heard?: number): Away | undefined {
  const record = store.get(awayRecords.at(nodeName).key);
  if (!record) return undefined;
  const nowMs = clock.monotonicMs();
  const away = decodeJson<Away>(record.value);
  const first = seen.get(record) ?? { sinceMs: nowMs, isFresh: heard !== undefined && heard === away.incarnation };
  seen.set(record, first);
  return (first.isFresh || away.untilMs > clock.wallMs()) && nowMs - first.sinceMs < awayMs ? away : undefined;
}

export async function announceAway(
  store: ClusterStore,
  { nodeName, incarnation }: { nodeName: string; incarnation?: number | undefined },
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const operations = [awayRecords.at(nodeName).put({ untilMs: clock.wallMs() + awayMs, incarnation })];
  await store.write({ conditions: [], operations }, signal);
}

/**
 * Announces the stop, then records locally that this node's silence will not count as death. Until then, pods that must not run
 * twice may keep running (src/agent/host/lease-guard.pl). Returns the announcement's result.
 */
export async function leaveOpenly<T>(
  file: string,
  { clock, files }: Pick<Host, 'clock' | 'files'>,
  announce: () => Promise<T>,
): Promise<T> {
  const untilMs = clock.wallMs() + awayMs;
  const answer = await announce();
  files.write(file, String(untilMs));
  return answer;
}

/** Called by workers of earlier versions when they are back. */
export async function forgetAway(store: ClusterStore, nodeName: string, signal: AbortSignal): Promise<void> {
  if (!store.get(awayRecords.at(nodeName).key)) return;
  await store.write({ conditions: [], operations: [awayRecords.at(nodeName).delete()] }, signal);
}
