/** What the nodes of a replicated volume report about its replicas, in annotations of the PersistentVolume. Pure. */
import { isObject, tryParse } from '../../lib/collections/json.ts';
import { version } from '../../lib/version.ts';
import type { PersistentVolume } from '../kinds/kind-types.ts';
import { initialReplicaRecord, replicaRecordAnnotation, replicaRecordOf, replicaRecordText } from './replica-record.ts';

/** Set by `kontiki volume verify` to a new value, which starts a scrub. */
export const scrubRequest = 'kontiki.io/verify';
/** The last completed scrub and the one in progress, as JSON. */
export const lastScrub = 'kontiki.io/last-scrub';
export const scrubProgress = 'kontiki.io/scrub-progress';
/** JSON: for each node whose replication port the writer cannot connect to, its address and port. */
export const unreachableReplicas = 'kontiki.io/unreachable-replicas';
/** JSON: `true` for each node whose disk has hung since its replica was last in sync. */
export const hungReplicas = 'kontiki.io/hung-replicas';
/** JSON: the seconds until each node's resync ends. */
export const resyncSecondsLeft = 'kontiki.io/resync-seconds-left';
/** JSON: for each node that keeps data which a resync has overwritten, the directory. Each node writes its own entry. */
export const keptDifferences = 'kontiki.io/kept-differences';
/** The release that began to replicate the volume. Releases up to 1.0.0, which can leave replicas different, do not set it. */
export const replicatedSince = 'kontiki.io/replicated-since';

/** The annotations of a volume that is replicated from now on. */
export const initialReplicaAnnotations = (node: string, wanted: number): Record<string, string> => ({
  [replicaRecordAnnotation]: replicaRecordText(initialReplicaRecord(node, wanted)),
  [replicatedSince]: version,
});

export const scrubIntervalMs = 7 * 24 * 60 * 60_000;

export interface Scrub {
  /** The value of `scrubRequest` when it began. */
  request?: string | undefined;
  /** The result does not apply to replicas of another lineage. */
  line: number;
  /** The node whose replica the others were compared with. */
  writer: string;
  /** The size of the 1 MiB pieces that differ, for each of the others. */
  differing: Record<string, number>;
  /** The offset up to which the volume was compared. */
  offset: number;
  /** ISO time of the last progress. */
  at: string;
  /**
   * Anything but `all` was stored for the replication process of a release up to 1.0.0, which skipped data and could leave new
   * differences afterwards.
   */
  coverage?: 'all' | 'marked' | 'completed';
}

type Annotated = Pick<PersistentVolume, 'metadata'>;

function objectIn({ metadata }: Annotated, annotation: string): Record<string, unknown> {
  const value = tryParse(metadata.annotations?.[annotation] ?? '{}');
  return isObject(value) ? value : {};
}

/** Undefined when there is none for the replicas as they are now. */
export function scrubOf(volume: PersistentVolume, annotation: typeof lastScrub | typeof scrubProgress): Scrub | undefined {
  const found = objectIn(volume, annotation);
  const isScrub = isObject(found.differing) && Number.isSafeInteger(found.offset) && typeof found.at === 'string';
  return isScrub && found.line === replicaRecordOf(volume)?.line ? (found as unknown as Scrub) : undefined;
}

/** The nodes whose replicas were found to differ, the writer of that time first. Empty if none were. */
export function differingReplicas(volume: PersistentVolume): string[] {
  for (const scrub of [scrubOf(volume, scrubProgress), scrubOf(volume, lastScrub)]) {
    const nodes = Object.keys(scrub?.differing ?? {}).filter((node) => scrub!.differing[node]! > 0);
    if (nodes.length > 0) return [scrub!.writer, ...nodes];
  }
  return [];
}

/** Whether a scrub is in progress, requested or scheduled, or a release up to 1.0.0 may have left the replicas different. */
export function isScrubDue(volume: PersistentVolume, nowMs: number): boolean {
  const { annotations = {}, creationTimestamp } = volume.metadata;
  const last = scrubOf(volume, lastScrub);
  if (scrubOf(volume, scrubProgress) || annotations[scrubRequest] !== last?.request) return true;

  if (last ? last.coverage !== 'all' : !annotations[replicatedSince]) return true;

  // A time in the future comes from a wrong clock, and must not stop the schedule.
  return Math.abs(nowMs - new Date(last?.at ?? creationTimestamp ?? 0).getTime()) >= scrubIntervalMs;
}

export const unreachableOf = (volume: Annotated): Record<string, unknown> => objectIn(volume, unreachableReplicas);

export const hungNodesOf = (volume: Annotated): string[] => Object.keys(objectIn(volume, hungReplicas));

export const keptDifferencesOf = (volume: Annotated): Record<string, unknown> => objectIn(volume, keptDifferences);

export function secondsLeftOf(volume: Annotated, node: string): number | undefined {
  const seconds = objectIn(volume, resyncSecondsLeft)[node];
  return typeof seconds === 'number' && seconds >= 0 ? seconds : undefined;
}

/** The replication port, unless it is taken. */
export const mirrorPort = 10_260;
