/** One file as values, with its variables replaced. */
import { readYaml, Unquoted, YamlComplaint, type YamlPlace } from '../../machinery/bodies/yaml-text.ts';
import { ComposeError } from '../errors.ts';
import type { Place } from '../place.ts';
import type { Tell } from '../sources.ts';
import { type Fields, isFields, type Value } from '../value.ts';
import { interpolated, type Variables } from './interpolation.ts';

interface Reading {
  /** The file as people are told it. */
  file: string;
  folder: string;
  variables: Variables;
  tell: Tell;
}

export function composeFile(source: Uint8Array, { file, folder, variables, tell }: Reading): Fields {
  const { value, place, duplicates } = readOrThrow(source, file);
  const placeOf = ({ line }: { line: number }): Place => ({ file, folder, line });
  if (duplicates[0] !== undefined) throw new ComposeError({ file }, duplicates[0]);
  const missing = new Set<string>();
  const partOf = (of: unknown, at: YamlPlace): Value => {
    const written = { place: placeOf(at), ...instead(at.tag) };
    if (Array.isArray(of)) return { ...written, items: of.map((item, index) => partOf(item, at.at(index))) };
    if (of instanceof Unquoted) return { ...written, text: of.text };
    if (of === null || of === undefined) return { ...written, text: undefined };
    if (typeof of === 'object') {
      const fields = Object.entries(of).map(([key, one]): [string, Value] => [key, partOf(one, at.at(key))]);
      return { ...written, fields: new Map(fields) };
    }
    const text = interpolated(String(of), {
      variables,
      missing: (name) => {
        if (!missing.has(name)) tell({ place: written.place, of: name, text: 'variable is not set; using an empty string' });
        missing.add(name);
      },
      refuse: (why) => {
        throw new ComposeError(written.place, why);
      },
    });
    return { ...written, text };
  };
  const whole = partOf(value, place!);
  if (!isFields(whole)) throw new ComposeError({ file, line: 1 }, 'not a Compose file: no services are defined');
  return whole;
}

function readOrThrow(source: Uint8Array, file: string) {
  try {
    return readYaml(source, { unquoted: true, places: true });
  } catch (error) {
    if (!(error instanceof YamlComplaint)) throw error;
    throw new ComposeError({ file }, error.message);
  }
}

const instead = (tag: string | undefined) =>
  tag === '!reset' ? { instead: 'reset' as const } : tag === '!override' ? { instead: 'override' as const } : {};
