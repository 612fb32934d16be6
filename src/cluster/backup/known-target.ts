/** What the cluster remembers of a backup target. Pure. */
import { locationOf, withUse } from '../../backup/repository.ts';
import type { BackupSettings, PruneGuard, TargetSettings } from '../../backup/target.ts';
import type { BackupState } from '../../rpc/messages/backup.ts';

/** Adds the nodes' backups of the state, so that `nodeName` refuses an empty target in their place. */
export function knownTarget(
  place: TargetSettings,
  { makers, last }: Pick<BackupState, 'makers' | 'last'>,
  nodeName: string,
): TargetSettings {
  let known = place;
  for (const maker of makers) {
    // Releases up to 1.0.0 stored only the last backup.
    const madeLast = last?.nodeName === maker.nodeName && last.to === place.to && last.savedMs >= maker.sinceMs;
    const use = maker.repository ?? (madeLast ? { location: locationOf(place) } : undefined);
    known = withUse(known, use, maker.nodeName === nodeName);
  }
  return known;
}

export const guardOf = (clusterId: string, { accepted, clocksDiffer }: BackupState): PruneGuard => ({
  clusterId,
  accepted,
  clocksDiffer,
});

/** The settings for a node's volume backups. */
export function agentSettings(own: BackupSettings, state: BackupState, nodeName: string, clusterId: string): BackupSettings {
  return {
    ...own,
    clusterId,
    place: knownTarget(own.place, state, nodeName),
    keySinceMs: state.key?.sinceMs,
    guard: guardOf(clusterId, state),
  };
}
