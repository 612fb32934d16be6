/** Puts changes of objects into words, and those that belong together into one line. Pure. */

import type { FieldChange, RecentChange } from '../../history/client/responses.ts';
import { cutText } from '../../lib/cut-text.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { fieldChanges } from './field-changes.ts';

/** What somebody has done to an object, once or again and again. */
export interface Deed {
  /** The last time. */
  atMs: number;
  /** The first time, if there were several. */
  sinceMs?: number;
  user: string;
  program: string;
  object: RecentChange['objects'][number];
  /** The object's uid, if it is known: a later object of the same name is another. */
  uid?: string | undefined;
  /** `scaled` */
  did: string;
  /** The value that this was about, before and after. */
  from?: string;
  to?: string;
  /** The first of the fields that were changed, where no single word says it. */
  fields?: readonly string[];
}

export type Words = Pick<Deed, 'did' | 'from' | 'to' | 'fields'>;

/** Fields whose change people have a word for. */
const known: [path: RegExp, word: (change: FieldChange) => Words][] = [
  [/^spec\.replicas$/, ({ before, after }) => ({ did: 'scaled', from: text(before), to: text(after) })],
  [/^spec\.unschedulable$/, ({ after }) => ({ did: after === true ? 'cordoned' : 'uncordoned' })],
  [/^spec\.suspend$/, ({ after }) => ({ did: after === true ? 'suspended' : 'resumed' })],
  [/^spec\.paused$/, ({ after }) => ({ did: after === true ? 'paused' : 'resumed' })],
  [/restartedAt"\]$/, () => ({ did: 'restarted' })],
  [/ontainers\[[^\]]+\]\.image$/, ({ before, after }) => ({ did: 'updated', from: text(before), to: text(after) })],
];
const fieldsMax = 3;
const textMax = 80;
/** Changes of one object are told as one while no more than this time is between them. */
const oneObjectMs = 3_600_000;
/** The same done to several objects, as by `kubectl apply -f`. Programs of the cluster, which do it all day, have the time above. */
const severalMs = 60_000;
const accountPrefix = 'system:serviceaccount:';
const objectsMax = 4;

const text = (value: unknown) => (value === undefined ? 'none' : cutText(String(value), textMax));

/** Undefined: nothing that anybody did, such as a new status, or the end of a deletion. */
export function wordsOf(before: KubeObject | undefined, after: KubeObject | undefined): Words | undefined {
  const wasLeaving = before?.metadata.deletionTimestamp !== undefined;
  if (!after || (after.metadata.deletionTimestamp && !wasLeaving)) return before && !wasLeaving ? { did: 'deleted' } : undefined;
  if (!before) return { did: 'created' };
  const fields = fieldChanges(before, after, false);
  if (fields.length === 0 || wasLeaving) return undefined;
  const words = fields.map((field) => known.find(([path]) => path.test(field.path))?.[1](field));
  const [first] = words;
  const isOne = first && words.every((word) => word?.did === first.did);
  return isOne ? first : { did: 'changed', fields: fields.slice(0, fieldsMax + 1).map(({ path }) => path) };
}

/**
 * Joins what the same one did to the same object again and again, so that a program that writes all the time takes the room of one deed. Deeds
 * begin with the newest.
 */
export function joined(deeds: readonly Deed[]): Deed[] {
  const all: Deed[] = [];
  const places = new Map<string, number>();
  for (const deed of deeds) {
    const id = JSON.stringify([deed.user, deed.program, deed.did, idOf(deed), deed.uid]);
    const place = places.get(id);
    const later = place === undefined ? undefined : all[place];
    if (place !== undefined && later && sinceOf(later) - deed.atMs <= oneObjectMs) all[place] = withEarlier(later, deed);
    else places.set(id, all.push(deed) - 1);
  }
  return all;
}

function withEarlier(later: Deed, earlier: Deed): Deed {
  const fields = fieldsOf([later, earlier]).slice(0, fieldsMax + 1);
  const { from } = earlier;
  return { ...later, sinceMs: sinceOf(earlier), ...(from !== undefined && { from }), ...(fields.length > 0 && { fields }) };
}

/** The newest `most`. Whoever did the most loses the oldest first, so that no program pushes out what others did. */
export function fairShare(deeds: readonly Deed[], most: number): readonly Deed[] {
  if (deeds.length <= most) return deeds;
  const counts = new Map<string, number>();
  const ranks = deeds.map(({ user, program }) => {
    const maker = JSON.stringify([user, program]);
    const rank = counts.get(maker) ?? 0;
    counts.set(maker, rank + 1);
    return rank;
  });
  const end = ranks.toSorted((a, b) => a - b)[most] as number;
  return deeds.filter((_, index) => (ranks[index] as number) < end);
}

/** Lines for people, from deeds that begin with the newest. */
export function told(deeds: readonly Deed[], most: number): RecentChange[] {
  const lines: Deed[][] = [];
  for (const deed of deeds) {
    const line = lines.find((one) => belongs(one, deed));
    if (line) line.push(deed);
    else if (lines.length < most) lines.push([deed]);
  }
  return lines.map(lineOf);
}

const sinceOf = ({ atMs, sinceMs = atMs }: Deed) => sinceMs;

const fieldsOf = (deeds: readonly Deed[]) => [...new Set(deeds.flatMap(({ fields = [] }) => fields))];

const idOf = ({ object: { resource, namespace, name } }: Deed) => `${resource}/${namespace}/${name}`;

function belongs(line: readonly Deed[], deed: Deed): boolean {
  const last = line.at(-1) as Deed;
  if (last.user !== deed.user || last.program !== deed.program || last.did !== deed.did) return false;
  const isOften = deed.user.startsWith(accountPrefix) || line.every((one) => idOf(one) === idOf(deed));
  return Math.min(...line.map(sinceOf)) - deed.atMs <= (isOften ? oneObjectMs : severalMs);
}

function lineOf(line: readonly Deed[]): RecentChange {
  const [newest, oldest] = [line[0] as Deed, line.at(-1) as Deed];
  const objects = [...new Map(line.map((deed) => [idOf(deed), deed.object])).values()];
  const how = objects.length === 1 ? howOf(newest, oldest, line) : undefined;
  const { atMs, user, program, did } = newest;
  const at = new Date(atMs).toISOString();
  return { at, user, program, did, objects: objects.slice(0, objectsMax), count: objects.length, ...(how && { how }) };
}

function howOf({ to }: Deed, { from }: Deed, line: readonly Deed[]): string | undefined {
  if (to !== undefined) return from === to ? `and back to ${to}` : `from ${from} to ${to}`;
  const fields = fieldsOf(line);
  if (fields.length === 0) return undefined;
  return `(${fields.slice(0, fieldsMax).join(', ')}${fields.length > fieldsMax ? ' and more' : ''})`;
}
