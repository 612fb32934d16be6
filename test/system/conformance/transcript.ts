/** The table format: commands, each with its terminal output. See README.md in this directory. Pure. */

export interface Outcome {
  code: number;
  out: string;
  err: string;
}

export interface Row {
  /** The line of the command, from 1. */
  line: number;
  /** Comments and empty lines before the command, verbatim. */
  lead: string[];
  command: string;
  /** The output by kubectl version. An entry without versions covers all the others. */
  expected: Expectation[];
}

export interface Expectation {
  versions: string[];
  text: string;
}

/** Patterns for what varies between runs, by placeholder name. */
const varying: Record<string, string> = {
  age: '(?:\\d+[smh]){1,2}',
  uid: '[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}',
  time: '\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d(?:\\.\\d+)?Z',
  date: '\\w{3}, \\d\\d \\w{3} \\d{4} \\d\\d:\\d\\d:\\d\\d [+-]\\d{4}',
  hash: '[0-9a-z]+',
  ip: '10\\.4[23]\\.\\d+\\.\\d+',
  number: '\\d+',
};
/** Matches any number of lines when alone on a line, and any text within a line. */
const anything = '…';

/** Throws with the line on a syntax error. */
export function parseTable(text: string): Row[] {
  const rows: Row[] = [];
  let preamble: string[] = [];
  for (const [index, line] of text.trimEnd().split('\n').entries()) {
    const row = rows.at(-1);
    if (line.startsWith('$ ')) {
      rows.push({ line: index + 1, lead: preamble, command: line.slice(2), expected: [] });
      preamble = [];
    } else if (line === '' || line.startsWith('#')) preamble.push(line);
    else if (row && line.startsWith('@ ')) {
      row.expected.push({ versions: line.slice(2).split(' '), text: '' });
      preamble = [];
    } else if (row && /^( {2}|! |…$|= \d+$)/.test(line) && !preamble.some((before) => before !== '')) {
      if (row.expected.length === 0) row.expected.push({ versions: [], text: '' });
      // Empty lines belong to the output when more of it follows.
      (row.expected.at(-1) as Expectation).text += [...preamble, line, ''].join('\n');
      preamble = [];
    } else throw new Error(`line ${index + 1}: "${line}" is neither a command nor output of one`);
  }
  for (const { expected } of rows) if (expected.length === 0) expected.push({ versions: [], text: '' });
  return rows;
}

/** An outcome in table format; empty for a success without output. */
export function shown({ code, out, err }: Outcome): string {
  const marked = (text: string, mark: string) => {
    const lines = text === '' ? [] : text.split('\n');
    return lines.map((line) => (line.trim() === '' ? '\n' : `${mark}${line.trimEnd()}\n`)).join('');
  };
  return `${marked(out.trimEnd(), '  ')}${marked(err.trimEnd(), '! ')}${code === 0 ? '' : `= ${code}\n`}`;
}

/** A version's expected output; undefined if the row is not for it. */
export function expectedOf({ expected }: Row, version: string): string | undefined {
  return (expected.find(({ versions }) => versions.includes(version)) ?? expected.find(({ versions }) => versions.length === 0))
    ?.text;
}

/**
 * The versions to test, oldest first: the first, the last, and the latest of each other group with identical expectations. So
 * every version-specific output is covered.
 */
export function representativeVersions(rows: readonly Row[], versions: readonly string[]): string[] {
  const ends = new Set([versions[0], versions.at(-1)]);
  const groups = Map.groupBy(versions, (version) => rows.map((row) => expectedOf(row, version) ?? 'not for it').join('\0'));
  const between = [...groups.values()].filter((group) => !group.some((version) => ends.has(version)));
  const chosen = new Set([...ends, ...between.map((group) => group.at(-1))]);
  return versions.filter((version) => chosen.has(version));
}

const readOnlyCommand =
  /^kubectl (get|describe|explain|events|top|logs|diff|kustomize|api-resources|api-versions|auth (can-i|whoami)|rollout history)\b[^>&;]*$/;

/** The command changes nothing, and every version prints the same. */
export function isReadOnly({ command, expected }: Row): boolean {
  return readOnlyCommand.test(command) && expected.length === 1;
}

/** Ignores column widths, which depend on the longest value and may vary. */
export function matches(expected: string, text: string): boolean {
  const pattern = expected.replace(/^ *…\n|…|<([a-z]+)>| {2,}|[^\w\s]/gm, (part, name: string | undefined, at: number) => {
    if (part === anything) return '.*';
    if (part.endsWith(`${anything}\n`)) return '(?:.*\\n)*?';
    if (name) return varying[name] ?? part;
    if (part.startsWith(' ')) return at === 0 || expected[at - 1] === '\n' ? part : ' +';
    return `\\${part}`;
  });
  return new RegExp(`^${pattern}$`).test(text);
}
