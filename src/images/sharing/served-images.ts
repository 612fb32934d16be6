/** The part of the node's image store that other nodes may pull. */

import { access } from 'node:fs/promises';
import { succeeds } from '../../lib/async/promises.ts';
import { isImportedName } from '../../machinery/pods/imported-images.ts';
import type { ImageMarks } from '../image-marks.ts';
import type { ImageRecords } from '../image-records.ts';
import { publicLayers } from '../layer-access.ts';
import { rebuildLayer, recipeTarBytes } from '../layers/layer-recipe.ts';
import type { LayerStore } from '../layers/layer-store.ts';
import type { Downloads } from './downloads.ts';
import { accessOf, type DownloadOffer, type HeldImage, layerToken, type Requester } from './messages.ts';

export interface ServedLayer {
  sizeBytes: number;
  /** The rest of the tar. ImageError 'ImageExport' if a file has changed; the requester verifies the digest. */
  content: AsyncIterable<Buffer>;
}

export interface ServedImagesOptions {
  records: Pick<ImageRecords, 'all' | 'resolve' | 'config' | 'documents' | 'digestsOf'>;
  marks: Pick<ImageMarks, 'isOpenTo' | 'marksOf' | 'times'>;
  layers: Pick<LayerStore, 'all' | 'has' | 'recipe' | 'path' | 'pin'>;
  downloads: Downloads;
}

/** The credential marks that may use an image. Undefined for a pulled image without marks, whose access is unknown. */
export function openTo(
  id: string,
  { records, marks }: Pick<ServedImagesOptions, 'records' | 'marks'>,
): readonly string[] | 'imported' | undefined {
  return marks.marksOf(id) ?? (records.digestsOf(id).every(isImportedName) ? 'imported' : undefined);
}

export class ServedImages {
  readonly #options: ServedImagesOptions;

  constructor(options: ServedImagesOptions) {
    this.#options = options;
  }

  /** Undefined if the image is missing or the requester has no access. */
  async image(request: { image: string; proof?: string }, requester: Requester): Promise<HeldImage | undefined> {
    const { records, marks } = this.#options;
    const id = records.resolve(request.image);
    if (id === undefined) return undefined;
    const access = accessOf(openTo(id, this.#options), requester, request);
    const config = access && (await records.config(id));
    if (!config) return undefined;
    const documents = await this.#documents(request.image, id);
    return { access, config: config.toString('base64'), ...(documents && { documents }), addedAtMs: marks.times(id).addedAtMs };
  }

  /** Whether the image is present, regardless of who may use it. */
  has(image: string, requester: Requester): boolean {
    return requester.speaksForCluster && this.#options.records.resolve(image) !== undefined;
  }

  /** A tag can have had several digests that mean this image; the last one is as good as any. */
  async #documents(name: string, id: string): Promise<string[] | undefined> {
    const { records } = this.#options;
    if (name.includes('@')) return records.documents(name);
    const repository = name.slice(0, name.lastIndexOf(':'));
    const digest = records.digestsOf(id).findLast((one) => one.startsWith(`${repository}@`));
    return digest === undefined ? undefined : records.documents(digest);
  }

  /** The diffIDs of the layers that are present, each at the index of its token. */
  async layersOf(tokens: readonly string[], requester: Requester, onlyPublic = false): Promise<(string | undefined)[]> {
    const { layers } = this.#options;
    const served = onlyPublic ? [...publicLayers(this.#options)] : layers.all();
    const byToken = new Map(served.map((diffId) => [layerToken(diffId, requester), diffId]));
    return Promise.all(
      tokens.map(async (token) => {
        const diffId = byToken.get(token);
        // The layer's tar cannot be rebuilt without its recipe.
        return diffId !== undefined && (await succeeds(access(layers.recipe(diffId)))) ? diffId : undefined;
      }),
    );
  }

  /** See Downloads. */
  download(id: string, requester: Requester): DownloadOffer | undefined {
    const { downloads, layers } = this.#options;
    return downloads.offer(id, requester, (diffId) => layers.has(diffId));
  }

  /** The rest of a blob that this node is downloading. Undefined if there is none, or the requester has no access. */
  relay(
    request: { relay: string; token: string; from: number },
    requester: Requester,
    signal: AbortSignal,
  ): AsyncIterable<Buffer> | undefined {
    return this.#options.downloads.find(request.relay, request.token, requester)?.read(request.from, signal);
  }

  /** Keeps the layer until `send` finishes. */
  async lendLayer(diffId: string, from: number, signal: AbortSignal, send: (layer: ServedLayer) => Promise<void>): Promise<void> {
    const { layers } = this.#options;
    const unpin = layers.pin([diffId]);
    try {
      if (!layers.has(diffId)) return;
      const recipe = layers.recipe(diffId);
      const sizeBytes = await recipeTarBytes(recipe, signal);
      await send({ sizeBytes, content: rebuildLayer(recipe, layers.path(diffId), signal, from) });
    } finally {
      unpin();
    }
  }
}
