/** The image store, as the rest of the agent sees it. */

import type { IdMapping } from '../host/linux/file-systems/user-namespaces.ts';
import type { Healthcheck } from '../machinery/pods/image-inspection.ts';
import type { ImageError } from './errors.ts';
import type { PullProgress } from './pull-progress.ts';

/** The relevant run settings of the OCI image config. */
export interface ImageConfig {
  entrypoint: string[];
  cmd: string[];
  env: string[];
  workingDir: string;
  user: string;
  stopSignal: string;
  /** The paths of its `VOLUME`s. Unset means unknown, not none. */
  volumes?: string[];
  /** Its `HEALTHCHECK`; the test is empty without one. Unset: unknown. */
  healthcheck?: Healthcheck;
  /** The TCP ports of its `EXPOSE`. Unset: none, or unknown. */
  ports?: number[];
}

export interface Image {
  /** sha256:… of the config, which is the image id. */
  id: string;
  /** The image's normalized names, for example docker.io/library/nginx:1.25. */
  references: string[];
  /** repository@sha256:… if it was pulled from a registry. */
  digests: string[];
  sizeBytes: number;
  config: ImageConfig;
  /** Directories of the unpacked layers, lowest first. */
  layers: string[];
}

/** An image, with its sources if the pull used more than the registry. */
export interface PulledImage extends Image {
  origin?: {
    /** The nodes that sent parts of it. */
    nodes: readonly string[];
    /** The rest came from the registry. */
    fromRegistry?: boolean;
    /** Why the registry could not resolve the name, with each endpoint that failed. */
    away?: string;
    /** With `away`: it was imported on a node, so no registry knows a newer one. */
    isImported?: true;
  };
}

export interface PullOptions {
  /** repository@sha256:… that the pod requires. While the registry is unavailable, no other image will do. It moves no tag. */
  pointsTo?: string;
  /** If a stored image could stand in, the registry counts as unavailable unless it resolves the tag within this time. */
  registryTimeoutMs?: number;
}

export interface PullCredentials {
  username: string;
  password: string;
  /** The uid of the Secret that holds them. */
  secret?: string;
  /** They stand for this namespace, into which the image was imported. */
  namespace?: string;
}

/** Credentials to try, in order, by the registry's host[:port]; docker.io for Docker Hub. */
export type Keyring = ReadonlyMap<string, readonly PullCredentials[]>;

/** Mirrors to try before each registry, in order: http(s)://host[:port][/prefix]. Keys are host[:port], or `*` for all others. */
export type RegistryMirrors = Readonly<Record<string, readonly string[]>>;

export interface RegistrySettings {
  /** host[:port] of registries that use plain HTTP. */
  insecureRegistries: readonly string[];
  registryMirrors?: RegistryMirrors;
  /** The path of a registries.yaml, which need not exist. Not its content: it has passwords, and every user can read the agent's options. */
  registriesFile?: string;
}

/** A user of images, mounted or not: a pod. */
export interface ImageUser {
  /** The name in messages: `pod default/web`. */
  name: string;
  /** The ids of its containers. */
  containers: readonly string[];
  /** References and ids of its images, in any form. */
  images: readonly string[];
}

/** The facts that decide whether an image is kept. */
export interface ImageUse extends Omit<Image, 'config' | 'layers'> {
  /** The image's present users: pods, containers, `a pull`. */
  usedBy: string[];
  /** One of its names or its id is pinned. */
  pinned: boolean;
  /** No pull is known to have brought it, so this may be its only copy. */
  isImported?: boolean;
  /** When a container last used it (wall time); 0: unknown. */
  usedAtMs: number;
  /** When it was added (wall time); 0: unknown. */
  addedAtMs: number;
}

export interface ImageRemoval {
  /** Names that were removed. */
  untagged: string[];
  deleted: string[];
  /** The unpacked size of the layers that were removed. */
  freedBytes: number;
}

export interface ImageExport {
  sizeBytes: number;
  /** An OCI archive. Fails with ImageError 'ImageExport' when a layer does not match its digest. */
  content: AsyncIterable<Buffer>;
}

export interface RootOptions {
  /** The root is read-only and has no writable layer. */
  readOnly?: boolean;
  /** Maps the owners of files to this user namespace. */
  mapping?: IdMapping;
}

export interface MovableRoots {
  /** By container ID. */
  readonly records: ReadonlyMap<string, { imageId: string }>;
  /** All container IDs, also those whose record a power failure has lost. */
  list(): Promise<string[]>;
  /** Unmounts a root, and gives its files and its image to another ID, whose own root is removed. False if there is none. */
  move(from: string, to: string): Promise<boolean>;
}

export interface ImageStore {
  list(): Promise<Image[]>;
  /** Finds an image by a reference in any form that users write (nginx, nginx:1.25, registry/x@sha256:…) or by id. */
  find(reference: string): Promise<Image | undefined>;
  /**
   * Pulls from other nodes and over HTTPS, or HTTP for insecure registries. Concurrent pulls of a reference share the work.
   * ImageError 'ImagePull' | 'ImageSpace' | 'InvalidImageName'.
   */
  pull(reference: string, credentials: Keyring | undefined, signal: AbortSignal, options?: PullOptions): Promise<PulledImage>;
  /** The digest to which the tag points now, as `repository@sha256:…`. ImageError 'ImagePull' | 'InvalidImageName'. */
  tagDigest(reference: string, credentials: Keyring | undefined, signal: AbortSignal): Promise<string>;
  /**
   * Whether these credentials may use the local image without contacting its registry: it was imported, pulled anonymously, or
   * pulled with the same credentials.
   */
  isOpenTo(image: Image, reference: string, credentials: Keyring | undefined): boolean;
  /** How far a current pull is; undefined when there is none, or nothing is known. */
  progress(reference: string): PullProgress | undefined;
  /**
   * Imports an OCI or Docker archive, a tar that may be compressed. Returns its images. `name` replaces their names: a repository, or one
   * with a tag. ImageError 'ImageImport' | 'InvalidImageName'.
   */
  importArchive(file: string, signal: AbortSignal, name?: string): Promise<Image[]>;
  /**
   * Passes the image to `take` as an OCI archive with the same id and the same (uncompressed) layers, and keeps it until that is done.
   * ImageError 'ImageNotFound' | 'ImageExport'.
   */
  exportArchive(reference: string, signal: AbortSignal, take: (archive: ImageExport) => Promise<void>): Promise<void>;
  /**
   * Removes a name and, with the last name (or by id), the image and the layers that no other image needs. A missing image is not an error.
   * An image in use is never removed: ImageError 'ImageInUse'; a pinned one only with `force`: 'ImagePinned'.
   */
  remove(reference: string, options?: { force?: boolean }): Promise<ImageRemoval>;
  /** Removes images that are neither used nor pinned: those without a tag, with `all` also tagged ones. */
  prune(options: { all: boolean }): Promise<ImageRemoval>;
  /** Removes the layers of failed pulls and imports, and returns the freed bytes. Missing if the runtime does that itself. */
  removeLeftovers?(): Promise<number>;
  /** A pinned name or id keeps its image from being collected, pruned or removed. ImageError 'ImageNotFound'. Idempotent. */
  setPinned(reference: string, pinned: boolean): Promise<void>;
  /** All images with their usage. */
  uses(): ImageUse[];
  /** What all layers take of the disk. Missing if the runtime stores them. */
  totalBytes?(): number;
  /** Saves the last-used times, which a crash would otherwise lose. */
  saveUses(): Promise<void>;
  /** The error for a missing image, with a suggestion if there is a similar name. */
  missing(reference: string): ImageError;
  /** Sets the function that returns additional image users. It is called before every removal. */
  setUsers(users: () => readonly ImageUser[]): void;
  /**
   * Mounts a container's root (overlay of the layers and a new writable layer) and returns the mount point. Its image is kept while it
   * exists. Idempotent for each container id. Undefined: the container's runtime mounts it itself, later.
   */
  mountRoot(containerId: string, image: Image, options?: RootOptions): Promise<string | undefined>;
  /** The mount point from `mountRoot`; undefined when there is none, also after a reboot. */
  mountedRoot(containerId: string): Promise<string | undefined>;
  /** The directory of the container's writable layer. Pure. */
  writableLayer(containerId: string): string;
  /** The directory for the image's `VOLUME`s, which is removed with the root. Missing if the runtime creates them. */
  volumesDir?(containerId: string): string;
  /** Passes a root from one container to the next. Missing if the runtime keeps the roots. */
  readonly roots?: MovableRoots;
  /** Unmounts the root and removes the writable layer. Idempotent. */
  removeRoot(containerId: string): Promise<void>;
  /** Calls `removeRoot` for every id with this prefix. */
  removeRootsOf(prefix: string): Promise<void>;
}
