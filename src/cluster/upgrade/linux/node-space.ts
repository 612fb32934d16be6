/** Keeps an upgrade from giving this node DiskPressure. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeConfig } from '../../../config/config.ts';
import { evictionSettings } from '../../../config/eviction-settings.ts';
import { freeSpaceAt } from '../../../host/linux/file-systems/free-space.ts';
import { missingText, pressureBytes, sharesSpace } from '../../../machinery/nodes/upgrade-space.ts';
import type { SpaceSignal } from '../../../machinery/settings/eviction.ts';

/** Why the node cannot store that many bytes of a binary at `path`. Undefined if it can. */
export type SpaceProblem = (path: string, bytes: number) => string | undefined;

export function spaceProblemOf({ dataDir, agent }: Pick<NodeConfig, 'dataDir' | 'agent'>, measure = freeSpaceAt): SpaceProblem {
  const { thresholds } = evictionSettings(agent.eviction);
  const agentDir = join(dataDir, 'agent');

  return (path, bytes) => {
    function missingOn(dir: string, signal: SpaceSignal): number {
      const disk = measure(dir);
      const floor = pressureBytes(disk.capacityBytes, thresholds, signal);
      return floor > 0 && sharesSpace(disk, measure(path)) ? floor + bytes - disk.availableBytes : 0;
    }

    // An external runtime has no such directory, and its images have no threshold.
    const images = join(agentDir, 'images');
    const missing = Math.max(
      missingOn(agentDir, 'nodefs.available'),
      existsSync(images) ? missingOn(images, 'imagefs.available') : 0,
    );
    if (missing <= 0) return undefined;
    return `the binary would cause DiskPressure: free ${missingText(missing)} on the disk of ${dataDir}`;
  };
}
