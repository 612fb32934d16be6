/** Adds images to the store: unpacks the layers that are missing, then points the names to the image. */
import type { Clock } from '../lib/time/clock.ts';
import type { ImageMarks } from './image-marks.ts';
import type { ImageRecord, ImageRecords, ProvenDigest } from './image-records.ts';
import type { ImageRetention } from './image-retention.ts';
import type { ImageSpace } from './image-space.ts';
import type { LayerStore, PackedLayer } from './layers/layer-store.ts';
import type { ParsedConfig } from './manifest.ts';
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

  /** `fetch` gets a layer by index, lowest first. `authorize` runs when all layers are present, and can still refuse the image. */
  async admit(
    { id, config, document, diffIds }: ParsedConfig,
    { references, proven }: NewNames,
    signal: AbortSignal,
    fetch: (layer: number, signal: AbortSignal) => Promise<PackedLayer>,
    authorize?: () => Promise<void>,
  ): Promise<Image> {
    const { records, layers, keeping, marks, space, clock } = this.#options;
    const unpin = layers.pin(diffIds);
    const release = keeping.claim(id);
    try {
      // The first layer that fails stops the others, and its error is reported.
      const giveUp = new AbortController();
      const both = AbortSignal.any([signal, giveUp.signal]);
      const stopOthers = (error: unknown) => giveUp.abort(error);
      await Promise.all(diffIds.map((diffId, at) => layers.ensure(diffId, both, (work) => fetch(at, work)).catch(stopOthers)));
      both.throwIfAborted();
      // The last layers may have been unpacked since the disk was last measured.
      await space?.check();
      signal.throwIfAborted();
      await authorize?.();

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
export function distinctLayers(diffIds: readonly string[]): string[] {
  return diffIds.filter((diffId, at) => diffIds.lastIndexOf(diffId) === at);
}
