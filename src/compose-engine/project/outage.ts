/** A release outlasts a leader election or a short loss of the connection. */

import { retry } from '../../lib/async/retry.ts';
import { isReason } from '../../machinery/values/status.ts';
import { releaseLeaseMs } from '../../machinery/workloads/compose-release.ts';
import { EngineError, type Session } from '../session.ts';

const finalReasons = ['Forbidden', 'Unauthorized', 'Invalid', 'BadRequest', 'NotFound'] as const;

/** Whether the API has refused the request, so that repeating it cannot help. */
export const isRefusal = (error: unknown): boolean => finalReasons.some((reason) => isReason(error, reason));

/** Also retries conflicts. It gives up when the release would have expired. */
export function despiteOutage<T>({ clock }: Session, request: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  const endMs = clock.monotonicMs() + releaseLeaseMs;
  const isRetryable = (error: unknown) => !(error instanceof EngineError) && !isRefusal(error) && clock.monotonicMs() < endMs;
  return retry({ clock, signal, isRetryable, delayMs: (attempt) => Math.min(attempt * 100, 1_000) }, request);
}
