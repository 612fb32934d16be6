/** haproxy keeps its latest failed requests in a ring buffer, which is read only on request. Pure. */
import { type BackendCounters, type RequestFailure, recentMs } from '../../machinery/diagnosis/counters.ts';
import type { RoutedBackend } from '../../routing/model.ts';
import type { AssignedSpares } from './haproxy-spares.ts';

export const defaultTimeoutSeconds = 60;

/** About 2,000 requests; older ones are overwritten. */
export const failureRing = `
ring failures
  format rfc5424
  maxlen 400
  size 262144
`;

/** The fields are in the structured data, since the message has the format of the access log. */
export const failureLogLines = `  log ring@failures len 400 format rfc5424 local0 err
  option log-separate-errors
  log-format-sd "[failed %Ts %b %s %ST %ts]"
`;

/** Without an access log, no line is formatted for a successful request. */
export const onlyFailuresLines = `  option dontlog-normal
  log-format %B
`;

export interface ProxyReport {
  /** The responses to `show info`, `show stat` and `show events`. */
  info: string;
  stat: string;
  events: string;
  spares: AssignedSpares;
  /** By haproxy's name of the backend. */
  servers: ReadonlyMap<string, readonly string[]>;
}

export function backendCounters(backends: readonly RoutedBackend[], report: ProxyReport, nowMs: number): BackendCounters[] {
  const stats = parseStats(report.stat);
  const recent = parseFailures(report.events).filter(({ atMs }) => nowMs - atMs < recentMs);
  const byProxy = Map.groupBy(recent, ({ proxy }) => proxy);
  const uptimeMs = Number(/^Uptime_sec: (\d+)/m.exec(report.info)?.[1] ?? 0) * 1_000;

  return backends.flatMap(({ name, namespace, service, backendOptions }) => {
    const proxy = report.spares.get(name) ?? name;
    const { responses, idleSeconds = -1 } = stats.get(proxy) ?? {};
    if (!responses?.all || !service) return [];

    const failures: BackendCounters['failures'] = {};
    const failureAges: number[] = [];
    const { signIn, answer } = backendOptions;
    let authFailures: BackendCounters['authFailures'];
    for (const { atMs, server, status, state } of byProxy.get(proxy) ?? []) {
      const age = Math.round((nowMs - atMs) / 1_000);
      // The proxy's own 503. Without a pod, the state is SC.
      if (signIn && answer?.status !== 503 && status === 503 && state === 'LR') {
        authFailures = { server: signIn.server.host ?? "at the request's host", count: (authFailures?.count ?? 0) + 1 };
        failureAges.push(age);
      }

      const isAtPod = report.servers.get(proxy)?.includes(server);
      const type = refusalOf(status, state, backendOptions) ?? (isAtPod ? podFailureOf(status, state) : undefined);
      if (!type) continue;
      failures[type] = (failures[type] ?? 0) + 1;
      if (isAtPod) failureAges.push(age);
    }
    const ages =
      idleSeconds >= 0 ? { request: idleSeconds, firstFailure: failureAges[0], lastFailure: failureAges.at(-1) } : undefined;

    const { protocol, trust, answerSeconds, bodyBytesMax } = backendOptions;
    const usesTls = protocol === 'https' || protocol === 'h2' || trust !== undefined;
    const recentRequests = Math.ceil(responses.all * Math.min(1, recentMs / uptimeMs));
    const timeoutSeconds = answerSeconds || defaultTimeoutSeconds;
    const counts = { responses, recentRequests, failures, authFailures, ages };
    return { name, namespace, service, usesTls, timeoutSeconds, bodyBytesMax, ...counts };
  });
}

/** `idleSeconds`: since a request was last sent to a pod; -1 if none was. */
function parseStats(stat: string): Map<string, { responses: BackendCounters['responses']; idleSeconds: number }> {
  const [header = [], ...rows] = stat.split('\n').map((line) => line.split(','));
  const columns = ['req_tot', 'hrsp_3xx', 'hrsp_4xx', 'hrsp_5xx'].map((name) => header.indexOf(name));
  const idleColumn = header.indexOf('lastsess');
  return new Map(
    rows.map((row) => {
      const [all = 0, redirects = 0, clientErrors = 0, serverErrors = 0] = columns.map((column) => Number(row[column] ?? 0));
      const responses = { all, redirects, clientErrors, serverErrors };
      return [row[0] ?? '', { responses, idleSeconds: Number(row[idleColumn] || -1) }];
    }),
  );
}

/** Only the first bracket of a line counts: a client's URL may follow. The header has the request's end, the bracket its start. */
function parseFailures(events: string) {
  return [...events.matchAll(/^\S+ (\S+)[^[\n]*\[failed (\d+) (\S+) (\S+) (\S+) (\S\S)\]/gm)].map(
    ([, endedAt = '', seconds, proxy = '', server = '', status, state = '']) => ({
      atMs: Date.parse(endedAt) || Number(seconds) * 1_000,
      proxy,
      server,
      status: Number(status),
      state,
    }),
  );
}

/** `state`: see "Session state at disconnection" in haproxy's manual. */
function refusalOf(
  status: number,
  state: string,
  { sources, denied }: RoutedBackend['backendOptions'],
): RequestFailure | undefined {
  if (!state.startsWith('P')) return undefined;
  if (status === 413) return 'body-too-large';
  if (status === 429) return 'rate-limited';
  // An empty allowlist closes a broken route, which is a problem of its own.
  if (sources?.length === 0) return undefined;
  return status === 403 && (sources || denied) ? 'source-denied' : undefined;
}

/** Undefined if the client gave up, or a retry succeeded. */
function podFailureOf(status: number, state: string): RequestFailure | undefined {
  if (state === 'sH' || (state === 'sD' && status !== 101)) return 'timeout';
  if (state === 'SC' || state === 'sC') return 'connection-failed';
  if (status < 500) return undefined;
  // no-response.lua ends a request with LH.
  if (state === 'SH' || state === 'PH' || (state === 'LH' && status === 502)) return 'invalid-response';
  return state === '--' ? 'server-error' : undefined;
}
