/** Sends an image to the node of an unfilled volume. Only blocks that the node lacks are sent, so an upload resumes. */

import { type FileHandle, open } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { encodeExtents } from '../backup/volumes/extent-stream.ts';
import { chunkBytes, type Extent } from '../backup/volumes/extents.ts';
import { isZero } from '../lib/files/file-bytes.ts';
import { systemClock } from '../lib/time/clock.ts';
import type { Api } from '../machinery/commands/api.ts';
import { commandFailed } from '../machinery/commands/errors.ts';
import { untilAccepted } from '../restore-engine/volume/transfer.ts';
import { blockBytes, blockDigest, digestBytes, readBlocks } from '../storage/index.ts';
import type { Progress } from './progress.ts';

export interface Upload {
  image: string;
  node: string;
  volume: string;
  progress: Progress;
}

export async function uploadImage(api: Pick<Api, 'stream'>, { image, node, volume, progress }: Upload): Promise<void> {
  const path = `/api/v1/nodes/${node}/proxy/volumes/${volume}`;
  await using file = await open(image);
  const { size } = await file.stat();

  async function digestsOnNode(activity: string): Promise<Buffer> {
    const pieces: Buffer[] = [];
    progress.begin(activity, size);
    for await (const piece of await untilAccepted(systemClock, () => api.stream('GET', `${path}/upload`))) {
      pieces.push(piece);
      progress.add((piece.length / digestBytes) * blockBytes);
    }
    return Buffer.concat(pieces);
  }

  const present = await digestsOnNode(`checking what ${node} has`);
  const digests: Buffer[] = [];
  progress.begin(`sending to ${node}`, size);
  const extents = missingExtents(file, present, (digest) => {
    digests.push(digest);
    progress.add(blockBytes);
  });
  await buffer(await api.stream('POST', `${path}/upload`, Readable.from(encodeExtents(extents, size), { objectMode: false })));

  if (!Buffer.concat(digests).equals(await digestsOnNode('verifying')))
    throw commandFailed(`the checksums of the data on ${node} differ from what was sent: check its disk`);
  await buffer(await api.stream('POST', `${path}/uploaded`));
}

/** `present` is empty for a new file, which reads as zeros. */
async function* missingExtents(file: FileHandle, present: Buffer, onBlock: (digest: Buffer) => void): AsyncGenerator<Extent> {
  let index = 0;
  for await (const block of readBlocks(file, 0, Number.POSITIVE_INFINITY)) {
    const digest = blockDigest(block);
    const isPresent = digest.equals(present.subarray(index * digestBytes, (index + 1) * digestBytes));
    for (let at = 0; !isPresent && at < block.length; at += chunkBytes) {
      const data = block.subarray(at, at + chunkBytes);
      if (present.length > 0 || !isZero(data)) yield { offset: index * blockBytes + at, data };
    }
    onBlock(digest);
    index++;
  }
}
