/** Reads imported images from this node's agent. */

import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import type { ImageTask, ImportedImage } from '../../../backup/image-archive.ts';
import { saveImages } from '../../../backup/points/image-backups.ts';
import { StagedUpload } from '../../../backup/staged-upload.ts';
import { openRepository } from '../../../backup/targets/index.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { systemClock } from '../../../lib/time/clock.ts';
import { type DiskPolicy, shareDisk } from '../../../machinery/nodes/disk-shares.ts';
import { agentBlobsPath, isBlobId, isImportedName } from '../../../machinery/pods/imported-images.ts';

async function request(socketPath: string, path: string, signal?: AbortSignal): Promise<IncomingMessage> {
  const [response] = (await once(get({ socketPath, path, signal }), 'response')) as [IncomingMessage];
  if (response.statusCode === 200) return response;

  const { message } = (await json(response)) as { message: string };
  throw new NodeError('BackupFailed', message);
}

/** An image from a registry has a digest, and can be pulled again. Each blob of a namespace's images is backed up like an image. */
export async function importedImages(agentSocket: string, signal: AbortSignal): Promise<ImportedImage[]> {
  const all = (await json(await request(agentSocket, '/images', signal))) as (ImportedImage & { digests: string[] })[];
  const blobs = (await json(await request(agentSocket, agentBlobsPath, signal))) as Omit<
    ImportedImage,
    'references' | 'pinned'
  >[];
  return all
    .filter(({ digests, references }) => digests.every(isImportedName) && !references.every(isImportedName))
    .map(({ id, references, sizeBytes, pinned, addedAtMs }) => ({ id, references, sizeBytes, pinned, addedAtMs }))
    .concat(blobs.map((blob) => ({ ...blob, references: [], pinned: false })))
    .sort((a, b) => a.id.localeCompare(b.id));
}

export async function runImageTask({
  place,
  agentSocket,
  isUndecided,
  stagingDir,
  diskPolicy,
  ...node
}: ImageTask & { diskPolicy?: DiskPolicy }): Promise<{ images: number }> {
  const { target, repository } = await openRepository({ place, isUndecided }, systemClock);

  async function* exported(id: string): AsyncGenerator<Uint8Array> {
    yield* await request(agentSocket, isBlobId(id) ? `${agentBlobsPath}/content?id=${id}` : `/images/export?name=${id}`);
  }
  const images = await importedImages(agentSocket, AbortSignal.timeout(60_000));
  const keepFree = (capacityBytes: number) => shareDisk(capacityBytes, diskPolicy).trash;
  const staged = await StagedUpload.open(target, { dir: stagingDir, keepFree, context: repository.location });
  await saveImages(target, { ...node, images }, exported, systemClock.wallMs(), staged);
  return { images: images.length };
}
