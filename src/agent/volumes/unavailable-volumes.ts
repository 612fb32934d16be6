/** Reports the volumes that a pod waits for, in a single message, like a kubelet. */

import { noPlugin } from './types/claim.ts';
import type { VolumeContext, VolumeType } from './volume-type.ts';

/** Undefined when all volumes can be set up. */
export async function unavailableVolumes(
  contexts: readonly VolumeContext[],
  typeOf: (volumeContext: VolumeContext) => VolumeType | undefined,
): Promise<string | undefined> {
  const found = await Promise.all(
    contexts.map(async (volumeContext) => {
      const type = typeOf(volumeContext);
      const why = type ? await type.unavailable?.(volumeContext) : noPlugin(volumeContext.volume.name);
      return why === undefined ? [] : [{ name: volumeContext.volume.name, why }];
    }),
  );
  const waiting = found.flat();
  if (waiting.length === 0) return undefined;
  const names = waiting.map(({ name }) => name).sort();
  const lists = `unmounted volumes=[${names.join(' ')}], unattached volumes=[], failed to process volumes=[${names.join(' ')}]`;
  return `Unable to attach or mount volumes: ${lists}: ${waiting.map(({ why }) => why).join('; ')}`;
}
