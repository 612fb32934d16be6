/** The logs of a pod, or of all pods of a workload, in chronological order. */

import { useEffect, useRef, useState } from 'preact/hooks';
import { byTime, type LogSearchResult } from '../../machinery/pods/log-search.ts';
import { counted } from '../../machinery/values/words.ts';
import { call } from '../client/call.ts';
import { type KubeObject, useObjects } from '../client/live.ts';
import { followLog, type LogLine, type LogSource, wholeLog } from '../client/logs.ts';
import { useAllPermissions } from '../client/permissions.ts';
import type { Work } from '../client/tasks.ts';
import { ActionButtons } from '../parts/action-buttons.tsx';
import { save } from '../parts/files.ts';
import { LogLines } from '../parts/log-lines.tsx';
import { plainText } from '../parts/plain-text.ts';
import { parameter, setParameter } from '../router.ts';
import { FoundLogs, foundText, LogSearch, LogSearchBox, searchUrl } from './log-search.tsx';
import { useJobsSelector } from './pods.tsx';

/** Lines that are kept, of all containers together. Older ones are in the download. */
const linesMax = 5_000;
const tail = 500;
/** Maximum number of containers streamed at once. */
const sourcesMax = 50;
const drawMs = 100;

interface Props {
  namespace: string;
  pod?: string;
  selector?: string;
  /** KIND/NAME of the pod or its owner. Without it, a search covers only the pods that exist. */
  of?: string | undefined;
}

export function Logs({ namespace, pod, selector, of }: Props) {
  const query =
    pod === undefined
      ? `labelSelector=${encodeURIComponent(selector ?? '')}`
      : `fieldSelector=${encodeURIComponent(`metadata.name=${pod}`)}`;
  const { items, failure } = useObjects(`/api/v1/namespaces/${namespace}/pods?${query}`);
  const { isKnown, may } = useAllPermissions(namespace);
  const isForbidden = isKnown && !may('get', { group: '', resource: 'pods' }, { subresource: 'log', name: pod });

  const chosen = parameter('container');
  const previous = parameter('previous') === 'true';
  const filter = parameter('search');
  const containers = [...new Set(items.flatMap(containersOf))];
  const sources = items.flatMap((found) =>
    containersOf(found).flatMap((container): LogSource[] =>
      !chosen || chosen === container ? [{ namespace, pod: found.metadata.name, container }] : [],
    ),
  );
  const streamed = sources.slice(0, sourcesMax);
  const lines = useLines(streamed, previous, chosen);
  const searched = { namespace, of: of ? [of] : [...new Set(streamed.map(({ pod }) => `pod/${pod}`))], container: chosen };
  const hasSeveral = sources.length > 1;
  const textOf = (line: LogLine) => `${hasSeveral ? `${line.pod}/${line.container} ` : ''}${plainText(line.text)}`;
  /** Saves everything, even what is older than the lines on the page. */
  const download: Work = async (report, signal) => {
    report('Downloading …');
    const { lines: found, truncated } = filter
      ? await call<LogSearchResult>(searchUrl(searched, filter), { signal })
      : { lines: await wholeLog(streamed, previous, signal), truncated: false };
    const name = `${pod ?? namespace}.log`;
    const texts = found.map((line) => `${filter ? foundText(line) : `${line.time} ${textOf(line)}`}\n`);
    save(name, new Blob(texts, { type: 'text/plain' }));
    return `Saved ${truncated ? 'the last ' : ''}${found.length} lines to ${name}.`;
  };
  return (
    <>
      {failure && <p role="alert">{failure}</p>}
      {isForbidden && <p role="alert">You may not read these logs: that needs the permission to get pods/log.</p>}
      <p class="tools">
        <LogSearchBox />
        {containers.length > 1 && (
          <select
            aria-label="Container"
            value={chosen}
            onChange={(event) => setParameter('container', event.currentTarget.value)}
          >
            <option value="">All containers</option>
            {containers.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        )}
        {!filter && (
          <label>
            <input
              type="checkbox"
              checked={previous}
              onChange={(event) => setParameter('previous', event.currentTarget.checked ? 'true' : '')}
            />{' '}
            Previous container
          </label>
        )}
        {searched.of.length > 0 && (
          <ActionButtons of={pod ?? 'the logs'} actions={[{ name: 'Download', run: download, isOurs: true }]} />
        )}
        {!filter && <span role="status">{counted(lines.length, 'line')}</span>}
      </p>
      {!filter && previous && lines.length === 0 && <p class="note">No logs from a previous container.</p>}
      {sources.length > sourcesMax && !(filter && of) && (
        <p>
          Only the first {sourcesMax} containers are {filter ? 'searched' : 'streamed'}.
        </p>
      )}
      {filter ? <FoundLogs {...searched} /> : <LogLines lines={lines} textOf={textOf} />}
    </>
  );
}

export function CronJobLogs({ cronJob }: { cronJob: KubeObject }) {
  const { selector, failure, loading } = useJobsSelector(cronJob);
  const { namespace = '', name } = cronJob.metadata;
  if (selector) return <Logs namespace={namespace} selector={selector} of={`cronjob/${name}`} />;
  if (failure) return <p role="alert">{failure}</p>;
  if (loading) return <p class="note">Loading …</p>;
  return (
    <>
      <LogSearch namespace={namespace} of={[`cronjob/${name}`]} />
      <p class="note">It has no Jobs now.</p>
    </>
  );
}

function containersOf({ spec }: KubeObject): string[] {
  const { initContainers = [], containers = [] } = (spec ?? {}) as Record<
    'initContainers' | 'containers',
    { name: string }[] | undefined
  >;
  return [...containers, ...initContainers].map(({ name }) => name);
}

/** Restarts when `choice` changes. */
function useLines(sources: readonly LogSource[], previous: boolean, choice: string): readonly LogLine[] {
  const [lines, setLines] = useState<readonly LogLine[]>([]);
  const streamed = useRef(new Map<string, AbortController>());
  const waiting = useRef<LogLine[]>([]);
  const key = sources.map(({ pod, container }) => `${pod}/${container}`).join(' ');
  useEffect(() => {
    setLines([]);
    return () => {
      for (const end of streamed.current.values()) end.abort();
      streamed.current.clear();
      waiting.current = [];
    };
  }, [previous, choice]);
  // Containers come and go; the other streams continue.
  useEffect(() => {
    const wanted = new Set(key.split(' '));
    for (const [name, end] of streamed.current) {
      if (wanted.has(name)) continue;
      end.abort();
      streamed.current.delete(name);
    }
    for (const source of sources) {
      const name = `${source.pod}/${source.container}`;
      if (streamed.current.has(name)) continue;
      const end = new AbortController();
      streamed.current.set(name, end);
      void followLog(source, { tail, previous, signal: end.signal }, (found) => {
        if (!end.signal.aborted) waiting.current.push(...found);
      });
    }
  }, [key, previous, choice]);
  useEffect(() => {
    const timer = setInterval(() => {
      const found = waiting.current.splice(0);
      if (found.length === 0) return;
      setLines((before) => [...before, ...found].sort(byTime).slice(-linesMax));
    }, drawMs);
    return () => clearInterval(timer);
  }, []);
  return lines;
}
