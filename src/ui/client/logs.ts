/** The logs of several containers, followed together. */
import { ask, ServerFailure } from './call.ts';
import { linesOf } from './live.ts';

export interface LogSource {
  namespace: string;
  pod: string;
  container: string;
}

export interface LogLine extends Omit<LogSource, 'namespace'> {
  /** The time as the server has it, with nanoseconds. */
  time: string;
  text: string;
}

const retryMs = 2_000;

export function logPath({ namespace, pod, container }: LogSource, options: Record<string, string>): string {
  return `/api/v1/namespaces/${namespace}/pods/${pod}/log?${new URLSearchParams({ container, ...options })}`;
}

/**
 * Passes on lines as they come, until the signal aborts. A container that has not started yet is tried again. `previous`: the log of the container
 * before its last restart, which has an end.
 */
export async function follow(
  source: LogSource,
  { tail, previous, signal }: { tail: number; previous: boolean; signal: AbortSignal },
  onLines: (lines: LogLine[]) => void,
): Promise<void> {
  let since: string | undefined;
  /** Lines of that very time: one write of a program gives all its lines the same. */
  let seen = 0;
  while (!signal.aborted) {
    try {
      const from: [string, string] = since === undefined ? ['tailLines', String(tail)] : ['sinceTime', since];
      const path = logPath(
        source,
        Object.fromEntries([['timestamps', 'true'], from, [previous ? 'previous' : 'follow', 'true']]),
      );
      const { body } = await ask(path, { signal, accept: '*/*' });
      let repeated = seen;
      for await (const line of linesOf(body as ReadableStream<Uint8Array>)) {
        const found = lineOf(source, line);
        const { time } = found;
        // After a break the server begins again with the second in which it happened.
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

export const byTime = (a: LogLine, b: LogLine): number => (a.time < b.time ? -1 : a.time > b.time ? 1 : 0);

/** The most lines of all containers together. Older ones are left out. */
const wholeLinesMax = 500_000;

/** What the machines have of these logs, in the order of time. */
export async function wholeLog(sources: readonly LogSource[], previous: boolean, signal: AbortSignal): Promise<LogLine[]> {
  const tailLines = String(Math.floor(wholeLinesMax / sources.length));
  const logs = await Promise.all(
    sources.map(async (source) => {
      const options = { timestamps: 'true', tailLines, ...(previous && { previous: 'true' }) };
      try {
        const text = await (await ask(logPath(source, options), { signal, accept: '*/*' })).text();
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
