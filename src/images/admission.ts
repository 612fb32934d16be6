/** Adds images to the store: unpacks the layers that are missing, then points the names to the image. */
import { Semaphore } from '../lib/async/semaphore.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { ImageMarks } from './image-marks.ts';
import type { ImageRecord, ImageRecords, ProvenDigest } from './image-records.ts';
import type { ImageRetention } from './image-retention.ts';
import type { ImageSpace } from './image-space.ts';
import type { LayerStore, PackedLayer } from './layers/layer-store.ts';
import type { ParsedConfig } from './manifest.ts';
import type { Puller } from './puller/tasks.ts';
import type { Image } from './types.ts';

export interface AdmissionOptions {
  records: ImageRecords;
  layers: LayerStore;
  keeping: ImageRetention;
  marks: ImageMarks;
  space?: ImageSpace | undefined;
  clock: Clock;
}

export interface NewNames {
  /** The names, each with a tag. */
  references: readonly string[];
  /** The image's registry digest. */
  proven?: ProvenDigest;
}

export interface ImageSource {
  puller: Puller;
  /** Gets a layer by its index, lowest first. */
  openLayer(layer: number, signal: AbortSignal): Promise<PackedLayer>;
  /** Runs when all layers are present, and can still refuse the image. */
  authorize?(): Promise<void>;
}

/** The layers of one image that are downloaded and unpacked at once. Each image has its own, so none waits for another. */
const layersAtOnce = 4;

export class Admission {
  readonly #options: AdmissionOptions;

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  imageOf({ id, config, diffIds }: ImageRecord): Image {
    const { records, layers } = this.#options;
    const distinct = distinctLayers(diffIds);
    return {
      id,
      config,
      references: records.referencesOf(id),
      digests: records.digestsOf(id),
      sizeBytes: distinct.reduce((sum, diffId) => sum + layers.sizeBytes(diffId), 0),
      layers: distinct.map((diffId) => layers.path(diffId)),
    };
  }

  async admit(
    { id, config, document, diffIds }: ParsedConfig,
    { references, proven }: NewNames,
    signal: AbortSignal,
    { puller, openLayer, authorize }: ImageSource,
  ): Promise<Image> {
    const { records, layers, keeping, marks, space, clock } = this.#options;
    const unpin = layers.pin(diffIds);
    const release = keeping.claim(id);
    try {
      // The first layer that fails stops the others, and its error is reported.
      const giveUp = new AbortController();
      const both = AbortSignal.any([signal, giveUp.signal]);
      const stopOthers = (error: unknown) => giveUp.abort(error);
      const slots = new Semaphore(layersAtOnce);
      const ensure = (diffId: string, at: number) => layers.ensure(diffId, both, { puller, open: (work) => openLayer(at, work) });
      await Promise.all(diffIds.map((diffId, at) => slots.run(both, () => ensure(diffId, at)).catch(stopOthers)));
      both.throwIfAborted();
      // The last layers may have been unpacked since the disk was last measured.
      await space?.check();
      signal.throwIfAborted();
      await authorize?.();
      if (!records.get(id)) await layers.inheritParents(diffIds, puller, signal);

      // Even if no layer was missing: a pull that failed may have unpacked them.
      await layers.flush();
      const record = { id, config, diffIds, layerBytes: diffIds.map((diffId) => layers.sizeBytes(diffId)) };
      await records.add(record, document, references, proven);
      marks.added(id, clock.wallMs());
      return this.imageOf(record);
    } finally {
      unpin();
      release();
    }
  }
}

/**
 * Identical layers share a directory, which overlayfs accepts only once. The highest is kept, since it overrides everything in
 * the lower ones.
 */
function distinctLayers(diffIds: readonly string[]): string[] {
  return diffIds.filter((diffId, at) => diffIds.lastIndexOf(diffId) === at);
}
