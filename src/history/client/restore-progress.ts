/** Follows a restoration that the cluster carries out. Browsers do it, too, so this file knows neither Node nor the types of Kubernetes. */
import type { RestorationRun } from './restore-text.ts';

const silenceMsMax = 60_000;
const pauseMs = 1_000;

/**
 * `ask` posts the same restoration with the same id each time: the first begins it, the others look. The server takes a second or two for each
 * answer. `isLost` tells whether there was none. Then another machine may know more.
 */
export async function carriedOut(
  ask: () => Promise<RestorationRun>,
  isLost: (error: unknown) => boolean,
  tell: (run: RestorationRun) => void,
): Promise<RestorationRun> {
  for (let silentSince: number | undefined; ; ) {
    try {
      const run = await ask();
      if (run.state !== 'running') return run;
      silentSince = undefined;
      tell(run);
    } catch (error) {
      silentSince ??= performance.now();
      if (!isLost(error) || performance.now() - silentSince > silenceMsMax) throw error;
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }
}
