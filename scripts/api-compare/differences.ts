/** Compares two API descriptions, ignoring the listed exceptions. */
import type { ApiDescription, Traits } from './description.ts';

export interface Difference {
  /** A type such as `core.v1.PodSpec`, or a group and version such as `apps/v1`. */
  subject: string;
  /** A field or resource, possibly with the aspect that differs: `hostname`, `restartPolicy enum`. */
  item: string;
  text: string;
}

/** An exception for all differences whose subject and item match; `*` stands for any text. */
export interface Exception {
  subject: string;
  item: string;
}

type Members = Map<string, Map<string, Traits>>;

function traitDifferences(subject: string, name: string, theirs: Traits, ours: Traits): Difference[] {
  return [...new Set([...Object.keys(theirs), ...Object.keys(ours)])]
    .filter((trait) => theirs[trait] !== ours[trait])
    .map((trait) => ({
      subject,
      item: `${name} ${trait}`,
      text: `${name}: ${trait} is ${ours[trait] ?? 'not there'} instead of ${theirs[trait] ?? 'not there'}`,
    }));
}

function memberDifferences(subject: string, theirs: Map<string, Traits>, ours: Map<string, Traits>): Difference[] {
  const found: Difference[] = [];
  for (const [name, traits] of theirs) {
    const own = ours.get(name);
    if (own) found.push(...traitDifferences(subject, name, traits, own));
    else found.push({ subject, item: name, text: `${name} is missing` });
  }
  for (const name of ours.keys()) {
    if (!theirs.has(name)) found.push({ subject, item: name, text: `${name} is only here` });
  }
  return found;
}

/** A type that only one side has is reported through the field or resource that refers to it. */
function typeDifferences(theirs: Members, ours: Members): Difference[] {
  return [...theirs].flatMap(([name, fields]) => {
    const own = ours.get(name);
    return own ? memberDifferences(name, fields, own) : [];
  });
}

function resourceDifferences(theirs: Members, ours: Members): Difference[] {
  const none = new Map<string, Traits>();
  return [...new Set([...theirs.keys(), ...ours.keys()])].flatMap((groupVersion) =>
    memberDifferences(groupVersion, theirs.get(groupVersion) ?? none, ours.get(groupVersion) ?? none),
  );
}

const matches = (pattern: string, text: string) =>
  new RegExp(`^${pattern.replace(/[.+?^${}()|[\]\\]/g, '\\$&').replaceAll('*', '.*')}$`).test(text);

export function differences(theirs: ApiDescription, ours: ApiDescription, exceptions: Exception[]): Difference[] {
  return [...resourceDifferences(theirs.resources, ours.resources), ...typeDifferences(theirs.types, ours.types)].filter(
    ({ subject, item }) => !exceptions.some((exception) => matches(exception.subject, subject) && matches(exception.item, item)),
  );
}

/** One paragraph for each subject. */
export function printed(found: Difference[]): string {
  const subjects = Map.groupBy(found, ({ subject }) => subject);
  return [...subjects]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([subject, members]) => [subject, ...members.map(({ text }) => `  ${text}`)].join('\n'))
    .join('\n');
}
