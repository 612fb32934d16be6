/** The API that searches container logs, and how its results are merged and explained. Pure; runs in a browser too. */

import { sizeText } from '../../lib/text/size-text.ts';
import { counted, listed } from '../values/words.ts';
import type { NamespaceScope } from './retained-logs.ts';

/**
 * Query: `namespace` or `allNamespaces`, and optionally `of=KIND/NAME` (repeatable), `container`, `sinceTime`, `untilTime`, `grep`,
 * `ignoreCase`, `tailLines` and `deletedNamespace`. Returns a LogSearchResult.
 */
export const logSearchPath = '/kontiki/logs/search';

export const searchLimits = {
  /** For each node, with the wait for its turn. It then returns what it has found, and says so. */
  ms: 20_000,
  /** What a node reads, after decompression. It then stops in the same way. */
  readBytes: 4 * 1024 ** 3,
  /** Of a result. Earlier lines are left out, and the result says so. */
  lines: 10_000,
  resultBytes: 8 * 1024 ** 2,
  /** A longer line is searched and returned in parts. */
  lineBytes: 1024 ** 2,
  /** A longer pattern is refused. */
  patternLength: 1_000,
};

export interface LineFilter {
  /** Both are inclusive. */
  sinceMs?: number | undefined;
  untilMs?: number | undefined;
  /** A regular expression. */
  grep?: string | undefined;
  ignoreCase?: boolean;
}

export interface ResultSize {
  lines: number;
  bytes: number;
}

/** The API's request to an agent. */
export interface NodeSearch {
  scope: NamespaceScope;
  /** KIND/NAME. Empty: all pods. */
  of: string[];
  container?: string | undefined;
  filter: LineFilter;
  size: ResultSize;
}

export interface LogOrigin {
  /** Only in a search of all namespaces. */
  namespace?: string | undefined;
  pod: string;
  container: string;
}

export interface LogPosition extends LogOrigin {
  /** In UTC with nine decimals, so that times sort as text. */
  time: string;
}

export interface FoundLine extends LogPosition {
  text: string;
}

export interface FoundLines {
  /** In time order. */
  lines: FoundLine[];
  /** Earlier lines match too. */
  truncated: boolean;
}

/** Why a node has not searched all its logs. */
export type SearchGap = 'Unreachable' | 'Unsupported' | 'Failed' | 'TimeLimit' | 'ByteLimit' | 'DamagedFile';

export interface Findings extends FoundLines {
  /** The containers of the selected pods, also those that `container` leaves out. Empty if no node knows such a pod. */
  containers: string[];
  /** The oldest line that the searched logs have. */
  oldest?: LogPosition | undefined;
  /** Among the logs that rotation or restarts may have shortened, the first line of the one that begins last. */
  shortest?: LogPosition | undefined;
  incomplete: { node: string; reason: SearchGap; message?: string }[];
}

export interface RemovedNode {
  node: string;
  time: string;
}

export interface LogSearchResult extends Findings {
  /** Since the start of the search's time range, the oldest first. Their logs are gone. */
  removed: RemovedNode[];
  /** Whether logs of deleted namespaces with this name were searched. */
  deletedNamespace: boolean;
}

export const noFindings: Findings = { lines: [], truncated: false, containers: [], incomplete: [] };

/** Throws SyntaxError for an invalid pattern. Matching may take any time. */
export function patternOf(grep: string, ignoreCase = false): RegExp {
  if (grep.length > searchLimits.patternLength) throw new SyntaxError(`longer than ${searchLimits.patternLength} characters`);
  // Both are valid here, but would silently mean something else than in grep.
  if (/\[:[a-z]+:\]/.test(grep)) throw new SyntaxError('classes such as [:digit:] are not supported; use \\d, \\w, \\s or [a-z]');
  if (grep.includes('\n')) throw new SyntaxError('a pattern has one line; separate alternatives with |');
  return new RegExp(grep, ignoreCase ? 'is' : 's');
}

/** The pattern that matches exactly this text. */
export const literalPattern = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

export const byTime = (a: LogPosition, b: LogPosition): number => (a.time < b.time ? -1 : a.time > b.time ? 1 : 0);

const encoder = new TextEncoder();

/** Far cheaper than the exact size. No character takes more than the 6 bytes of an escape, and the keys and the time take under 100. */
const jsonBytesMax = ({ namespace = '', pod, container, text }: FoundLine): number =>
  100 + 6 * (namespace.length + pod.length + container.length + text.length);

/** The last lines that fit, and at least one. Lines with the same time keep their order. */
export function newestLines(all: readonly FoundLine[], size: ResultSize): FoundLines {
  const sorted = all.toSorted(byTime);
  const last = sorted.slice(Math.max(0, sorted.length - size.lines));
  if (last.reduce((bytes, line) => bytes + jsonBytesMax(line), 0) <= size.bytes)
    return { lines: last, truncated: last.length < sorted.length };

  let start = sorted.length;
  for (let bytes = 0; start > 0 && sorted.length - start < size.lines; start--) {
    bytes += encoder.encode(JSON.stringify(sorted[start - 1])).length;
    if (bytes > size.bytes && start < sorted.length) break;
  }
  return { lines: sorted.slice(start), truncated: start > 0 };
}

export function mergedFindings(all: readonly Findings[], size: ResultSize): Findings {
  // Where one part is cut off, older lines of the others would look like the whole story.
  const cuts = all.flatMap(({ truncated, lines }) => (truncated ? lines.slice(0, 1) : []));
  const completeFrom = cuts.sort(byTime).at(-1)?.time ?? '';
  const complete = all.flatMap(({ lines }) => lines.filter(({ time }) => time >= completeFrom));
  const { lines, truncated } = newestLines(complete, size);
  const inOrder = (key: 'oldest' | 'shortest') => all.flatMap((each) => each[key] ?? []).sort(byTime);

  return {
    lines,
    truncated: truncated || all.some((each) => each.truncated),
    containers: [...new Set(all.flatMap(({ containers }) => containers))].sort(),
    oldest: inOrder('oldest')[0],
    shortest: inOrder('shortest').at(-1),
    incomplete: all.flatMap(({ incomplete }) => incomplete),
  };
}

const gapTexts: Record<SearchGap, string> = {
  Unreachable: 'did not respond',
  Unsupported: 'cannot search before an upgrade',
  Failed: 'failed',
  TimeLimit: `stopped after ${searchLimits.ms / 1_000} s; narrow the search, or simplify the pattern`,
  ByteLimit: `stopped after ${sizeText(searchLimits.readBytes, 'amount')}; narrow the search`,
  DamagedFile: 'skipped a damaged file',
};

/** One sentence for each reason why lines may be missing. */
export function gapWarnings({ incomplete }: Findings): string[] {
  const byCause = Map.groupBy(incomplete, ({ reason, message }) => gapTexts[reason] + (message ? `: ${message}` : ''));
  return [...byCause].map(([cause, gaps]) => {
    const nodes = gaps.map(({ node }) => node);
    return `lines may be missing: ${nodes.length === 1 ? 'node' : 'nodes'} ${listed(nodes, 'and', Infinity)} ${cause}`;
  });
}

export function removalWarnings({ removed }: LogSearchResult): string[] {
  const nodes = removed.map(({ node, time }) => `${node} at ${time.slice(0, 19)}Z`).reverse();
  return nodes.length === 0 ? [] : [`the logs of removed nodes are gone: ${listed(nodes, 'and', 5)}`];
}

/** With milliseconds. */
export const shortTime = ({ time }: LogPosition): string => `${time.slice(0, 23)}Z`;

export const originText = ({ namespace, pod, container }: LogOrigin): string =>
  `${namespace ? `${namespace}/` : ''}${pod}/${container}`;

/** A time range ends at a whole millisecond. So a page omits the one that is cut, and the next page repeats no line. */
export function pageOf(lines: FoundLine[]): FoundLine[] {
  const whole = lines.filter((line) => shortTime(line) !== shortTime(lines[0]!));
  return whole.length > 0 ? whole : lines;
}

/** How to go on from a truncated result, which has lines. If they share one millisecond, a range that ends there repeats them. */
export function pagingHint(lines: readonly FoundLine[]): string {
  const first = shortTime(lines[0]!);
  if (first !== shortTime(lines.at(-1)!)) return `for earlier lines, use --until ${first}`;

  const before = new Date(Date.parse(first) - 1).toISOString();
  return `more lines may have the time ${first}: raise --tail, or narrow the search; for earlier times, use --until ${before}`;
}

export const lineText = (line: FoundLine): string => `${shortTime(line)} ${originText(line)} ${line.text}`;

/** What was found, and how far back the logs reach. */
export function summaryOf({ lines, truncated, oldest, shortest, deletedNamespace }: LogSearchResult, sinceMs = 0): string {
  const toSecond = ({ time }: LogPosition) => `${time.slice(0, 19)}Z`;
  const count = `${truncated ? 'the last ' : ''}${counted(lines.length, 'line')}`;
  if (!oldest) return count;

  const reach = `${count}; the logs${deletedNamespace ? ', including a deleted namespace,' : ''} reach back to ${toSecond(oldest)}`;
  if (!shortest || toSecond(shortest) === toSecond(oldest) || Date.parse(shortest.time) <= sinceMs) return reach;
  return `${reach}, but those of ${originText(shortest)} only to ${toSecond(shortest)}`;
}
