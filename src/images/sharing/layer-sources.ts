/**
 * Downloads an image's layers from other nodes, each from the least busy one. If a transfer breaks, the next node resumes it. The
 * content must match the digest in the image's config.
 */

import { createHash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createZstdDecompress } from 'node:zlib';
import { errorMessage } from '../../lib/errors.ts';
import { writeAll } from '../../lib/files/file-bytes.ts';
import { releasedLogFields } from '../../lib/logging/codecs.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { noteDeadChunk } from '../../lib/process/dead-chunks.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { layerLimits } from '../layers/unpack.ts';
import { type ImagePeer, type ImageQuery, type LayerHead, layerToken } from './messages.ts';
import type { StreamResponse } from './peer-streams.ts';

export interface LayerSourcesOptions {
  /** This node's transport identity. */
  own: string;
  request: (node: ImagePeer, request: ImageQuery, signal: AbortSignal) => Promise<StreamResponse<LayerHead>>;
  clock: Clock;
  logger: Logger;
}

export interface Waiting {
  /** How long to wait in a node's upload queue. */
  queueTimeoutMs: number;
  /** No registry can supply the layer. */
  isLastResort?: boolean;
  /** Called with the number of bytes just received from the network. */
  progress: (bytes: number) => void;
}

/** Minimum throughput. A slower node is dropped, and the next one resumes the transfer. */
const usualPace = { bytes: 512 * 1024, ms: 10_000 };
/** The last source of a layer is dropped only when it sends nothing. */
const anyPace = { bytes: 1, ms: 60_000 };
const chunkBytes = 256 * 1024;

class PartialLayer {
  readonly from: ImagePeer[] = [];
  bytes = 0;
  readonly #file: FileHandle;
  readonly #hash = createHash('sha256');
  #written: Promise<void> = Promise.resolve();

  constructor(file: FileHandle) {
    this.#file = file;
  }

  add(bytes: Buffer): Promise<void> {
    this.#hash.update(bytes);
    this.#written = writeAll(this.#file, bytes, this.bytes);
    noteDeadChunk(bytes);
    this.bytes += bytes.length;
    return this.#written;
  }

  /** Rejects if the disk write failed. */
  written(): Promise<void> {
    return this.#written;
  }

  digest(): string {
    return `sha256:${this.#hash.digest('hex')}`;
  }
}

export class LayerSources {
  readonly #options: LayerSourcesOptions;
  readonly #holders = new Map<string, ImagePeer[]>();
  /** Uploads in progress by node id: those it reported, plus those started from here since. */
  readonly #busy = new Map<string, number>();
  /** Ids of nodes that sent corrupt content. */
  readonly #wrong = new Set<string>();

  constructor(options: LayerSourcesOptions) {
    this.#options = options;
  }

  add(node: ImagePeer, diffIds: readonly (string | undefined)[], busy: number): void {
    if (!this.#busy.has(node.id)) this.#busy.set(node.id, busy);
    for (const diffId of diffIds) {
      if (diffId !== undefined) this.#holders.set(diffId, [...(this.#holders.get(diffId) ?? []), node]);
    }
  }

  /** Writes the layer's tar to a new file. Returns its size and senders; undefined if no node can supply it. */
  async download(
    diffId: string,
    file: string,
    waiting: Waiting,
    signal: AbortSignal,
  ): Promise<{ sizeBytes: number; nodes: string[] } | undefined> {
    const tried = new Set<string>();
    await using handle = await open(file, 'w', 0o600);
    let part = new PartialLayer(handle);
    let isResumed = true;
    const beginAnew = async () => {
      part = new PartialLayer(handle);
      await handle.truncate(0);
    };
    for (let node = this.#next(diffId, tried); node; node = this.#next(diffId, tried)) {
      tried.add(node.id);
      if (!isResumed) await beginAnew();
      const slowest = waiting.isLastResort && !this.#next(diffId, tried) ? anyPace : usualPace;
      if (!(await this.#receive(node, diffId, part, { ...waiting, slowest }, signal))) continue;
      const nodes = part.from.map(({ nodeName }) => nodeName);
      if (part.digest() === diffId) return { sizeBytes: part.bytes, nodes };
      this.#options.logger.warn(
        releasedLogFields({ layer: diffId, nodes }),
        'discarded a layer from other nodes: digest mismatch',
      );
      if (part.from.length === 1) this.#wrong.add(node.id);
      else {
        // The corrupt part is unknown, so each node must now send the whole layer.
        isResumed = false;
        tried.clear();
      }
      await beginAnew();
    }
    return undefined;
  }

  #next(diffId: string, tried: ReadonlySet<string>): ImagePeer | undefined {
    const left = (this.#holders.get(diffId) ?? []).filter(({ id }) => !tried.has(id) && !this.#wrong.has(id));
    const busy = ({ id }: ImagePeer) => this.#busy.get(id) ?? 0;
    return left.toSorted((a, b) => busy(a) - busy(b))[0];
  }

  /** Appends what the node sends. True if the layer is complete. */
  async #receive(
    node: ImagePeer,
    diffId: string,
    part: PartialLayer,
    { queueTimeoutMs, progress, slowest }: Waiting & { slowest: typeof usualPace },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { own, request, clock, logger } = this.#options;
    const { id, nodeName } = node;
    this.#busy.set(id, (this.#busy.get(id) ?? 0) + 1);
    const stalled = new AbortController();
    const giveUpAfter = (ms: number) =>
      clock.setTimer(ms, () => stalled.abort(new Error(`transfer stalled: too little data within ${ms} ms`)));
    let timer = giveUpAfter(queueTimeoutMs);
    const both = AbortSignal.any([signal, stalled.signal]);
    try {
      const { head, rest } = await request(node, { layer: layerToken(diffId, { from: own, to: id }), from: part.bytes }, both);
      const sizeBytes = head?.sizeBytes ?? Number.NaN;
      if (!(sizeBytes >= part.bytes && sizeBytes <= 2 * layerLimits.bytesMax)) return false;
      // The first bytes show that the wait in the queue is over.
      let recent = slowest.bytes;
      async function* packed() {
        for (let bytes = await rest.some(chunkBytes); bytes; bytes = await rest.some(chunkBytes)) {
          recent += bytes.length;
          if (recent >= slowest.bytes) {
            timer.cancel();
            timer = giveUpAfter(slowest.ms);
            recent = 0;
          }
          progress(bytes.length);
          yield bytes;
        }
      }
      part.from.push(node);
      const sink = new Writable({
        write: (bytes: Buffer, _encoding, done) => {
          if (part.bytes + bytes.length > sizeBytes) return done(new Error('the layer exceeds its declared size'));
          part.add(bytes).then(() => done(), done);
        },
      });
      await pipeline(packed, createZstdDecompress({ chunkSize: chunkBytes }), sink, { signal: both });
      return part.bytes === sizeBytes;
    } catch (error) {
      signal.throwIfAborted();
      await part.written();
      logger.info(
        releasedLogFields({ layer: diffId, node: nodeName, error: errorMessage(error) }),
        'layer transfer from another node failed',
      );
      return false;
    } finally {
      timer.cancel();
      stalled.abort(new Error('the layer transfer has ended'));
      this.#busy.set(id, (this.#busy.get(id) ?? 1) - 1);
    }
  }
}
