/** Sends the blobs that a namespace lacks, in compressed chunks. */
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { type BlobDescriptor, chunkBytesMax, importPaths, type MissingBlob } from '../../machinery/pods/imported-images.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { type ImagesTarget, requestImages } from './images-api.ts';

export interface LocalBlob extends BlobDescriptor {
  isLayer: boolean;
  content(): AsyncIterable<Buffer> | Iterable<Buffer>;
}

export interface UploadObserver {
  progress(line: string): void;
  onSent(bytes: number): void;
}

/** The least time between two lines about one layer. */
const progressMs = 2_000;

export async function uploadBlobs(target: ImagesTarget, blobs: readonly LocalBlob[], observer: UploadObserver): Promise<void> {
  const announced = blobs.map(({ digest, sizeBytes }) => ({ digest, sizeBytes }));
  const missing = await requestImages<MissingBlob[]>(target, importPaths.begin, {}, { blobs: announced });

  for (const blob of blobs) {
    const { digest, sizeBytes, isLayer } = blob;
    const report = (text: string) => isLayer && observer.progress(`layer ${digest.slice('sha256:'.length, 19)}: ${text}`);
    let offset = missing.find((one) => one.digest === digest)?.offsetBytes;
    if (offset === undefined) {
      report('already in the cluster');
      continue;
    }

    let reportedMs = performance.now();
    for await (const chunk of chunksOf(blob, offset)) {
      const packed = await promisify(gzip)(chunk, { level: 3, chunkSize: 256 * 1024 });
      await requestImages(target, importPaths.chunk, { digest, offset: String(offset) }, packed);
      observer.onSent(packed.length);
      offset += chunk.length;

      if (performance.now() - reportedMs < progressMs) continue;
      report(`${readableBytes(offset)} of ${readableBytes(sizeBytes)}`);
      reportedMs = performance.now();
    }
    report(`sent (${readableBytes(sizeBytes)})`);
  }
}

/** The last chunk may be empty: it still makes the nodes verify the blob. */
async function* chunksOf(blob: LocalBlob, offsetBytes: number): AsyncGenerator<Buffer> {
  let skipBytes = offsetBytes;
  let pending = Buffer.alloc(0);
  for await (const part of blob.content()) {
    pending = Buffer.concat([pending, part.subarray(skipBytes)]);
    skipBytes = Math.max(0, skipBytes - part.length);
    for (; pending.length > chunkBytesMax; pending = pending.subarray(chunkBytesMax)) yield pending.subarray(0, chunkBytesMax);
  }
  yield pending;
}
