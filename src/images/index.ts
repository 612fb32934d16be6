/** All that other modules may import of images. Its package.json lets bundles leave out the files that they do not use. */

// The built-in store, and the parts that src/agent/parts.ts lists.

export { type ReadStandIn, standInReader } from './cluster-queries.ts';
export type { ImageCollector } from './image-collector.ts';
export { type ImageSpace, imagesAreApart } from './image-space.ts';
export { imageCollectorPart, imageSharingPart, type NodeImages, openImages, type SharedImages } from './parts.ts';
export { StandbySpace } from './standby-space.ts';

// Images, their names and errors.

export { ImageError, isImageError } from './errors.ts';
export { missingImages, whyNeverStarts } from './missing-images.ts';
export { formatReference, imageIdOf, parseReference, type Reference, repositoryName } from './reference.ts';
export { registryOf } from './registry/registries.ts';
export type {
  Image,
  ImageConfig,
  ImageRemoval,
  ImageStore,
  ImageUse,
  ImageUser,
  Keyring,
  PullCredentials,
  PulledImage,
  RegistryMirrors,
  RegistrySettings,
} from './types.ts';

// For the daemon, which relays shared images between nodes.

export { type ImagePeers, type ImageQuery, imagesService, peersQuery, type Requester } from './sharing/messages.ts';

// For the store of a CRI runtime, which follows the same rules.

export type { DiskUsage, GarbagePolicy } from './garbage.ts';
export { diskUsage } from './image-collector.ts';
export { holdersOf, ImageMarks } from './image-marks.ts';
export { configFormat, type ImageRecord, recordFormat } from './image-records.ts';
export { ImageRetention, type KeptRecords } from './image-retention.ts';
export { runConfigOf } from './manifest.ts';
export { RegistriesFile, unmirroredHosts } from './registry/registries-file.ts';

// Images that were imported through the API, and the archives from which the CLI reads them.

export { type ArchivedImage, readArchive } from './archive.ts';
export { compressionOf, signatureBytes } from './compression.ts';
export { BlobStore } from './imported/blob-store.ts';
export { LoopbackRegistry } from './imported/loopback-registry.ts';
export { clusterName, removePruned } from './imported/pruned-images.ts';
export { wrongPlatform } from './manifest.ts';
export { platformOf, platformsFor } from './platform.ts';

// For HTTP probes, which read responses with it.

export { ByteSource } from './byte-source.ts';

// For the trial pod of an upgrade.

export { layoutArchive } from './layout-archive.ts';
export { programArchive } from './program-archive.ts';
export { pullProgressText } from './pull-progress.ts';
