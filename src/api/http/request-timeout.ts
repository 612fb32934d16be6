/** The client's time limit: kubectl's --request-timeout arrives as `timeout` in the query. */
import { parseGoDuration } from '../../machinery/values/duration.ts';
import { badRequest, failure, type StatusError } from '../../machinery/values/status.ts';

/** 0 when the caller sets no limit. StatusError 400 when it is not a duration in Go's format. */
export function callerTimeoutMs(query: URLSearchParams): number {
  const text = query.get('timeout');
  if (!text) return 0;
  const nanos = parseGoDuration(text);
  if (nanos !== undefined) return Number(nanos) / 1e6;
  throw badRequest(`invalid timeout specified in the request URL - time: invalid duration ${JSON.stringify(text)}`);
}

export function timedOut(): StatusError {
  return failure(504, 'Timeout', 'Timeout: request did not complete within the allotted timeout', { retryAfterSeconds: 1 });
}
