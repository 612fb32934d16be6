/** Composes the fetching of images for pods that may move to this node. */
import { join } from 'node:path';
import { diskUsage, type ImageCollector, StandbySpace } from '../../images/index.ts';
import { StandbyImages } from '../standby/standby-images.ts';
import type { NodeContext } from './node.ts';

export interface StandbyParts {
  standby: StandbyImages;
}

export function standbyPart(context: NodeContext & { later: { imageCollector: ImageCollector | undefined } }): StandbyParts {
  const { options, eviction, images, statusUpdater, later, clock, logger, run } = context;
  const space = new StandbySpace({
    disk: context.disk ?? (() => diskUsage(join(options.dataDir, 'images'))),
    policy: { eviction, imageGarbage: options.imageGarbage },
    makeRoom: async (bytes) => later.imageCollector?.makeRoom(bytes),
  });

  const standby = new StandbyImages({ images, space, onFetched: () => statusUpdater.refresh(), clock, logger });
  run(standby);
  return { standby };
}
