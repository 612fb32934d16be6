/**
 * Says when nothing may be pruned (ADR 94). A foreign backup has the cluster's ID, but the cluster has not made it. Whoever finds
 * one writes `clusters/ID/TIME-ID.conflict`, which also holds the other writer, and tells a restore that `latest` is ambiguous.
 */
import { basename } from 'node:path';
import { ignoring } from '../lib/errors.ts';
import { isInFuture } from '../lib/time/stored-time.ts';
import { pointNames } from './points/record-file.ts';
import { isOfCluster, shortId } from './state-names.ts';
import type { Acceptance, BackupTarget, PruneGuard } from './target.ts';
import { dateOf, readTimedName, timedName } from './timed-name.ts';
import { writeChecked } from './volumes/blobs.ts';

export interface Hold {
  reason: 'Foreign' | 'Future';
  /** The path of a backup or a conflict marker. */
  file: string;
}

export const heldMs = ({ file }: Pick<Hold, 'file'>): number => Date.parse(dateOf(basename(file)));

export function isOpen(hold: Hold, accepted: Acceptance | undefined, nowMs: number): boolean {
  const untilMs = accepted?.[hold.reason] ?? Number.NEGATIVE_INFINITY;
  if (isInFuture(heldMs(hold), nowMs) !== (hold.reason === 'Future')) return false;
  // An acceptance with the time of a wrong clock must not cover later backups.
  return heldMs(hold) > untilMs || (hold.reason === 'Foreign' && isInFuture(untilMs, nowMs));
}

const markerDir = (clusterId: string) => `clusters/${shortId(clusterId)}`;

export async function conflictMarkers(target: BackupTarget, clusterId: string): Promise<string[]> {
  const dir = markerDir(clusterId);
  return (await target.list(dir)).flatMap(({ name }) => (readTimedName(name, 'conflict') ? `${dir}/${name}` : []));
}

/** Call it before adding a backup, which would hide the foreign ones. `found` has paths; `earlier` is the previous result. */
export async function findHold(
  target: BackupTarget,
  { clusterId, accepted }: PruneGuard,
  found: { all: readonly string[]; foreign: readonly string[]; earlier?: Hold },
  nowMs: number,
): Promise<Hold | undefined> {
  const latestOpen = (reason: Hold['reason'], files: readonly string[]): Hold | undefined => {
    const holds = files.map((file) => ({ reason, file })).filter((hold) => isOpen(hold, accepted, nowMs));
    return holds.sort((a, b) => heldMs(a) - heldMs(b)).at(-1);
  };

  const markers = await conflictMarkers(target, clusterId);
  const marked = latestOpen('Foreign', markers);
  // An append-only account cannot remove them.
  for (const file of markers.filter((file) => heldMs({ file }) <= (accepted?.Foreign ?? -1) && !marked))
    await target.remove(file).catch(ignoring('Credentials'));

  const foreign = latestOpen('Foreign', [...found.foreign, ...(found.earlier?.reason === 'Foreign' ? [found.earlier.file] : [])]);
  if (foreign && !marked) {
    const marker = `${markerDir(clusterId)}/${timedName(heldMs(foreign), shortId(clusterId), 'conflict')}`;
    // The cluster remembers the hold, so the next task tries again.
    await writeChecked(target, marker, Buffer.alloc(0)).catch(ignoring('Full'));
  }

  const states = (await pointNames(target)).filter(isOfCluster(clusterId));
  return foreign ?? marked ?? latestOpen('Future', [...states, ...found.all]);
}

/** Why the latest backup of this cluster may not be its own. Undefined if no copy of it is known. */
export async function sharedTargetProblem(target: BackupTarget, clusterId: string): Promise<string | undefined> {
  const [marker] = await conflictMarkers(target, clusterId);
  return marker && `a cluster and a copy of it have both made backups (${marker}), so the latest may be the copy's`;
}
