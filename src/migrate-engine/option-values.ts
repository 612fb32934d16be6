/** Parses the repeatable options whose values name something in the source. Pure. */

import { usageError } from '../machinery/commands/errors.ts';
import { listed } from '../machinery/values/words.ts';

const namedMax = 20;

export function knownNames(option: string, names: readonly string[] | undefined, known: readonly string[]): readonly string[] {
  const unknown = names?.find((name) => !known.includes(name));
  if (unknown === undefined) return names ?? [];

  const choices = known.length > 0 ? `Choose ${listed([...new Set(known)], 'or', namedMax)}` : 'The source has none';
  throw usageError(`${option}: ${unknown} not found. ${choices}`);
}

/** For an option such as `--ssh NODE=DESTINATION`. */
export function namedValues(option: string, texts: readonly string[] | undefined, known: readonly string[]): Map<string, string> {
  const pairs = new Map<string, string>();
  for (const text of texts ?? []) {
    const [, name, value] = /^([^=]+)=(.+)$/.exec(text) ?? [];
    if (!name || !value) throw usageError(`${option} ${text}: expected a name, "=" and a value`);
    pairs.set(name, value);
  }
  knownNames(option, [...pairs.keys()], known);
  return pairs;
}
