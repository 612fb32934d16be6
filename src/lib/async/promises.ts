/** Ways to wait for promises. */
import type { Clock } from '../time/clock.ts';

export function succeeds(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  );
}

/** Like `Promise.all`, but waits for all even after a failure, so that nothing goes on behind the caller's back. */
export async function allOrFirstError(works: readonly unknown[]): Promise<void> {
  for (const result of await Promise.allSettled(works)) if (result.status === 'rejected') throw result.reason;
}

/** Settles like `work`, or resolves with undefined after `timeoutMs`. The work is not cancelled. */
export function waitAtMost<T>(clock: Clock, timeoutMs: number, work: Promise<T>): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = clock.setTimer(timeoutMs, () => late.resolve(undefined));
  return Promise.race([work, late.promise]).finally(() => timer.cancel());
}

/**
 * Works on at most `count` items at once, and rejects only when no work is running. After a failure it starts no more items; with
 * 'stop-worker', the other workers go on.
 */
export async function forEachConcurrently<T>(
  items: Iterable<T>,
  count: number,
  work: (item: T) => Promise<unknown>,
  onFailure: 'stop-all' | 'stop-worker' = 'stop-all',
): Promise<void> {
  const left = [...items].reverse();
  const worker = async () => {
    try {
      while (left.length > 0) await work(left.pop()!);
    } finally {
      if (onFailure === 'stop-all') left.length = 0;
    }
  };
  await allOrFirstError(Array.from({ length: count }, worker));
}

/** Like `forEachConcurrently`, and returns the results in the order of the items. */
export async function mapConcurrently<T, R>(items: Iterable<T>, count: number, work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  await forEachConcurrently([...items].entries(), count, async ([index, item]) => {
    results[index] = await work(item);
  });
  return results;
}
