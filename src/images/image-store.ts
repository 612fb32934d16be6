/**
 * The node's image store, below `<dataDir>/images`: pulls or imports images, unpacks each layer once, and mounts container roots.
 * Composed of pulls, archive (import), admission, layer-store, image-records (database) and container-roots (mounts).
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Executor } from '../host/executor.ts';
import { Semaphore } from '../lib/async/semaphore.ts';
import { ignoring } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Clock } from '../lib/time/clock.ts';
import { isImportedName } from '../machinery/pods/imported-images.ts';
import { Admission } from './admission.ts';
import { plainArchive, readArchive } from './archive.ts';
import { ContainerRoots } from './container-roots.ts';
import { ImageError, isImageError } from './errors.ts';
import { exportImage } from './image-export.ts';
import { ImageMarks } from './image-marks.ts';
import { ImageRecords } from './image-records.ts';
import { ImageRetention } from './image-retention.ts';
import type { ImageSpace } from './image-space.ts';
import type { LoopbackRegistry } from './imported/loopback-registry.ts';
import { LayerStore, type PackedLayer } from './layers/layer-store.ts';
import { resolveName } from './names.ts';
import type { PullProgress } from './pull-progress.ts';
import { pullerProcesses } from './puller/puller-processes.ts';
import type { Puller } from './puller/tasks.ts';
import { Pulls } from './pulls.ts';
import { imageIdOf } from './reference.ts';
import { Downloads } from './sharing/downloads.ts';
import type { ImagePeerClient } from './sharing/image-peer-client.ts';
import { ServedImages } from './sharing/served-images.ts';
import type {
  Image,
  ImageExport,
  ImageRemoval,
  ImageStore,
  ImageUse,
  ImageUser,
  Keyring,
  PullOptions,
  RegistrySettings,
  RootOptions,
} from './types.ts';

export interface ImageStoreOptions extends RegistrySettings {
  dataDir: string;
  executor: Executor;
  /** Other nodes to pull from, if any. */
  peerClient?: ImagePeerClient;
  /** The source of images that were imported through the API. */
  loopback?: LoopbackRegistry;
  /** Unset: pulls may fill the disk. */
  space?: ImageSpace;
  /** Gives a pull or an import its puller. Default: one of the puller processes. */
  newPuller?: () => Puller;
  logger: Logger;
  clock: Clock;
}

/** Concurrent exports. Further ones wait. */
const exportsAtOnce = 2;

/** The built-in store, which mounts container roots. */
export interface OwnImageStore extends ImageStore {
  /** The images that other nodes may pull. */
  readonly lent: ServedImages;
  mountRoot(containerId: string, image: Image, options?: RootOptions): Promise<string>;
  removeLeftovers(): Promise<number>;
}

/** Opens the store and removes layers that no image needs. */
export async function createImageStore(options: ImageStoreOptions): Promise<OwnImageStore> {
  const store = new Store(options);
  await store.open();
  return store;
}

class Store implements OwnImageStore {
  readonly #options: ImageStoreOptions;
  readonly #dir: string;
  readonly #layers: LayerStore;
  readonly #records: ImageRecords;
  readonly roots: ContainerRoots;
  readonly #admission: Admission;
  readonly #pulls: Pulls;
  readonly #newPuller: () => Puller;
  readonly lent: ServedImages;
  readonly #exports = new Semaphore(exportsAtOnce);
  readonly #marks: ImageMarks;
  readonly #keeping: ImageRetention;

  constructor(options: ImageStoreOptions) {
    this.#options = options;
    this.#dir = join(options.dataDir, 'images');
    this.#layers = new LayerStore({ dir: this.#dir, executor: options.executor });
    this.#records = new ImageRecords(this.#dir, options.logger);
    this.roots = new ContainerRoots(this.#dir, options.executor);
    this.#marks = new ImageMarks(this.#dir, options.logger);
    const stores = { records: this.#records, layers: this.#layers, marks: this.#marks };
    this.#keeping = new ImageRetention({ ...stores, roots: this.roots, clock: options.clock });
    this.#newPuller = options.newPuller ?? pullerProcesses(options.logger);
    const parts = { ...stores, keeping: this.#keeping, downloads: new Downloads() };
    this.#admission = new Admission({ ...parts, space: options.space, clock: options.clock });
    this.#pulls = new Pulls({ ...options, ...parts, admission: this.#admission, newPuller: this.#newPuller });
    this.lent = new ServedImages(parts);
  }

  async open(): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const { areNamesLost } = await this.#records.open();
    await this.roots.open();
    const known = new Map<string, number>();
    for (const { diffIds } of this.roots.records.values()) for (const diffId of diffIds) known.set(diffId, 0);
    for (const { diffIds, layerBytes } of this.#records.all()) {
      for (const [at, diffId] of diffIds.entries()) known.set(diffId, layerBytes[at] ?? 0);
    }
    await this.#layers.open(known);
    for (const record of this.#records.all()) {
      if (record.diffIds.every((diffId) => this.#layers.has(diffId))) continue;
      this.#options.logger.warn({ image: record.id }, 'dropped an image with missing layers');
      await this.#records.remove(record.id);
    }

    const ids = new Set(this.#records.all().map(({ id }) => id));
    const pulled = [...ids].filter((id) => !this.#records.digestsOf(id).every(isImportedName));
    await this.#marks.open(ids, pulled);
    if (!areNamesLost) return;

    // A pin by name no longer protects its image, which may be the only copy.
    this.#marks.pinAll(ids);
    await this.#marks.save().catch(ignoring('ENOSPC'));
  }

  async list(): Promise<Image[]> {
    return this.#records.all().map((record) => this.#admission.imageOf(record));
  }

  async find(reference: string): Promise<Image | undefined> {
    const { record } = resolveName(this.#records, reference);
    return record && this.#admission.imageOf(record);
  }

  pull(reference: string, credentials: Keyring = new Map(), signal: AbortSignal, options: PullOptions = {}) {
    return this.#pulls.pull(reference, credentials, signal, options);
  }

  tagDigest(reference: string, credentials: Keyring = new Map(), signal: AbortSignal): Promise<string> {
    return this.#pulls.tagDigest(reference, credentials, signal);
  }

  isOpenTo(image: Image, reference: string, credentials: Keyring = new Map()): boolean {
    return this.#pulls.isOpenTo(image, reference, credentials);
  }

  progress(reference: string): PullProgress | undefined {
    return this.#pulls.progress(reference);
  }

  async importArchive(file: string, signal: AbortSignal, name?: string): Promise<Image[]> {
    const temporary = this.#layers.temporaryPath();
    try {
      const plain = await plainArchive(file, temporary, this.#options.executor, signal);
      const puller = this.#newPuller();
      const images: Image[] = [];
      for (const { layers, references, ...config } of await readArchive(plain, name)) {
        const openLayer = async (at: number): Promise<PackedLayer> => ({ file: plain, ...layers[at]! });
        images.push(await this.#admission.admit(config, { references }, signal, { puller, openLayer }));
        await this.#marks.importedByRoot(config.id);
      }
      return images;
    } catch (error) {
      if (!isImageError(error, 'ImagePull')) throw error;
      throw new ImageError('ImageImport', error.message, error.fields, error);
    } finally {
      await rm(temporary, { force: true });
    }
  }

  async exportArchive(reference: string, signal: AbortSignal, take: (archive: ImageExport) => Promise<void>): Promise<void> {
    await this.#exports.run(signal, async () => {
      const { name, record } = resolveName(this.#records, reference);
      if (!record) throw this.#keeping.notFound(reference);
      const { id, diffIds } = record;
      const release = this.#keeping.claim(id);
      try {
        const names = imageIdOf(reference) === undefined ? [name] : this.#records.referencesOf(id);
        const layer = (diffId: string) => ({ recipe: this.#layers.recipe(diffId), dir: this.#layers.path(diffId) });
        const [digestName] = this.#records.digestsOf(id);
        const documents = digestName === undefined ? undefined : await this.#records.documents(digestName);
        await take(await exportImage({ id, names, config: await this.#records.config(id), documents, diffIds, layer }, signal));
      } finally {
        release();
      }
    });
  }

  remove(reference: string, { force = false } = {}): Promise<ImageRemoval> {
    return this.#keeping.remove(reference, force);
  }

  prune({ all }: { all: boolean }): Promise<ImageRemoval> {
    return this.#keeping.prune(all);
  }

  async removeLeftovers(): Promise<number> {
    await this.#layers.abandonedEnded();
    return this.#keeping.removeLeftovers();
  }

  setPinned(reference: string, pinned: boolean): Promise<void> {
    return this.#keeping.setPinned(reference, pinned);
  }

  uses(): ImageUse[] {
    return this.#keeping.uses();
  }

  totalBytes(): number {
    return this.#layers.all().reduce((sum, diffId) => sum + this.#layers.sizeBytes(diffId), 0);
  }

  missing(reference: string): ImageError {
    return this.#keeping.notFound(reference);
  }

  saveUses(): Promise<void> {
    return this.#marks.save();
  }

  setUsers(users: () => readonly ImageUser[]): void {
    this.#keeping.setUsers(users);
  }

  volumesDir(containerId: string): string {
    return this.roots.volumesDir(containerId);
  }

  writableLayer(containerId: string): string {
    return this.roots.writableLayer(containerId);
  }

  async mountRoot(containerId: string, image: Image, options: RootOptions = {}): Promise<string> {
    const record = this.#records.get(image.id);
    if (!record) throw new ImageError('ImageNotFound', `image ${image.id} not found on this node`, { image: image.id });
    const { id, diffIds } = record;
    const release = this.#keeping.claim(id);
    const layers = this.#layers.mountedPaths(diffIds);
    const unpin = this.#layers.pin(diffIds);
    try {
      return await this.roots.mount(containerId, { imageId: id, diffIds }, layers, options);
    } finally {
      unpin();
      release();
    }
  }

  mountedRoot(containerId: string): Promise<string | undefined> {
    return this.roots.mounted(containerId);
  }

  async removeRootsOf(prefix: string): Promise<void> {
    for (const id of [...this.roots.records.keys()]) if (id.startsWith(prefix)) await this.roots.remove(id);
  }

  async removeRoot(containerId: string): Promise<void> {
    await this.roots.remove(containerId);
  }
}
