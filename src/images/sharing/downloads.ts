/**
 * This node's downloads of blobs, which other nodes follow instead of downloading the same at the same time.
 *
 * A node registers its download, and only then queries the others for theirs. So of two nodes at least one learns of the other. It
 * follows a node that uses the registry, or else one of a higher rank. Neither can lead to a cycle.
 */
import { createHash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { open } from 'node:fs/promises';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Descriptor } from '../manifest.ts';
import { type DownloadOffer, layerToken, type Requester } from './messages.ts';

export interface WantedBlob {
  /** A node that has got its manifest from this repository may have the blob too. */
  repository: string;
  blob: Descriptor;
  diffId: string;
}

/** Older ones are found in their images, or else downloaded again. */
const storedMax = 1_024;
const chunkBytes = 256 * 1024;

const sha256 = (...parts: string[]) => createHash('sha256').update(JSON.stringify(parts)).digest('hex');

export class Download {
  /** Names it in queries. Getting its bytes takes the secret. */
  readonly id: string;
  readonly secret: string;
  readonly wanted: WantedBlob;
  readonly file: string;
  /** The ids of the nodes of a higher rank that have requested it. */
  readonly leaders = new Set<string>();
  usesRegistry = false;
  /** Another node may be about to open its file. */
  isOffered = false;
  #fileBytes = 0;
  #hasEnded = false;
  readonly #changes = new EventEmitter().setMaxListeners(0);

  constructor(wanted: WantedBlob, file: string) {
    this.secret = sha256(wanted.repository, wanted.blob.digest, wanted.diffId);
    this.id = sha256(this.secret);
    this.wanted = wanted;
    this.file = file;
  }

  get fileBytes(): number {
    return this.#fileBytes;
  }

  set fileBytes(bytes: number) {
    this.#fileBytes = bytes;
    this.#changes.emit('change');
  }

  /** Its file grows no more. */
  end(): void {
    this.#hasEnded = true;
    this.#changes.emit('change');
  }

  /** The blob from this byte on, as it arrives. Ends early if the download fails; the reader verifies the digest. */
  async *read(from: number, signal: AbortSignal): AsyncGenerator<Buffer> {
    await using handle = await open(this.file);
    for (let at = from; at < this.wanted.blob.sizeBytes;) {
      if (at >= this.#fileBytes) {
        if (this.#hasEnded) return;
        await once(this.#changes, 'change', { signal });
        continue;
      }

      const length = Math.min(chunkBytes, this.#fileBytes - at);
      const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(length), 0, length, at);
      if (bytesRead === 0) return;
      at += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }
}

export class Downloads {
  readonly #current = new Map<string, Download>();
  /** The diffIDs of completed downloads, which may belong to no image yet. */
  readonly #stored = new BoundedMap<string, string>('completed downloads', storedMax);

  add(download: Download): void {
    this.#current.set(download.id, download);
  }

  /** Its file can no longer be read. */
  remove(download: Download): void {
    if (this.#current.get(download.id) === download) this.#current.delete(download.id);
  }

  /** Its layer has been unpacked and verified. */
  noteStored({ id, wanted }: Download): void {
    this.#stored.set(id, wanted.diffId);
  }

  /** Responds to a node that is about to download this blob. Undefined: it cannot get it from here. */
  offer(id: string, { from, to }: Requester, isStored: (diffId: string) => boolean): DownloadOffer | undefined {
    const download = this.#current.get(id);
    if (!download) {
      const diffId = this.#stored.get(id);
      return diffId !== undefined && isStored(diffId) ? { state: 'stored' } : undefined;
    }

    if (!download.usesRegistry && sha256(id, from) > sha256(id, to)) {
      download.leaders.add(from);
      return undefined;
    }
    download.isOffered = true;
    return { state: download.usesRegistry ? 'downloading' : 'waiting' };
  }

  /** Undefined unless the token proves that the requester knows the secret. */
  find(id: string, token: string, requester: Requester): Download | undefined {
    const download = this.#current.get(id);
    return download && layerToken(download.secret, requester) === token ? download : undefined;
  }
}
