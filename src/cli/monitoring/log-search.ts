/** `kontiki logs --grep`, `--since` and `--until`: searches the logs of running and deleted pods. */
import {
  gapWarnings,
  type LogSearchResult,
  lineText,
  logSearchPath,
  shortTime,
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
}

export const isSearch = ({ since, until, grep }: SearchOptions): boolean => (since ?? until ?? grep) !== undefined;

/** Without `object`, searches the namespace. */
export function searchLogs(object: string | undefined, options: SearchOptions): Promise<void> {
  const { since, until, grep, ignoreCase, container, tail: tailLines } = options;
  const isJson = wantsJson(options);
  const of = object && subjectOf(object);
  const nowMs = Date.now();
  const sinceMs = since === undefined ? undefined : sinceOf(since, nowMs);
  const untilMs = until === undefined ? undefined : sinceOf(until, nowMs, '--until');
  const [sinceTime, untilTime] = [sinceMs, untilMs].map((ms) => (ms === undefined ? undefined : new Date(ms).toISOString()));

  return withApi(options, async (api) => {
    const { namespace } = api;
    const { deletedNamespace } = options;
    const query = queryOf({ namespace, deletedNamespace, of, container, sinceTime, untilTime, grep, ignoreCase, tailLines });
    const result = await api.ask<LogSearchResult>('GET', `${logSearchPath}?${query}`);
    const { lines, truncated, containers } = result;

    if (!isJson) stdout.write(lines.map((line) => `${lineText(line)}\n`).join(''));
    // The notes come last also where both streams share a slow pipe.
    await drained('stdout');
    for (const warning of gapWarnings(result)) say(`warning: ${warning}`, stderr);
    if (containers.length === 0) {
      const hint = result.deletedNamespace ? '' : '; for an earlier namespace of this name, add --deleted-namespace';
      throw commandFailed(`found no logs of ${of ?? 'any pod'} in namespace ${namespace}: check the spelling${hint}`);
    }
    if (container && !containers.includes(container))
      throw commandFailed(`no log of container "${container}": use ${containers.join(', ')}`);

    if (isJson) return print(result);
    say(summaryOf(result, sinceMs), stderr);
    if (truncated && lines[0]) say(`for earlier lines, use --until ${shortTime(lines[0])}`, stderr);
  });
}
