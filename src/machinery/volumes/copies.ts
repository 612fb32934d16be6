/**
 * Which machines have a mirrored volume, and who may write to it. This record stands in the PersistentVolume, so the cluster's log decides
 * about each change. Pure.
 *
 * One machine writes at a time, in a term of its own. It acknowledges a write only when all machines in `current` have it, and whoever does
 * not answer is struck off here first. So each machine in `current` has every acknowledged write and may begin the next term, and no other
 * one may. A copy accepts writes of its highest term only.
 *
 * Copies differ after a term that ended suddenly, by writes that nobody was promised. So the next term begins with its writer's copy alone;
 * the others join as soon as they are equal.
 *
 * After a restore, the record or a disk may be older than the rest. So the disks keep their own history, and each term begins with a comparison
 * of both: see src/agent/mirror/start-plan.ts.
 */
import type { PersistentVolume } from '../kind-types.ts';
import { sameJson } from '../same-json.ts';

export const copiesAnnotation = 'kontiki.io/copies';

export interface Copies {
  /** The number of machines that the volume shall be on. */
  wanted: number;
  /** The number of this record: each change has the next one. */
  step: number;
  term: number;
  /** The machine that writes. Missing while nobody uses the volume. */
  writer?: string;
  /** Machines with every acknowledged write, the writer first. Never empty. */
  current: readonly string[];
  /** Machines that lack acknowledged writes. */
  behind: Readonly<Record<string, Behind>>;
  /** The copies in `current` are the same, byte by byte, since the last writer ended in peace. */
  equal?: boolean;
  /** Raised when a loss was accepted: copies of another line have nothing in common. */
  line: number;
  /** The record comes from a restore and may be outdated. No term begins until the disks of these nodes were compared with it. */
  unverified?: readonly string[];
  /** Each of these nodes has acknowledged writes that the others lack. No term begins until a person chooses one. */
  conflict?: Readonly<Record<string, Diverged>>;
}

export interface Diverged {
  /** The line on its disk, which may be above that of a restored record. */
  line: number;
  /** When it was last in use (ISO time). */
  usedAt: string;
}

export interface Behind {
  /** The copy has each write acknowledged until then (ISO time), unless it is mixed. */
  since: string;
  /** It is being brought up to date, or was never complete: parts of it are older than others, so no file system could be read from it. */
  mixed?: boolean;
}

/** A volume that only one machine has, as it was made there. */
export const firstCopy = (machine: string, wanted: number): Copies => ({
  wanted,
  step: 1,
  term: 0,
  current: [machine],
  behind: {},
  equal: true,
  line: 1,
});

/** What may happen to the record. Times are ISO texts. */
export type CopiesChange =
  /** A node wants to write. `after`: the highest term on any disk, which may be above that of a restored record. */
  | { type: 'begin'; machine: string; at: string; after?: number }
  /** An in-sync node has compared the disks with the record. `newest` has every write that any of them has, and `line` on its disk. */
  | { type: 'reconcile'; machine: string; newest: string; line: number; at: string }
  /** An in-sync node has compared the disks, and none has every write. */
  | { type: 'diverge'; machine: string; conflict: NonNullable<Copies['conflict']> }
  /** The writer strikes copies off. Machines that do not answer leave `current`. `mixed`: those that it goes on to change. */
  | { type: 'strike'; term: number; machines: readonly string[]; mixed?: readonly string[]; at: string }
  /** The writer says this before it changes the copy of a machine that is behind. */
  | { type: 'fill'; term: number; machine: string }
  /** The writer says that this machine has everything. */
  | { type: 'join'; term: number; machine: string }
  /** The writer ends its term, or the leader does when the writer is certain to have stopped; then the copies may differ. */
  | { type: 'end'; term: number; equal: boolean }
  /** The writer's disk has lost writes: the others go on without its copy. One that is alone begins anew with what it has. */
  | { type: 'fail'; term: number }
  /** A machine no longer has its copy, as when its disk was wiped. It gets another one. */
  | { type: 'lose'; machine: string; at: string }
  /** The leader says that this machine gets a copy, or gives its copy up. */
  | { type: 'place'; machine: string; at: string }
  | { type: 'drop'; machine: string }
  /** The leader says, while nobody writes, that this machine answers for the volume. */
  | { type: 'lead'; machine: string }
  | { type: 'want'; count: number }
  /** A person accepts that what only the other machines have is lost. */
  | { type: 'accept-loss'; machine: string; at: string }
  /** A person says which replica counts, among those that are in sync or in conflict. This ends the term. */
  | { type: 'choose'; machine: string; at: string }
  /** The cluster state was restored, and this record with it. */
  | { type: 'restore' };

/** The record after a change. Undefined when the change is not possible now, or changes nothing. */
export function changedCopies(copies: Copies, change: CopiesChange): Copies | undefined {
  const next = nextCopies(copies, change);
  return next && !sameJson(next, copies) ? { ...next, step: copies.step + 1 } : undefined;
}

function nextCopies(copies: Copies, change: CopiesChange): Copies | undefined {
  const { current, behind } = copies;
  if ('term' in change && (copies.writer === undefined || copies.term !== change.term)) return undefined;
  switch (change.type) {
    case 'begin': {
      const { machine, at, after = 0 } = change;
      if (!mayLead(copies, machine) || isOnHold(copies)) return undefined;
      const others = without(current, machine);
      const begun = { ...copies, term: Math.max(copies.term, after) + 1, writer: machine, equal: undefined };
      if (copies.equal) return { ...begun, current: [machine, ...others] };
      return { ...begun, current: [machine], behind: { ...behind, ...fallenBehind(others, at) } };
    }
    case 'reconcile': {
      const { machine, newest, line, at } = change;
      if (!mayLead(copies, machine) || copies.conflict || !holdersOf(copies).includes(newest)) return undefined;
      return onlyFrom(copies, newest, Math.max(copies.line, line), at);
    }
    case 'diverge': {
      const { machine, conflict } = change;
      const nodes = Object.keys(conflict);
      if (!mayLead(copies, machine) || nodes.length < 2 || nodes.some((node) => !holdersOf(copies).includes(node)))
        return undefined;
      return { ...copies, writer: undefined, equal: undefined, unverified: undefined, conflict };
    }
    case 'strike': {
      const lost = current.filter((name) => name !== copies.writer && change.machines.includes(name));
      const fallen = { ...behind, ...fallenBehind(lost, change.at) };
      for (const name of lost) if (change.mixed?.includes(name)) fallen[name] = { since: change.at, mixed: true };
      return { ...copies, current: without(current, ...lost), behind: fallen };
    }
    case 'fill': {
      const found = behind[change.machine];
      return found && { ...copies, behind: { ...behind, [change.machine]: { ...found, mixed: true } } };
    }
    case 'join':
      if (!behind[change.machine]) return undefined;
      return { ...copies, current: [...current, change.machine], behind: lacking(behind, change.machine) };
    case 'end':
      return { ...copies, writer: undefined, equal: change.equal || undefined };
    case 'fail': {
      const [writer = '', ...others] = current;
      return { ...copies, writer: undefined, equal: undefined, current: others.length > 0 ? others : [writer] };
    }
    case 'lose': {
      const { machine, at } = change;
      const others = without(current, machine);
      if (machine === copies.writer || others.length === 0 || others.length === current.length) return undefined;
      return { ...copies, current: others, behind: { ...behind, [machine]: { since: at, mixed: true } } };
    }
    case 'place':
      if (current.includes(change.machine) || behind[change.machine]) return undefined;
      return { ...copies, behind: { ...behind, [change.machine]: { since: change.at, mixed: true } } };
    case 'drop': {
      const left = without(current, change.machine);
      if (change.machine === copies.writer || left.length === 0) return undefined;
      return { ...copies, current: left, behind: lacking(behind, change.machine) };
    }
    case 'lead':
      if (copies.writer !== undefined || !current.includes(change.machine)) return undefined;
      return { ...copies, current: [change.machine, ...without(current, change.machine)] };
    case 'want':
      return { ...copies, wanted: change.count };
    case 'accept-loss': {
      const found = behind[change.machine];
      if (copies.writer !== undefined || !found || found.mixed) return undefined;
      return onlyFrom(copies, change.machine, nextLine(copies), change.at);
    }
    case 'choose':
      if (!current.includes(change.machine) && !copies.conflict?.[change.machine]) return undefined;
      return onlyFrom(copies, change.machine, nextLine(copies), change.at);
    case 'restore': {
      const holders = holdersOf(copies);
      return holders.length < 2 ? undefined : { ...copies, writer: undefined, equal: undefined, unverified: holders };
    }
  }
}

/** Whether the volume waits for nodes or for a person. No replica may be written, added or dropped meanwhile. */
export const isOnHold = ({ unverified, conflict }: Copies): boolean => unverified !== undefined || conflict !== undefined;

const mayLead = ({ current, writer }: Copies, node: string) => current.includes(node) && (writer ?? node) === node;

/** The line after a person's decision, above that of each replica which the decision gives up. */
export const nextLine = ({ line, conflict = {} }: Copies): number =>
  Math.max(line, ...Object.values(conflict).map((each) => each.line)) + 1;

/** The record in which only this node's replica is in sync. */
function onlyFrom({ wanted, step, term, current, behind }: Copies, node: string, line: number, at: string): Copies {
  return { wanted, step, term, current: [node], behind: lacking({ ...behind, ...fallenBehind(current, at) }, node), line };
}

const without = (names: readonly string[], ...left: readonly string[]) => names.filter((name) => !left.includes(name));

const fallenBehind = (machines: readonly string[], since: string): Record<string, Behind> =>
  Object.fromEntries(machines.map((machine) => [machine, { since }]));

function lacking(behind: Copies['behind'], machine: string): Copies['behind'] {
  const { [machine]: _, ...others } = behind;
  return others;
}

/** All machines with a copy. */
export const holdersOf = ({ current, behind }: Copies): string[] => [...current, ...Object.keys(behind)];

/** Undefined for volumes of other sorts. */
export function copiesOf({ metadata }: PersistentVolume): Copies | undefined {
  const text = metadata.annotations?.[copiesAnnotation];
  return text === undefined ? undefined : (JSON.parse(text) as Copies);
}

/** Writes a change only if nobody has changed the record since: a JSON patch. */
export function copiesPatch(before: Copies, after: Copies) {
  const path = `/metadata/annotations/${copiesAnnotation.replace('/', '~1')}`;
  return [
    { op: 'test', path, value: copiesText(before) },
    { op: 'replace', path, value: copiesText(after) },
  ];
}

export const copiesText = (copies: Copies) => JSON.stringify(copies);
