/** Opens the built-in store, and wires the parts that the agent runs for images. */

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../lib/logging/logger.ts';
import type { Lifetime } from '../lib/process/lifetime.ts';
import { systemRandom } from '../lib/random.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { DiskPolicy } from '../machinery/nodes/disk-shares.ts';
import { type IsImageNamed, imageNodesReader, namedImageReader, tagReader } from './cluster-queries.ts';
import type { DiskUsage, GarbagePolicy } from './garbage.ts';
import { diskUsage, ImageCollector } from './image-collector.ts';
import { ImageSpace, imagesAreApart } from './image-space.ts';
import { createImageStore, type ImageStoreOptions } from './image-store.ts';
import { LoopbackRegistry } from './imported/loopback-registry.ts';
import { ImagePeerClient } from './sharing/image-peer-client.ts';
import { ImageShareServer } from './sharing/image-share-server.ts';
import type { ServedImages } from './sharing/served-images.ts';
import type { ImageStore } from './types.ts';

export interface SharedImages {
  /** Unix socket that the agent serves for other nodes. */
  socket: string;
  /** The daemon's Unix socket for opening streams to other nodes. */
  streamsSocket: string;
  /** Upload rate limit. */
  bytesPerSecond: number;
}

export interface NodeImages {
  images: ImageStore;
  /** The images that other nodes may pull. Unset: images are not shared. */
  servedImages?: ServedImages;
  /** Default: the API is queried. */
  isImageNamed?: IsImageNamed;
  /** Unset: the runtime pulls, whatever the free space. */
  imageSpace?: ImageSpace;
  /** The disk that holds images. Default: that of the built-in store. */
  disk?: () => Promise<DiskUsage>;
}

interface ImagesContext extends Lifetime, NodeImages {
  options: { dataDir: string; apiSocket: string; imageGarbage?: GarbagePolicy; sharedImages?: SharedImages };
  eviction?: DiskPolicy['eviction'];
  standby: { keeps(id: string): boolean };
  statusUpdater: { refresh(): void };
  /** Records an Event on the Node. */
  warn(reason: string, message: string): void;
  clock: Clock;
  logger: Logger;
}

export async function openImages(
  options: ImageStoreOptions & DiskPolicy & { apiSocket: string; sharedImages?: SharedImages },
): Promise<NodeImages> {
  const { dataDir, eviction, imageGarbage, sharedImages, apiSocket, clock, logger } = options;
  await mkdir(join(dataDir, 'images'), { recursive: true, mode: 0o700 });
  const space: ImageSpace = new ImageSpace({
    dir: join(dataDir, 'images'),
    policy: { eviction, imageGarbage, only: imagesAreApart(dataDir) ? 'imagefs' : undefined },
    removeLeftovers: () => images.removeLeftovers(),
    clock,
  });

  const queries = { readTag: tagReader(apiSocket), readImageNodes: imageNodesReader(apiSocket) };
  const peerClient = sharedImages && new ImagePeerClient({ ...sharedImages, ...queries, clock, random: systemRandom, logger });
  const images = await createImageStore({ ...options, loopback: new LoopbackRegistry(apiSocket), peerClient, space });
  return { images, imageSpace: space, ...(sharedImages && { servedImages: images.lent }) };
}

/** Deletes unused images when the disk fills up. */
export function imageCollectorPart(context: ImagesContext): { imageCollector: ImageCollector | undefined } {
  const { options, images, disk, statusUpdater, warn, clock, logger, run } = context;
  if (!options.imageGarbage) return { imageCollector: undefined };

  const imageCollector = new ImageCollector({
    images,
    policy: options.imageGarbage,
    eviction: context.eviction,
    disk: disk ?? (() => diskUsage(join(options.dataDir, 'images'))),
    isNamed: context.isImageNamed ?? namedImageReader(options.apiSocket),
    isStandby: (id) => context.standby.keeps(id),
    warn,
    onRemoved: () => statusUpdater.refresh(),
    clock,
    logger,
  });
  run(imageCollector);
  return { imageCollector };
}

/** Serves this node's images to other nodes. */
export function imageSharingPart({ options, servedImages, clock, logger, onStart, defer }: ImagesContext): void {
  if (!servedImages || !options.sharedImages) return;

  const server = new ImageShareServer({ ...options.sharedImages, images: servedImages, clock, logger });
  onStart(() => server.listen());
  defer(() => server.close());
}
