/** Polls a restore that the cluster executes. It also runs in browsers, so it imports neither Node.js nor Kubernetes types. */
import type { RestorationRun } from './restore-text.ts';

const silenceMsMax = 60_000;
const pauseMs = 1_000;

/**
 * `request` posts the same restore with the same ID each time: the first call starts it, the others poll. The server takes a second
 * or two per response. `isLost` detects a missing response; another node may then know more.
 */
export async function awaitRestore(
  request: () => Promise<RestorationRun>,
  isLost: (error: unknown) => boolean,
  onProgress: (run: RestorationRun) => void,
): Promise<RestorationRun> {
  for (let silentSince: number | undefined; ;) {
    try {
      const run = await request();
      if (run.state !== 'running') return run;
      silentSince = undefined;
      onProgress(run);
    } catch (error) {
      silentSince ??= performance.now();
      if (!isLost(error) || performance.now() - silentSince > silenceMsMax) throw error;
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }
}
