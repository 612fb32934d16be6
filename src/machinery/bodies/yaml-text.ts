/**
 * YAML as API servers read it: the first document, YAML 1.1 booleans, octal and underscored numbers, but timestamps stay strings
 * and 1:30 is not a number. Keys become strings, as in JSON. Duplicate keys are reported; the last one wins. All YAML is read
 * here, so that a file means the same everywhere.
 */
import {
  Composer,
  type CST,
  type Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Pair,
  Parser,
  type ScalarTag,
  type Tags,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { decodeText } from '../../lib/text/text-encoding.ts';
import { isDeep, jsonDepthMax } from './depth.ts';
import { readJson } from './exact-json.ts';
import { duplicateKeys } from './json-text.ts';
import { looseLexemes } from './yaml-lexemes.ts';
import { NodePreparation, tooDeep, YamlProblem } from './yaml-nodes.ts';

/**
 * The parser needs up to 400 bytes for each token, such as a word, a colon or an indent. A document with more is refused. An ordinary
 * line has seven, so these admit the largest request and the largest manifest file.
 */
const requestTokensMax = 1_000_000;
const fileTokensMax = 4_000_000;

export interface YamlText {
  value: unknown;
  /** Lines such as `line 4: key "a" already set in map`. */
  duplicates: string[];
  /** Whether documents with content follow the first one. */
  more: boolean;
  /** About how much its aliases add to the value's size. */
  aliasBytes: number;
  /** The value's source location, if `locations` is set. */
  location?: YamlLocation;
}

export interface YamlOptions {
  /** Numbers, true and false come as Unquoted, and keys as they are written. */
  unquoted?: boolean;
  /** Keeps source locations, for error messages with line numbers. */
  locations?: boolean;
  /** The text is the body of a request, which may have fewer tokens than a file. */
  isRequest?: boolean;
  /** The file line at which the text begins. Default: 1. */
  firstLine?: number;
}

/** Reads YAML from the bytes of a file or body, or from text. Throws a YamlProblem whose message begins with `yaml: `. */
export function readYaml(source: Uint8Array | string, options: YamlOptions = {}): YamlText {
  const text = yamlTextOf(source);
  return (options.unquoted || options.locations ? undefined : readPlainJson(text)) ?? readDocument(text, options);
}

function readDocument(text: string, { unquoted = false, locations, isRequest, firstLine: start = 1 }: YamlOptions): YamlText {
  const { document, nextAt, lines } = parse(text, start, isRequest ? requestTokensMax : fileTokensMax);
  const [error] = document.errors;
  if (error) {
    const problem = new YamlProblem(`yaml: ${noBreakSpace(text, start) ?? errorText(error, lines)}`);
    throw Object.assign(problem, { line: lines.linePos(error.pos[0]).line });
  }

  const preparation = new NodePreparation(lines, unquoted);
  document.contents = preparation.value(document.contents);
  let value: unknown;
  try {
    value = document.toJS();
  } catch (cause) {
    if (!(cause instanceof Error)) throw cause;
    throw cause instanceof RangeError ? tooDeep() : new YamlProblem(`yaml: ${firstLine(cause.message)}`);
  }

  const { duplicates, aliasBytes } = preparation;
  const more = nextAt !== undefined && contentLine.test(text.slice(nextAt));
  return {
    value,
    duplicates,
    more,
    aliasBytes,
    ...(locations && { location: new YamlLocation(document.contents, lines, start) }),
  };
}

export { isMap, isScalar, isSeq, LineCounter, type ParsedNode } from 'yaml';
export { Unquoted, YamlProblem } from './yaml-nodes.ts';

export type YamlComment = Pick<CST.SourceToken, 'offset' | 'source'>;

/** The syntax of all documents, for writing them again. It gives no scalar a meaning. Throws YamlProblem past a limit. */
export function readYamlSyntax(text: string): { documents: Document.Parsed[]; comments: YamlComment[] } {
  try {
    const tokens = [...tokensOf(new Parser(), new Lexer().lex(text), fileTokensMax)];
    const comments = commentsIn(tokens, []);
    const composer = sparingComposer({ schema: 'failsafe', resolveKnownTags: false, keepSourceTokens: true, uniqueKeys: false });
    return { documents: [...composer.compose(tokens)], comments };
  } catch (cause) {
    throw cause instanceof RangeError ? tooDeep() : cause;
  }
}

function commentsIn(token: unknown, found: YamlComment[]): YamlComment[] {
  if (typeof token !== 'object' || token === null) return found;
  if ((token as CST.Token).type === 'comment') found.push(token as YamlComment);
  else for (const part of Object.values(token)) commentsIn(part, found);
  return found;
}

/** A value's source location. A value from a merge key has the line of its container. */
export class YamlLocation {
  readonly line: number;
  /** Such as `!reset`; undefined without one. */
  readonly tag: string | undefined;
  readonly #node: unknown;
  readonly #lines: LineCounter;

  constructor(node: unknown, lines: LineCounter, line: number) {
    this.line = line;
    this.tag = isNode(node) ? node.tag : undefined;
    this.#node = node;
    this.#lines = lines;
  }

  /** The location of a child, by map key or list index. */
  at(part: string | number): YamlLocation {
    const node = this.#node;
    const item = isSeq(node) && typeof part === 'number' ? node.items[part] : undefined;
    const { key, value } = (isMap(node) ? pairsOf(node).get(part) : undefined) ?? { key: item, value: item };
    const start = isNode(key) ? key.range?.[0] : undefined;
    return new YamlLocation(value, this.#lines, start === undefined ? this.line : this.#lines.linePos(start).line);
  }
}

/** A large map is looked into once for each of its members. */
const indexedMaps = new WeakMap<YAMLMap, Map<unknown, Pair>>();

function pairsOf(map: YAMLMap): Map<unknown, Pair> {
  return indexedMaps.getOrInsertComputed(
    map,
    () => new Map(map.items.flatMap((pair) => (isScalar(pair.key) ? [[pair.key.value, pair] as const] : []))),
  );
}

/** A line that has more than a document marker and a comment. */
const contentLine = /(?:^|\n)(?!(?:---|\.\.\.)?[ \t]*(?:#|\r?\n|$))/;

/** Throws YamlProblem for another encoding than UTF-8 and UTF-16. */
export function yamlTextOf(source: Uint8Array | string): string {
  if (typeof source === 'string') return source;
  const { text, problem } = decodeText(source);
  if (problem !== undefined) throw new YamlProblem(`yaml: ${problem}`);
  return text;
}

/** Fast path for JSON, which kubectl sends as YAML. Undefined for anything else, and for duplicate keys. */
export function readPlainJson(text: string): YamlText | undefined {
  if (!text.startsWith('{')) return undefined;
  let value: unknown;
  try {
    value = readJson(text);
  } catch {
    // Not JSON: flow-style YAML, or an error that the YAML parser reports.
    return undefined;
  }
  if (isDeep(value)) throw tooDeep();
  return duplicateKeys(text, value).length > 0 ? undefined : { value, duplicates: [], more: false, aliasBytes: 0 };
}

/** Text pasted from web pages often has one. It looks like a space, and the parser blames a later line. */
function noBreakSpace(text: string, firstLine: number): string | undefined {
  const found = /^(?:[^\n\r\u2028\u2029#"']*:)?[ ]*\u00a0/m.exec(text);
  if (!found) return undefined;
  const line = firstLine - 1 + text.slice(0, found.index).split('\n').length;
  return `line ${line}: found a no-break space (U+00A0); replace it with a normal space`;
}

/** Known errors in the wording of kube-apiserver's parser, with 1-based line numbers where it gives them. */
function errorText({ code, message, pos }: YAMLError, lines: LineCounter): string {
  if (code === 'RESOURCE_EXHAUSTION') throw tooDeep();
  const { line } = lines.linePos(pos[0]);
  const at = (number: number) => (number > 1 || code === 'BAD_INDENT' ? `line ${number}: ` : '');
  if (code === 'TAB_AS_INDENT') return `${at(line)}found character that cannot start any token`;
  if (code === 'BLOCK_AS_IMPLICIT_KEY') return `${at(line)}mapping values are not allowed in this context`;
  const bracket = /(sequence|map) (?:in block collection|pairs need)/.exec(message)?.[1];
  if (bracket) return `${at(Math.max(1, line - 1))}did not find expected ',' or '${bracket === 'map' ? '}' : ']'}'`;
  return `line ${line}: ${firstLine(message)}`;
}

interface Parsed {
  document: Document.Parsed;
  /** Where the second document begins. */
  nextAt: number | undefined;
  lines: LineCounter;
}

function parse(text: string, firstLine: number, tokensMax: number): Parsed {
  // Kubernetes reads YAML as 1.1, whatever version it declares.
  const claimed = /^%YAML 1\.\d+/.exec(text)?.[0] ?? '';
  const source = claimed ? `%YAML 1.1${text.slice(claimed.length)}` : text;
  try {
    return (
      withoutErrors(compose(source, firstLine, new Lexer().lex(source), tokensMax)) ??
      compose(source, firstLine, looseLexemes(source), tokensMax)
    );
  } catch (cause) {
    // The library's stack can overflow below our limit.
    throw cause instanceof RangeError ? tooDeep() : cause;
  }
}

const withoutErrors = (parsed: Parsed): Parsed | undefined => (parsed.document.errors.length === 0 ? parsed : undefined);

/** Throws YamlProblem as soon as the text exceeds a limit. */
function* tokensOf(parser: Parser, lexemes: Iterable<string>, tokensMax: number): Generator<CST.Token, void> {
  let count = 0;
  let previous: CST.Token | undefined;
  for (const lexeme of lexemes) {
    if (++count > tokensMax) throw new YamlProblem(`yaml: document has more than ${tokensMax} tokens; split it`);
    // The stack also has the document and a scalar. The exact limit is checked on the nodes.
    if (parser.stack.length > 2 * jsonDepthMax) throw tooDeep();

    for (const token of parser.next(lexeme)) {
      if (token.type !== 'error' || previous?.type !== 'error') yield token;
      if (token.type === 'error' || token.type === 'document') previous = token;
    }
  }
  yield* parser.end();
}

/**
 * Keeps only a document's first error, and no warning. The library has no option for that, and a text that consists of errors would
 * need a kilobyte for each character.
 */
function sparingComposer(options: ConstructorParameters<typeof Composer>[0]): Composer {
  const composer = new Composer(options);
  const inner = composer as unknown as { errors: unknown[]; onError: (...args: [unknown, string, string, boolean?]) => void };
  const { onError } = inner;
  inner.onError = (source, code, message, isWarning) => {
    if (!isWarning && inner.errors.length === 0) onError(source, code, message);
  };
  return composer;
}

function compose(source: string, firstLine: number, lexemes: Iterable<string>, tokensMax: number): Parsed {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const { linePos } = lines;
  lines.linePos = (offset) => {
    const { line, col } = linePos(offset);
    return { line: line + firstLine - 1, col };
  };
  const composer = sparingComposer({
    version: '1.1',
    merge: true,
    logLevel: 'error',
    // Checked below instead: the library's check is quadratic.
    uniqueKeys: false,
    resolveKnownTags: false,
    // The library knows their names only without the rest of what it says about tags.
    customTags: (tags): Tags => [...tags.filter((tag) => !unwanted.has(nameOf(tag))), prefixedInteger, binary],
  });
  const documents = composer.compose(tokensOf(new Parser(lines.addNewLine), lexemes, tokensMax), true, source.length);
  const first = documents.next();
  if (first.done) throw new Error('the YAML parser returned no document');
  const second = documents.next();
  return { document: first.value, nextAt: second.done ? undefined : second.value.range[0], lines };
}

const core = 'tag:yaml.org,2002:';
const unwanted = new Set(['TIME', ...['timestamp', 'binary', 'omap', 'pairs', 'set'].map((name) => `${core}${name}`)]);

/** All integer spellings that Go accepts, including YAML 1.2's 0o17. */
const prefixedInteger: ScalarTag = {
  tag: `${core}int`,
  default: true,
  test: /^[-+]?0(?:[oO][0-7_]+|[xX][0-9a-fA-F_]+|[bB][01_]+)$/,
  resolve(text) {
    const size = Number(text.replace(/^[-+]/, '').replaceAll('_', ''));
    return text.startsWith('-') ? -size : size;
  },
};

const binary: ScalarTag = { tag: `${core}binary`, resolve: (text) => Buffer.from(text, 'base64').toString() };

function nameOf(tag: Tags[number]): string {
  if (typeof tag === 'string') return tag;
  return 'format' in tag && tag.format === 'TIME' ? 'TIME' : tag.tag;
}

const firstLine = (message: string) => (message.split('\n')[0] ?? '').replace(/ at line \d+, column \d+:?$/, '');
