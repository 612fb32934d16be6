/** Validating readers for the fields of a file. An invalid value is rejected with its path in the file. Pure. */
import { nearest } from '../../../lib/nearest.ts';
import { Unquoted } from '../../../machinery/bodies/yaml-text.ts';

export interface Place {
  /** Such as `devices[0].name`. Empty: the file itself. */
  path: string;
  /** The version of the specification that the file follows: major, minor, patch. */
  version: readonly number[];
}

export type Reader<T> = (value: unknown, place: Place) => T;

/** Field names are case-insensitive, as in Go, for which such files are written. */
export function group<T extends object>(
  fields: { [K in keyof T]-?: Reader<NonNullable<T[K]>> },
  needed: readonly (keyof T & string)[],
): Reader<T> {
  const names = Object.keys(fields);
  return (value, place) => {
    const result: Record<string, unknown> = {};
    for (const [given, item] of fieldsOf(value, place)) {
      const name = names.find((known) => known.toLowerCase() === given.toLowerCase());
      if (name === undefined) {
        const near = nearest(given, names);
        throw misfit(within(place, given), `is not a known field${near ? `; did you mean ${near}?` : ''}`);
      }
      if (item !== null) result[name] = (fields as Record<string, Reader<unknown>>)[name]!(item, within(place, name));
    }
    const missing = needed.find((name) => result[name] === undefined);
    if (missing !== undefined) throw misfit(within(place, missing), 'is missing');
    return result as T;
  };
}

export function fieldsOf(value: unknown, place: Place): [string, unknown][] {
  const isGroup = typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Unquoted);
  if (!isGroup) throw misfit(place, 'must be an object');
  return Object.entries(value);
}

export function list<T>(item: Reader<T>): Reader<T[]> {
  return (value, place) => {
    if (!Array.isArray(value)) throw misfit(place, 'must be a list');
    return value.map((one, index) => item(one, { ...place, path: `${place.path}[${index}]` }));
  };
}

/** Keys of any name. */
export function map<T>(item: Reader<T>): Reader<Record<string, T>> {
  return (value, place) => Object.fromEntries(fieldsOf(value, place).map(([key, one]) => [key, item(one, within(place, key))]));
}

/** `problemOf` validates the string. An unquoted number or word is taken as written. */
export function text(problemOf: (value: string) => string | undefined = () => undefined): Reader<string> {
  return (value, place) => {
    const written = value instanceof Unquoted ? value.text : value;
    if (typeof written !== 'string') throw misfit(place, 'must be a string');
    const problem = problemOf(written);
    if (problem !== undefined) throw misfit(place, `${problem}; got ${JSON.stringify(written)}`);
    return written;
  };
}

export function whole(least: number, most: number): Reader<number> {
  return (value, place) => {
    const number = value instanceof Unquoted ? value.value : value;
    const fine = typeof number === 'number' && Number.isInteger(number) && number >= least && number <= most;
    if (!fine) throw misfit(place, `must be an integer from ${least} to ${most}`);
    return number;
  };
}

export const flag: Reader<boolean> = (value, place) => {
  const said = value instanceof Unquoted ? value.value : value;
  if (typeof said !== 'boolean') throw misfit(place, 'must be true or false');
  return said;
};

/** A field that older versions of the specification do not know. */
export function since<T>(version: string, reader: Reader<T>): Reader<T> {
  return (value, place) => {
    needVersion(version, place);
    return reader(value, place);
  };
}

export function needVersion(version: string, place: Place): void {
  if (!isOlder(place.version, versionParts(version))) return;
  throw misfit(place, `requires version ${version}; the file declares version ${place.version.join('.')}`);
}

export function versionParts(version: string): number[] {
  return version.split('.').map(Number);
}

export function isOlder(version: readonly number[], than: readonly number[]): boolean {
  const differing = than.findIndex((part, index) => part !== version[index]);
  return differing >= 0 && version[differing]! < than[differing]!;
}

export function misfit({ path }: Place, problem: string): Error {
  return new Error(`${path || 'the file'} ${problem}`);
}

export function within(place: Place, key: string): Place {
  return { ...place, path: place.path ? `${place.path}.${key}` : key };
}
