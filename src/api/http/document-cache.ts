/** A cache of large, expensive encoded documents, keyed by content hash. */
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';

/** OpenAPI v3 for all built-in kinds takes half of this. */
const bytesMax = 8 * 1024 * 1024;

export class DocumentCache {
  /** Least recently used first. */
  readonly #documents = new Map<string, Buffer>();
  #bytes = 0;

  /** Calls `make` on a cache miss. */
  get(hash: string, make: () => Buffer): Buffer {
    const document = this.#documents.get(hash) ?? make();
    this.#keep(hash, document);
    return document;
  }

  #keep(hash: string, document: Buffer): void {
    this.#drop(hash);
    this.#documents.set(hash, document);
    this.#bytes += document.length;
    for (const oldest of this.#documents.keys()) {
      if (this.#bytes <= bytesMax) return;
      this.#drop(oldest);
    }
  }

  #drop(hash: string): void {
    this.#bytes -= this.#documents.get(hash)?.length ?? 0;
    this.#documents.delete(hash);
  }
}

/**
 * The latest version of a few documents of any size, compressed with gzip. OpenAPI v2 grows with every CRD, to tens of megabytes and seconds
 * of CPU time.
 */
export class LatestDocuments {
  readonly #documents = new Map<string, { hash: string; gzipped: Promise<Buffer> }>();

  /** Concurrent requests share one call of `make`. A failure is not cached. */
  get(name: string, hash: string, make: () => AsyncIterable<Buffer>): Promise<Buffer> {
    const known = this.#documents.get(name);
    if (known?.hash === hash) return known.gzipped;
    const gzipped = pipeline(make(), createGzip({ level: 1 }), buffer);
    this.#documents.set(name, { hash, gzipped });
    gzipped.catch(() => this.#documents.get(name)?.gzipped === gzipped && this.#documents.delete(name));
    return gzipped;
  }
}
