/** Parses `.env` and `env_file` files with Docker Compose's grammar. */
import { encodingProblem, strictText } from '../../lib/text/text-encoding.ts';
import type { Budget } from '../budget.ts';
import { ComposeError } from '../errors.ts';
import type { ReportNote } from '../sources.ts';
import { interpolated, unsetText, type Variables } from './interpolation.ts';

export interface EnvFile {
  /** The path that messages show. */
  file: string;
  dir: string;
  bytes: Buffer;
  /** These override the file's variables. */
  variables: Variables;
  report: ReportNote;
  budget: Budget;
}

/** Inline whitespace and all whitespace, as Go defines them. */
const blank = '[ \\t\\v\\f\\r\\x85\\xa0]';
const space = '[\\t-\\r \\x85\\xa0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000]';
const isSpace = new RegExp(space);
const skipped = new RegExp(`${space}+|#[^\\n]*`, 'y');
const head = new RegExp(`(?:export(?=[ \\t\\n\\f\\r])${blank}*)?([^=:\\n]*)([=:]${blank}*)?`, 'y');
const notInName = /[^\p{L}\p{N}_.[\]\t\v\f\r\x85\xa0-]/u;
const escapes: Record<string, string> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v', $: '$$' };

/** Adds the file's variables to `found`, whose values it may reference. Throws ComposeError. */
export function readEnvFile(source: EnvFile, found: Map<string, string>): void {
  const { file, dir, report, budget } = source;
  const text = textOf(source);
  let [at, line] = [0, 1];
  const advance = (to: number) => {
    for (; at < to; at++) if (text[at] === '\n') line++;
  };
  const take = (pattern: RegExp) => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match) advance(pattern.lastIndex);
    return match;
  };
  while (at < text.length) {
    if (take(skipped)) continue;
    const location = { file, dir, line };
    const refuse = (why: string): never => {
      throw new ComposeError(location, why);
    };
    const [, written = '', separator] = take(head)!;
    const name = trimEnd(written);
    const wrong = notInName.exec(name)?.[0];
    if (wrong !== undefined) refuse(`unexpected character ${JSON.stringify(wrong)} in a variable name; expected NAME=value`);
    const variables = (one: string) => {
      const value = source.variables(one) ?? found.get(one);
      budget.spend(value?.length ?? 0, location);
      return value;
    };
    const expand = (value: string) =>
      interpolated(value, { variables, refuse, missing: (one) => report({ location, of: one, text: unsetText }) });
    const quote = text[at];
    let value: string | undefined;
    if (separator === undefined) value = source.variables(name);
    else if (quote === '"' || quote === "'") {
      const inner = quoted(text, at) ?? refuse(`the value of ${name} has no closing ${quote}`);
      advance(inner.end);
      value = quote === '"' ? expand(unescaped(inner.value)) : inner.value;
    } else value = expand(trimEnd(take(/[^\n]*/y)![0].split(' #', 1)[0]!));
    if (value === undefined) continue;
    if (name === '') refuse('a variable has no name; expected NAME=value');
    found.set(name, value);
  }
}

/** `format: raw`: a value is the rest of its line. */
export function readRawEnvFile(source: EnvFile, found: Map<string, string>): void {
  for (const [index, written] of textOf(source).split(/\r?\n/).entries()) {
    const location = { file: source.file, line: index + 1 };
    const [, name = '', value = source.variables(name)] = /^([^=]*)(?:=(.*))?$/s.exec(written.trimStart())!;
    if (name.startsWith('#') || written.trim() === '') continue;
    if (!/^[^ \t]+$/.test(name)) throw new ComposeError(location, 'invalid variable name; expected NAME=value');
    if (value !== undefined) found.set(name, value);
  }
}

/** CRLF stays, since Compose keeps it inside quotes. */
function textOf({ bytes, file, budget }: EnvFile): string {
  budget.spend(bytes.length, { file });
  const text = strictText(bytes);
  if (text === undefined) throw new ComposeError({ file }, encodingProblem);
  // Compose would read all lines as one value.
  if (/\r[^\r\n]/.test(text) && !text.includes('\n'))
    throw new ComposeError({ file }, 'its lines end with CR alone; save it with LF or CRLF');
  return text;
}

function trimEnd(text: string): string {
  let end = text.length;
  while (end > 0 && isSpace.test(text[end - 1]!)) end--;
  return text.slice(0, end);
}

/** The text quoted from `start`; undefined if unterminated. A backslash is dropped only before that quote character. */
function quoted(text: string, start: number): { value: string; end: number } | undefined {
  const quote = text[start];
  let value = '';
  for (let at = start + 1; at < text.length; at++) {
    if (text[at] === quote) return { value, end: at + 1 };
    if (text[at] === '\\' && text[++at] !== quote) value += '\\';
    value += text[at] ?? '';
  }
  return undefined;
}

/** Unknown escapes stay, as in `C:\Users`. */
const unescaped = (text: string) =>
  text.replace(/\\(?:([abfnrtv$"\\])|0(\d{0,3}))/g, (_, letter: string | undefined, digits: string) => {
    if (letter !== undefined) return escapes[letter] ?? letter;
    return /^[0-3][0-7]{2}$/.test(digits) ? String.fromCharCode(Number.parseInt(digits, 8)) : `\\${digits}`;
  });
