/**
 * The downtime that a stopping daemon has announced, during which the lease guard fences nothing. Its end is stored as the host's
 * uptime, which does not step. See src/cluster/membership/planned-restart.ts.
 */
import type { Host } from '../host/host.ts';
import type { Logger } from '../lib/logging/logger.ts';

/** lease-guard.pl ends a downtime 10 s before its time, and may notice that 2 s late. */
const guardMarginMs = 10_000 - 2_000;

export interface DowntimeFiles {
  awayFile: string;
  aloneFile: string;
}

export type DowntimeHost = Pick<Host, 'bootClock' | 'files'>;

export const uptimeFileOf = (awayFile: string): string => `${awayFile}.uptime`;

/**
 * Ends the previous daemon's downtime, also one from an earlier boot. Other nodes stop waiting at the first heartbeat with a lease.
 * Returns the function to call with the remaining lease, before each heartbeat.
 */
export function downtimeEnder(
  { bootClock, files }: DowntimeHost,
  { awayFile, aloneFile }: DowntimeFiles,
  logger: Logger,
): (leaseMs: number) => void {
  const file = uptimeFileOf(awayFile);
  let announced = files.read(file);
  return (leaseMs) => {
    if (leaseMs === 0 || announced === undefined) return;
    // It lasts as long as this lease, since the guard may not have requested that yet.
    const untilMs = bootClock.monotonicMs() + leaseMs + guardMarginMs;
    const endsEarlier = untilMs < Number(announced);
    // Nobody can replace the pods of the only voter.
    if (endsEarlier && files.exists(aloneFile)) return;

    // This daemon may have announced its own stop meanwhile.
    const isDue = endsEarlier && files.read(file) === announced;
    announced = undefined;
    try {
      if (isDue) files.replace(file, String(Math.floor(untilMs)));
    } catch (error) {
      // Without the file, the guard fences as soon as it knows of no lease. A removal also works on a full disk.
      logger.warn({ error }, 'failed to update the announced downtime; ending it now');
      files.remove(file);
    }
  };
}
