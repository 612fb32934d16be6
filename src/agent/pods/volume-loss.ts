/** Handles pods whose replicated volume has failed under them, so that all their I/O on it fails. */
import { join } from 'node:path';
import type { Logger } from '../../lib/logging/logger.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { claimNameOf } from '../../machinery/volumes/pod-claims.ts';
import type { VolumeFailure } from '../../storage/index.ts';
import { nodeNameSet } from '../pod-facts/status.ts';
import type { PodWorker } from './worker.ts';

type Worker = Pick<PodWorker, 'pod' | 'paths' | 'evict'>;

/** Their controllers replace them, and the new pods remount the volume. A bare pod gets an Event and a status. */
export async function loseVolume(
  workers: readonly Worker[],
  { spec, status }: PersistentVolume,
  failure: VolumeFailure,
  { logger, mountsBelow }: { logger: Logger; mountsBelow(dir: string): Promise<readonly unknown[]> },
): Promise<void> {
  // Its PVC is gone. A pod that uses this name now has another PVC, such as a restored one.
  if (status?.phase === 'Released' || status?.phase === 'Failed') return;

  const { namespace, name } = spec?.claimRef ?? {};
  for (const { pod, paths, evict } of workers) {
    const volume = pod().spec?.volumes?.find((each) => claimNameOf(pod(), each) === name);
    if (!volume || pod().metadata.namespace !== namespace) continue;
    const isMounted = (await mountsBelow(join(paths.volumes, volume.name))).length > 0;
    // Nothing is mounted after a reboot, and the pod mounts the volume when it starts. With an out-of-sync local replica, that may take
    // hours.
    if (!isMounted && !(failure === 'behind' && isReplaceable(pod()))) continue;
    const message = {
      disk: `The disk that backs volume "${volume.name}" on this node has failed`,
      process: `I/O to volume "${volume.name}" was interrupted on this node`,
      behind: `The replica of volume "${volume.name}" on this node is out of sync`,
    }[failure];
    await evict({ reason: 'Evicted', message, graceSeconds: 0, disruption: true }).catch((error) =>
      logger.warn({ error, pod: pod().metadata.name }, 'failed to evict a pod whose volume was interrupted'),
    );
  }
}

/** Whether a replacement could run on another node. With `nodeName` in the template, each new pod would be evicted here again. */
function isReplaceable({ metadata, status }: Pod): boolean {
  const isScheduled = status?.conditions?.some(({ type, reason }) => type === 'PodScheduled' && reason !== nodeNameSet) ?? false;
  return isScheduled && (metadata.ownerReferences?.some(({ controller }) => controller) ?? false);
}
