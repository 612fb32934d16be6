/** Finds the mounts that begin to hang under running pods. Nothing else of the agent would touch them. */
import { isUnresponsive } from '../../host/linux/file-systems/file-calls.ts';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { PodWorker } from '../pods/worker.ts';
import { mayHang } from '../volumes/volume-type.ts';
import type { NodeContext } from './node.ts';
import type { PodParts } from './pods.ts';

const intervalMs = 30_000;

export function mountWatchPart({ manager, events, clock, logger, run }: NodeContext & PodParts): void {
  async function probe({ pod, volumeFiles }: PodWorker, volume: string): Promise<void> {
    try {
      await userFiles.probe(await volumeFiles(volume));
    } catch (error) {
      if (!isUnresponsive(error)) throw error;
      events.record(pod(), 'Warning', 'MountUnresponsive', `Volume "${volume}": ${error.message}`);
    }
  }

  async function probeAll(signal: AbortSignal): Promise<void> {
    const workers = manager.all().filter(({ record }) => record.hadSandbox && !record.ended);
    const probes = workers.flatMap((worker) => {
      const volumes = worker.pod().spec?.volumes ?? [];
      return volumes.filter(mayHang).map(({ name }) => probe(worker, name));
    });
    await abortable(Promise.all(probes), signal);
  }

  const onError = (error: unknown) => logger.warn({ error }, "failed to check the mounts of pods' volumes");
  run(new RepeatingTask({ health: new LoopHealth('mount checks', logger), clock, intervalMs, run: probeAll, onError }));
}
