/** Collects what the loops of a component report, as its process would. */
import { FailingLoops } from '../../src/lib/async/loop-health.ts';
import { silentLogger } from '../../src/lib/logging/logger.ts';
import type { Clock } from '../../src/lib/time/clock.ts';

/** Give `logger` to the component. `failing` returns the latest error of each key that fails. */
export function watchedLoops(clock: Clock) {
  const loops = new FailingLoops(clock);
  return { logger: loops.attach(silentLogger), failing: () => loops.list().map(({ error }) => (error as Error).message) };
}
