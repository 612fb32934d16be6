/**
 * Ends the downtime that the previous daemon has announced, during which the lease guard fences nothing. Other nodes stop waiting
 * at the first heartbeat with a lease, so this must come before it. See src/cluster/membership/planned-restart.ts.
 */
import type { Host } from '../host/host.ts';
import type { Logger } from '../lib/logger.ts';

/** lease-guard.pl ends a downtime 10 s before its time, and may notice that 2 s late. */
const guardMarginMs = 10_000 - 2_000;

export interface DowntimeFiles {
  awayFile: string;
  aloneFile: string;
}

/** Returns the function to call with the remaining lease, before each heartbeat. */
export function downtimeEnder(
  { clock, files }: Pick<Host, 'clock' | 'files'>,
  { awayFile, aloneFile }: DowntimeFiles,
  logger: Logger,
): (leaseMs: number) => void {
  let announced = files.read(awayFile);
  return (leaseMs) => {
    if (announced === undefined || leaseMs === 0) return;
    // It lasts as long as this lease, since the guard may not have asked for that yet.
    const untilMs = clock.wallMs() + leaseMs + guardMarginMs;
    if (untilMs < Number(announced)) {
      // Nobody can replace the pods of the only voter.
      if (files.exists(aloneFile)) return;
      try {
        // This daemon may have announced its own stop meanwhile.
        if (files.read(awayFile) === announced) files.replace(awayFile, String(untilMs));
      } catch (error) {
        // Without the file, the guard fences as soon as it knows of no lease. A removal also works on a full disk.
        logger.warn({ error }, 'failed to shorten the announced downtime; ending it now');
        files.remove(awayFile);
      }
    }
    announced = undefined;
  };
}
