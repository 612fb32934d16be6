/** Parses one Compose file and interpolates its variables. */
import { decodeText } from '../../lib/text/text-encoding.ts';
import { readYaml, Unquoted, type YamlLocation, YamlProblem } from '../../machinery/bodies/yaml-text.ts';
import { type Budget, valueBytes } from '../budget.ts';
import { ComposeError } from '../errors.ts';
import type { ReportNote } from '../sources.ts';
import { type Fields, isFields, type Value } from '../value.ts';
import { interpolated, unsetText, type Variables } from './interpolation.ts';
import { scalarText } from './scalars.ts';

interface Reading {
  /** The path shown in messages. */
  file: string;
  dir: string;
  variables: Variables;
  report: ReportNote;
  budget: Budget;
}

/** Returns the file's YAML documents, which Compose merges like files. With `only`, other top-level keys are skipped. */
export function composeFile(source: Uint8Array, { file, dir, variables, report, budget }: Reading, only?: string): Fields[] {
  budget.spend(source.length, { file });
  const { text: whole, problem } = decodeText(source);
  if (problem !== undefined) throw new ComposeError({ file }, problem);
  const missing = new Set<string>();
  const quotedDates = new Set(whole.match(quotedDate));
  const partOf = (of: unknown, at: YamlLocation, { isTop = false, isInReset = false }): Value => {
    const written = { location: { file, dir, line: at.line }, ...instead(at.tag) };
    const scope = { isInReset: isInReset || written.instead === 'reset' };
    budget.spend(valueBytes + (typeof of === 'string' ? of.length : 0), written.location);

    if (Array.isArray(of)) return { ...written, items: of.map((item, index) => partOf(item, at.at(index), scope)) };
    if (of instanceof Unquoted) return { ...written, text: of.text, typed: scalarText(of.text) };
    if (of === null || of === undefined) return { ...written, text: undefined };
    if (typeof of === 'object') {
      const entries = Object.entries(of).filter(([key]) => !isTop || only === undefined || key === only);
      return { ...written, fields: new Map(entries.map(([key, one]) => [key, partOf(one, at.at(key), scope)])) };
    }

    // Compose drops such a value before it interpolates.
    if (scope.isInReset) return { ...written, text: String(of) };

    let hasVariable = false;
    const text = interpolated(String(of), {
      variables: (name) => {
        const value = variables(name);
        budget.spend(value?.length ?? 0, written.location);
        if (value && name !== 'COMPOSE_PROJECT_NAME') hasVariable = true;
        return value;
      },
      missing: (name) => {
        if (!missing.has(name)) report({ location: written.location, of: name, text: unsetText });
        missing.add(name);
      },
      refuse: (why) => {
        throw new ComposeError(written.location, why);
      },
    });
    const isDate = date.test(String(of)) && !quotedDates.has(String(of));
    return { ...written, text, hasVariable, ...(isDate && { isDate }) };
  };
  const documents = Array.from(documentsOf(whole, file), ({ value, location, aliasBytes }) => {
    budget.spend(aliasBytes, { file });
    return partOf(value, location!, { isTop: true });
  });
  if (documents.length === 0 || !documents.every(isFields))
    throw new ComposeError({ file, line: 1 }, 'not a Compose file: no services are defined');
  return documents;
}

const date = /^\d{4}-\d\d?-\d\d?(?:[Tt ]\d\d?:\d\d?:\d\d?\S*)?$/;
const quotedDate = /(?<=(["']))\d{4}-\d\d?-\d\d?(?:[Tt ][^\s"']*)?(?=\1)/g;

/** One at a time, so that each is counted before the next is read. */
function* documentsOf(text: string, file: string) {
  let firstLine = 1;
  // A directive such as %YAML belongs to the document that follows it.
  for (const part of text.split(/(?<!^%.*\n)^(?=---(?:\s|$))/m)) {
    const document = readOrThrow(part, file, firstLine);
    if (document.duplicates[0] !== undefined) throw new ComposeError({ file }, document.duplicates[0]);
    if (document.more) throw new ComposeError({ file, line: firstLine }, 'start each further YAML document with ---');
    firstLine += part.split('\n').length - 1;
    if (document.value !== null && document.value !== undefined) yield document;
  }
}

function readOrThrow(source: string, file: string, firstLine: number) {
  try {
    return readYaml(source, { unquoted: true, locations: true, firstLine });
  } catch (error) {
    if (!(error instanceof YamlProblem)) throw error;
    throw new ComposeError({ file }, error.message);
  }
}

const instead = (tag: string | undefined) =>
  tag === '!reset' ? { instead: 'reset' as const } : tag === '!override' ? { instead: 'override' as const } : {};
