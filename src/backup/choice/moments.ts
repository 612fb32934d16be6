/** Chooses the backups that a restore gives to volumes: for each pod, the newest moment that is usable in all its volumes. Pure. */
import { inOrder } from '../order.ts';
import { claimKey, type PointVolume } from '../points/point.ts';
import type { ListedVolumeBackup, OrderedVolumeBackup } from '../volumes/catalog.ts';
import type { LeftOut, Unusable } from './left-out.ts';

export interface ChoiceRules {
  /** Later backups are used only if a volume names one, or if its pod has no earlier moment. */
  atMs?: number;
  /** Each volume gets its own newest usable backup. */
  allowsMixed?: boolean;
}

/** What reading a backup has shown. */
export interface Inspection {
  /** The PVCs that were backed up with it, as NAMESPACE/NAME. */
  savedWith: string[];
  unusable?: Unusable;
}

export interface VolumeChoice {
  backup?: ListedVolumeBackup;
  /** Its newer backups: the newest for each reason. */
  leftOut: LeftOut[];
}

export interface RankedBackup extends ListedVolumeBackup {
  /** The position of its moment among those of its namespace. */
  rank: number;
}

interface Candidate {
  volume: PointVolume;
  /** Oldest first. */
  history: RankedBackup[];
  /** Those that are not ruled out yet. */
  remaining: RankedBackup[];
}

/** Its owner has decided against backups. A PVC that was merely never selected may have been forgotten. */
export const mayBeEmpty = ({ excluded }: Pick<PointVolume, 'excluded'>): boolean =>
  excluded === 'OptedOut' || excluded === 'Ephemeral';

/** Oldest first in each namespace. All volumes of a pod are in one. */
export function rankedBackups(backups: readonly OrderedVolumeBackup[]): RankedBackup[] {
  return [...Map.groupBy(backups, ({ namespace }) => namespace).values()].flatMap((ofNamespace) => {
    const ordered = inOrder(ofNamespace);
    const ranks = new Map(ordered.map(({ savedAt }, index) => [savedAt, index]));
    return ordered.map((backup) => ({ ...backup, rank: ranks.get(backup.savedAt)! }));
  });
}

/** A backup without an entry in `inspections`, which is by path, counts as usable. The result is in the order of `volumes`. */
export function chooseMoments(
  volumes: readonly PointVolume[],
  listed: readonly RankedBackup[],
  inspections: ReadonlyMap<string, Inspection>,
  { atMs = Number.POSITIVE_INFINITY, allowsMixed }: ChoiceRules,
): VolumeChoice[] {
  const byClaim = Map.groupBy(listed, claimKey);
  const candidates = volumes.map(
    (volume): Candidate => ({ volume, history: fullHistory(volume, byClaim.get(claimKey(volume)) ?? []), remaining: [] }),
  );
  const backedUp = candidates.filter(({ history }) => history.length > 0);
  const pods = [...Map.groupBy(backedUp, ({ volume }) => volume.group).values()];

  for (const pod of pods) {
    for (const candidate of pod) {
      const deciding = allowsMixed ? [candidate] : decidingIn(pod);
      const untilMs = Math.max(atMs, ...deciding.map(earliestLimitMs));
      candidate.remaining = candidate.history.filter(
        ({ path, savedAt }) => Date.parse(savedAt) <= untilMs && !inspections.get(path)?.unusable,
      );
    }
  }
  if (!allowsMixed) alignMoments(pods, inspections);

  return candidates.map((candidate) => {
    const chosen = candidate.remaining.at(-1);
    return { backup: chosen && asListed(chosen), leftOut: newerBackups(candidate, inspections, atMs) };
  });
}

/** A plan stores and prints it. */
function asListed({ namespace, claim, path, name, savedAt, series }: RankedBackup): ListedVolumeBackup {
  return { namespace, claim, path, name, savedAt, series };
}

/** Its own backups, preceded by those from before each import. The original volume may have gone on, with other data. */
function fullHistory({ series }: PointVolume, ofClaim: readonly RankedBackup[]): RankedBackup[] {
  let history: RankedBackup[] = [];
  for (const ids of series) {
    const [first] = history;
    const earlier = ofClaim.filter((backup) => ids.includes(backup.series) && (!first || backup.rank < first.rank));
    history = [...earlier, ...history];
  }
  return history;
}

/** A single requested backup of a cache must not cost a database its newer ones. */
function decidingIn(pod: readonly Candidate[]): readonly Candidate[] {
  const scheduled = pod.filter(({ volume }) => !volume.excluded);
  const required = pod.filter(({ volume }) => !mayBeEmpty(volume));
  return [scheduled, required].find(({ length }) => length > 0) ?? pod;
}

/** A recovery point may name a backup that is a little later than its state. */
function earliestLimitMs({ volume, history }: Candidate): number {
  const named = history.filter(({ path }) => path === volume.backup);
  return Math.min(...(named.length > 0 ? named : history).map(({ savedAt }) => Date.parse(savedAt)));
}

/** Below all ranks if no backup remains. */
const momentOf = ({ remaining }: Candidate): number => remaining.at(-1)?.rank ?? -1;

/** The releases that wrote format 1 backed up each volume by itself, so there is no common moment to find. */
const hasMoments = ({ volume, history }: Candidate): boolean => volume.series.some(([id]) => id === history.at(-1)?.series);

/** Steps back until no volume is ahead of one that it belongs with. */
function alignMoments(pods: readonly Candidate[][], inspections: ReadonlyMap<string, Inspection>): void {
  // A retained volume keeps the name of its deleted PVC. Manifests mean the namesake with the newest backup.
  const oldestFirst = pods.flat().sort((a, b) => a.history.at(-1)!.rank - b.history.at(-1)!.rank);
  const byClaim = new Map(oldestFirst.map((candidate) => [claimKey(candidate.volume), candidate]));
  const members = pods.map((pod) => pod.filter(hasMoments)).flatMap((pod) => pod.map((candidate) => ({ candidate, pod })));

  function stepBack({ candidate, pod }: (typeof members)[number]): boolean {
    const backup = candidate.remaining.at(-1);
    if (!backup) return false;

    // The manifest also knows of pods that the state does not have.
    const savedWith = (inspections.get(backup.path)?.savedWith ?? []).flatMap((claim) => byClaim.get(claim) ?? []);
    const partners = [
      ...decidingIn(pod),
      ...savedWith.filter(({ volume }) => !mayBeEmpty(volume) || mayBeEmpty(candidate.volume)),
    ];
    const behind = partners.find((other) => momentOf(other) < backup.rank);
    if (behind) candidate.remaining = candidate.remaining.filter(({ rank }) => rank <= momentOf(behind));
    return behind !== undefined;
  }

  let hasChanged = true;
  while (hasChanged) hasChanged = members.map(stepBack).includes(true);

  // A volume that does not decide may lack its pod's moment.
  for (const { candidate, pod } of members) {
    if (pod.some((other) => momentOf(other) > momentOf(candidate))) candidate.remaining = [];
  }
}

function newerBackups(candidate: Candidate, inspections: ReadonlyMap<string, Inspection>, atMs: number): LeftOut[] {
  // A volume without its pod's moment leaves out even its older backups.
  const byReason = new Map<string, LeftOut>();
  for (const { path, savedAt } of candidate.history.filter(({ rank }) => rank > momentOf(candidate))) {
    const why = inspections.get(path)?.unusable ?? ({ reason: Date.parse(savedAt) > atMs ? 'Later' : 'OtherMoment' } as const);
    const isUnwanted = mayBeEmpty(candidate.volume) && (why.reason === 'OtherMoment' || why.reason === 'WrongKey');
    const isIntended = why.reason === 'Later' || isUnwanted;
    byReason.set(why.reason, { claim: claimKey(candidate.volume), path, savedAt, ...why, isIntended });
  }
  return [...byReason.values()];
}
