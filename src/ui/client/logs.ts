/** Streams the logs of several containers together. */
import { byTime, type FoundLine } from '../../machinery/pods/log-search.ts';
import { request, ServerFailure } from './call.ts';
import { linesOf } from './live.ts';

export interface LogSource {
  namespace: string;
  pod: string;
  container: string;
}

export type LogLine = FoundLine;

const retryMs = 2_000;

export function logPath({ namespace, pod, container }: LogSource, options: Record<string, string>): string {
  return `/api/v1/namespaces/${namespace}/pods/${pod}/log?${new URLSearchParams({ container, ...options })}`;
}

/**
 * Emits lines until the signal aborts. Retries a container that has not started. `previous`: the finite log of the container
 * before its last restart.
 */
export async function followLog(
  source: LogSource,
  { tail, previous, signal }: { tail: number; previous: boolean; signal: AbortSignal },
  onLines: (lines: LogLine[]) => void,
): Promise<void> {
  let since: string | undefined;
  /** Lines seen with this timestamp: all lines of one write share it. */
  let seen = 0;
  while (!signal.aborted) {
    try {
      const from: [string, string] = since === undefined ? ['tailLines', String(tail)] : ['sinceTime', since];
      const path = logPath(
        source,
        Object.fromEntries([['timestamps', 'true'], from, [previous ? 'previous' : 'follow', 'true']]),
      );
      const { body } = await request(path, { signal, accept: '*/*' });
      let repeated = seen;
      for await (const line of linesOf(body as ReadableStream<Uint8Array>)) {
        const found = lineOf(source, line);
        const { time } = found;
        // After a reconnect, the server resends from the start of that second.
        if (repeated > 0 && since !== undefined && (time < since || (time === since && repeated-- > 0))) continue;
        repeated = 0;
        seen = time === since ? seen + 1 : 1;
        since = time;
        onLines([found]);
      }
      if (previous) return;
    } catch (error) {
      const isGone = error instanceof ServerFailure && (error.code === 404 || error.code === 403 || previous);
      if (signal.aborted || isGone) return;
    }
    await new Promise((resolve) => setTimeout(resolve, retryMs));
  }
}

/** Limit for all containers together. Older lines are dropped. */
const wholeLinesMax = 500_000;

/** All of these logs that the nodes have, in chronological order. */
export async function wholeLog(sources: readonly LogSource[], previous: boolean, signal: AbortSignal): Promise<LogLine[]> {
  const tailLines = String(Math.floor(wholeLinesMax / sources.length));
  const logs = await Promise.all(
    sources.map(async (source) => {
      const options = { timestamps: 'true', tailLines, ...(previous && { previous: 'true' }) };
      try {
        const text = await (await request(logPath(source, options), { signal, accept: '*/*' })).text();
        return text
          .split('\n')
          .filter(Boolean)
          .map((line) => lineOf(source, line));
      } catch (error) {
        // A container that has not run has no log.
        if (error instanceof ServerFailure && error.code === 400) return [];
        throw error;
      }
    }),
  );
  return logs.flat().sort(byTime);
}

function lineOf({ pod, container }: LogSource, line: string): LogLine {
  const at = line.indexOf(' ');
  return { pod, container, time: line.slice(0, at), text: line.slice(at + 1) };
}
