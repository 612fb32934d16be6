/** Summarizes object changes and groups related ones into one line. Pure. */

import type { FieldChange, RecentChange } from '../../history/client/responses.ts';
import { cutText } from '../../lib/cut-text.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { fieldChanges } from './field-changes.ts';

/** One action on an object, possibly repeated. */
export interface Deed {
  /** The last occurrence. */
  atMs: number;
  /** The first occurrence, if repeated. */
  sinceMs?: number;
  user: string;
  program: string;
  object: RecentChange['objects'][number];
  /** Distinguishes a recreated object of the same name, if known. */
  uid?: string | undefined;
  /** A past-tense verb, such as `scaled`. */
  did: string;
  /** The affected value, before and after. */
  from?: string;
  to?: string;
  /** The first changed fields, when no specific verb applies. */
  fields?: readonly string[];
}

export type Words = Pick<Deed, 'did' | 'from' | 'to' | 'fields'>;

/** Fields whose change has a specific verb. */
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
/** Changes to one object are merged while they are at most this far apart. */
const oneObjectMs = 3_600_000;
/** The merge window for one action on several objects, as by `kubectl apply -f`. Service accounts get `oneObjectMs`. */
const severalMs = 60_000;
const accountPrefix = 'system:serviceaccount:';
const objectsMax = 4;

const text = (value: unknown) => (value === undefined ? 'none' : cutText(String(value), textMax));

/** Undefined for changes that are no user action, such as a status update or the completion of a deletion. */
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

/** Merges an actor's repeated actions on one object, so that a busy client takes up one entry. Input is newest first. */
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

/** Keeps at most `most`. The busiest actor loses its oldest entries first, so no client can push out the others. */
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

/** Groups actions, newest first, into summary lines. */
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
