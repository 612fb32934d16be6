/** Ends long work of another process, such as a backup, when its directory hangs. */
import { abortable } from '../../../lib/async/deferred.ts';
import { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import { type Clock, systemClock } from '../../../lib/time/clock.ts';
import { userFiles } from './user-files.ts';

const probeIntervalMs = 10_000;
/** Work that has begun outlasts a reboot of the file server. */
export const outageMsMax = 300_000;

interface Watched {
  dir: string;
  signal: AbortSignal;
  probe?: (dir: string) => Promise<void>;
  clock?: Clock;
}

/** Rejects with 'MountUnresponsive' if the directory hangs now. If it hangs later, the signal of `work` aborts with that error. */
export async function whileResponsive<T>(watched: Watched, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const { dir, signal, probe = userFiles.probe, clock = systemClock } = watched;
  await abortable(probe(dir), signal);

  const hung = new AbortController();
  let respondedMs = clock.monotonicMs();
  const probes = new RepeatingTask({
    health: undefined,
    clock,
    intervalMs: probeIntervalMs,
    async run(stopped) {
      await abortable(probe(dir), stopped);
      respondedMs = clock.monotonicMs();
    },
    onError(error) {
      if (clock.monotonicMs() - respondedMs >= outageMsMax) hung.abort(error);
    },
  });

  probes.start();
  try {
    return await work(AbortSignal.any([signal, hung.signal]));
  } finally {
    await probes.stop();
  }
}
