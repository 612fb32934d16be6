/** Searches the logs that the nodes have of a pod or workload, with those of its deleted pods. */
import { useEffect, useState } from 'preact/hooks';
import {
  gapWarnings,
  type LogSearchResult,
  lineText,
  literalPattern,
  logSearchPath,
  removalWarnings,
  summaryOf,
} from '../../machinery/pods/log-search.ts';
import type { LogLine } from '../client/logs.ts';
import { usePolled } from '../client/polling.ts';
import { LogLines } from '../parts/log-lines.tsx';
import { plainText, sentence } from '../parts/plain-text.ts';
import { parameter, setParameter } from '../router.ts';

/** Each search queries every node, so it waits for a pause in typing. */
const pauseMs = 400;
/** Earlier lines are in the download. */
const shownMax = 2_000;

export interface SearchedLogs {
  namespace: string;
  /** KIND/NAME. */
  of: readonly string[];
  container?: string;
}

/** Finds `text` in any case. */
export function searchUrl({ namespace, of, container = '' }: SearchedLogs, text: string): string {
  const query = new URLSearchParams({ namespace, container, grep: literalPattern(text), ignoreCase: 'true' });
  for (const subject of of) query.append('of', subject);
  return `${logSearchPath}?${query}`;
}

export const foundText = (line: LogLine): string => plainText(lineText(line));

export function LogSearchBox() {
  return (
    <input
      type="search"
      aria-label="Search logs"
      placeholder="Search logs"
      value={parameter('search')}
      onInput={(event) => setParameter('search', event.currentTarget.value)}
    />
  );
}

export function FoundLogs(logs: SearchedLogs) {
  // An empty list would select the whole namespace.
  const typed = logs.of.length > 0 ? `${searchUrl(logs, parameter('search'))}&tailLines=${shownMax}` : undefined;
  const [url, setUrl] = useState<string>();
  useEffect(() => {
    const timer = setTimeout(() => setUrl(typed), pauseMs);
    return () => clearTimeout(timer);
  }, [typed]);
  const { result, failure, again } = usePolled<LogSearchResult>(url === typed ? url : undefined);

  if (failure) return <p role="alert">{failure}</p>;
  if (typed === undefined) return <p class="note">There are no pods to search.</p>;
  if (!result) return <p role="status">Searching …</p>;
  return (
    <>
      <p class="tools">
        <span role="status">{sentence(`found ${summaryOf(result)}`)}</span>
        <button type="button" onClick={again}>
          Search again
        </button>
      </p>
      {[...gapWarnings(result), ...removalWarnings(result)].map((warning) => (
        <p key={warning} role="alert">
          {sentence(warning)}
        </p>
      ))}
      {result.lines.length > 0 && <LogLines lines={result.lines} textOf={foundText} />}
    </>
  );
}

/** For an object that has no pods to stream. */
export function LogSearch(logs: SearchedLogs) {
  return (
    <>
      <p class="tools">
        <LogSearchBox />
      </p>
      {parameter('search') && <FoundLogs {...logs} />}
    </>
  );
}
