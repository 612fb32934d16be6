/** `kontiki logs --grep`, `--since` and `--until`: searches the logs of running and deleted pods. */
import {
  gapWarnings,
  type LogSearchResult,
  lineText,
  logSearchPath,
  pageOf,
  pagingHint,
  removalWarnings,
  summaryOf,
} from '../../machinery/pods/log-search.ts';
import { withApi } from '../client/api-access.ts';
import { drained } from '../terminal/closed-pipe.ts';
import { commandFailed } from '../terminal/errors.ts';
import { sinceOf } from '../terminal/moment.ts';
import { print, say, wantsJson } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { type PodLogOptions, queryOf, subjectOf } from './deleted-pod-logs.ts';

export interface SearchOptions extends PodLogOptions {
  since?: string;
  until?: string;
  grep?: string;
  ignoreCase?: boolean;
  allNamespaces?: boolean;
}

export const isSearch = ({ since, until, grep }: SearchOptions): boolean => (since ?? until ?? grep) !== undefined;

/** Without `object`, searches the namespace. */
export function searchLogs(object: string | undefined, options: SearchOptions): Promise<void> {
  const { since, until, grep, ignoreCase, container, tail: tailLines } = options;
  const isJson = wantsJson(options);
  const subject = object && subjectOf(object);
  const nowMs = Date.now();
  const sinceMs = since === undefined ? undefined : sinceOf(since, nowMs);
  const untilMs = until === undefined ? undefined : sinceOf(until, nowMs, '--until');
  const [sinceTime, untilTime] = [sinceMs, untilMs].map((ms) => (ms === undefined ? undefined : new Date(ms).toISOString()));

  return withApi(options, async (api) => {
    const { allNamespaces, deletedNamespace } = options;
    const scope = allNamespaces ? { allNamespaces } : { namespace: api.namespace, deletedNamespace };
    const query = queryOf({ ...scope, of: subject, container, sinceTime, untilTime, grep, ignoreCase, tailLines });
    const result = await api.request<LogSearchResult>('GET', `${logSearchPath}?${query}`);
    const { truncated, containers } = result;
    const lines = truncated && tailLines === undefined ? pageOf(result.lines) : result.lines;
    const where = allNamespaces ? 'any namespace' : `namespace ${api.namespace}`;

    const gaps = gapWarnings(result);
    // A node that has not searched may have what is not found.
    if (gaps.length === 0 && containers.length === 0) {
      const hints = removalWarnings(result);
      if (subject && hints.length === 0) hints.push('check the spelling');
      if (!allNamespaces) hints.push('-A searches all namespaces, deleted ones too');
      throw commandFailed([`found no logs of ${subject ?? 'any pod'} in ${where}`, ...hints].join('; '));
    }
    if (gaps.length === 0 && container && !containers.includes(container))
      throw commandFailed(`no log of container "${container}": use ${containers.join(', ')}`);

    if (isJson) print(result);
    else stdout.write(lines.map((line) => `${lineText(line)}\n`).join(''));
    // The notes come last also where both streams share a slow pipe.
    await drained('stdout');
    for (const warning of removalWarnings(result)) say(`warning: ${warning}`, stderr);
    if (!isJson) {
      say(`${lines.length === 0 ? `in ${where}: ` : ''}${summaryOf({ ...result, lines }, sinceMs)}`, stderr);
      if (truncated && result.lines.length > 0) say(pagingHint(result.lines), stderr);
    }
    if (gaps.length > 0) throw commandFailed(gaps.join('; '));
  });
}
