import { waitAtMost } from '../../lib/async/promises.ts';
import { ignoring } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';

/** A volume that responds later is left out of this sample. */
const waitMs = 2_000;

/** One hung or disconnected volume must not suppress the statistics of the others. */
export function unlessHung<T>(measurement: Promise<T>): Promise<T | undefined> {
  return waitAtMost(
    systemClock,
    waitMs,
    measurement.catch(ignoring('MountUnresponsive', 'ENOTCONN', 'ESTALE', 'EIO', 'EHOSTDOWN')),
  );
}
