/** What the commands for mirrored volumes say of copies. Pure. */
import { humanDuration } from '../../machinery/duration.ts';
import type { PersistentVolume } from '../../machinery/kind-types.ts';
import { type Copies, copiesOf } from '../../machinery/volumes/copies.ts';
import { progressOf } from '../../machinery/volumes/mirrored.ts';

/** A volume's copies as `kontiki volume list -o json` shows it. */
export interface ListedCopies {
  wanted: number;
  /** Machines with every write. */
  current: string[];
  /** `incomplete`: parts of it are older than others, so nobody could use it. */
  behind: { machine: string; since: string; incomplete: boolean; progress?: number }[];
}

export function listedCopies(volume: PersistentVolume): ListedCopies | undefined {
  const copies = copiesOf(volume);
  if (!copies) return undefined;
  const progress = progressOf(volume);
  const behind = Object.entries(copies.behind).map(([machine, { since, mixed = false }]) => {
    const part = progress[machine];
    return { machine, since, incomplete: mixed, ...(part === undefined ? {} : { progress: part }) };
  });
  return { wanted: copies.wanted, current: [...copies.current], behind };
}

/** `2/2 node-1, node-2`, or `1/2 node-1; node-2 62 %`. */
export function copiesCell({ wanted, current, behind }: ListedCopies, nowMs: number): string {
  const late = behind.map(({ machine, since, incomplete, progress }) => {
    if (progress !== undefined) return `${machine} ${Math.floor(progress * 100)} %`;
    return incomplete
      ? `${machine} incomplete`
      : `${machine} behind for ${humanDuration(Math.max(0, nowMs - Date.parse(since)))}`;
  });
  return [`${current.length}/${wanted} ${current.join(', ')}`, ...late].join('; ');
}

/** The record when one machine gets another content from a file. What the others have belongs to another line. */
export function importedCopy(copies: Copies, machine: string, at: string): Copies {
  const { writer: _, ...rest } = copies;
  const others = Object.fromEntries(copies.current.map((name) => [name, { since: at }]));
  const { [machine]: __, ...behind } = { ...copies.behind, ...others };
  return { ...rest, step: copies.step + 1, current: [machine], behind, equal: true, line: copies.line + 1 };
}

export interface LossOffer {
  /** Whose copy would be used. */
  machine: string;
  since: string;
  /** Who has the writes that would be lost. */
  holders: readonly string[];
}

/** What would be lost; a text: why nothing needs to be lost, or nothing can be used. */
export function lossOffer({ writer, current, behind }: Copies, isReady: (machine: string) => boolean): LossOffer | string {
  const living = current.find(isReady);
  if (living !== undefined && (writer === undefined || writer === living)) {
    return `nothing needs to be lost: ${living} is ready and has all writes`;
  }
  if (writer !== undefined) return `${writer} has not certainly stopped writing yet: try again in some seconds`;
  const [latest] = Object.entries(behind)
    .filter(([machine, { mixed }]) => !mixed && isReady(machine))
    .sort(([, a], [, b]) => Date.parse(b.since) - Date.parse(a.since));
  if (!latest) return 'no machine that is ready has a complete copy, not even an older one';
  return { machine: latest[0], since: latest[1].since, holders: current };
}

export function lossText(claim: string, { machine, since, holders }: LossOffer, nowMs: number): string {
  const at = `${new Date(since).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
  const are = holders.length === 1 ? 'is' : 'are';
  return `Only ${holders.join(' and ')}, which ${are} not ready, ${holders.length === 1 ? 'has' : 'have'} the latest writes to the volume of ${claim}.
The copy on ${machine} has nothing that was written after ${at} (${humanDuration(Math.max(0, nowMs - Date.parse(since)))} ago).
If you go on, those writes are lost for good, even if ${holders.join(' or ')} comes back.
`;
}
