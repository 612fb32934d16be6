/**
 * `GET /retained-logs/NAMESPACE-UID` and `/retained-logs-by-name/NAMESPACE?exceptUid=` list deleted pods. With
 * `…/POD-UID/CONTAINER/ATTEMPT` they return the end of one log.
 */
import type { RetainedPod, RetainedText } from '../../machinery/pods/retained-logs.ts';
import { failure } from '../../machinery/values/status.ts';
import type { RetainedLogs } from '../layout/retained-logs.ts';
import { LineCutter, LogFormatter, parseLogLine } from './cri-log.ts';
import { logEnd, readLog } from './log-file.ts';
import { parseLogQuery } from './logs.ts';

/** How much of the end of a log is read. Earlier lines are left out, and the response says so. */
const readBytesMax = 2 * 1024 * 1024;

export async function serveRetainedLogs(
  logs: RetainedLogs,
  [route, namespace = '', podUid, container = '', attempt]: string[],
  search: URLSearchParams,
  signal: AbortSignal,
): Promise<RetainedPod[] | RetainedText> {
  const byName = { name: namespace, exceptUid: search.get('exceptUid') ?? undefined };
  const scope = route === 'retained-logs' ? { name: '', uid: namespace } : byName;
  if (podUid === undefined) return logs.list(scope);

  const { tailLines, timestamps } = parseLogQuery(search, 0);
  const files = await logs.filesOf(scope, podUid, { container, attempt: Number(attempt) });
  if (!files) throw failure(404, 'NotFound', 'this node keeps no such log; it may have expired');

  const whole = await readEnd(files, new LogFormatter({ timestamps }), signal);
  const lines = whole.text.split(/(?<=\n)/);
  if (tailLines < 0 || tailLines >= lines.length) return whole;
  return { text: lines.slice(lines.length - tailLines).join(''), truncated: false };
}

async function readEnd(files: string[], formatter: LogFormatter, signal: AbortSignal): Promise<RetainedText> {
  const sizes = await Promise.all(files.map(logEnd));
  let offset = sizes.reduce((sum, size) => sum + size, 0) - readBytesMax;
  const truncated = offset > 0;

  const cutter = new LineCutter();
  const parts: Buffer[] = [];
  let isCutLine = truncated;
  for (const [index, file] of files.entries()) {
    for await (const chunk of readLog({ file, tailLines: { offset: Math.max(0, offset) }, signal })) {
      for (const bytes of cutter.push(chunk)) {
        const line = isCutLine ? undefined : parseLogLine(bytes);
        if (line) parts.push(formatter.format(line));
        isCutLine = false;
      }
    }
    offset -= sizes[index]!;
  }
  return { text: Buffer.concat([...parts, formatter.end()]).toString('utf8'), truncated };
}
