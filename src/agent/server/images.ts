/** The agent's image API: list, import, export, remove, pin. Errors are worded for users of the `kontiki image` command. */
import { randomUUID } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { finished, pipeline } from 'node:stream/promises';
import { OperationalError } from '../../host/errors.ts';
import { type Image, type ImageRemoval, type ImageSpace, type ImageStore, removePruned } from '../../images/index.ts';
import { succeeds } from '../../lib/async/promises.ts';
import { noteDeadChunk } from '../../lib/process/dead-chunks.ts';
import { badRequest, failure } from '../../machinery/values/status.ts';
import { bodyOf } from './body.ts';

/** A longer list of names is refused. */
const namesBytesMax = 1024 * 1024;

/** Of an archive that is read but not yet written. The reader then waits. */
const aheadBytesMax = 512 * 1024;

export interface ImageRoutesOptions {
  dataDir: string;
  images: ImageStore;
  imageSpace?: ImageSpace | undefined;
  standby?: { namespacesOf(id: string): string[] };
  onImagesChanged: () => void;
}

/** Returns the response's JSON; undefined when the response was already sent. StatusError. */
export async function serveImages(
  options: ImageRoutesOptions,
  request: IncomingMessage,
  response: ServerResponse,
  action: string | undefined,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<unknown> {
  const { images, onImagesChanged } = options;
  const name = () => {
    const given = query.get('name');
    if (!given) throw badRequest('an image name is required');
    return given;
  };
  const changed = <T>(result: T): T => {
    onImagesChanged();
    return result;
  };
  switch (`${request.method} ${action ?? ''}`.trim()) {
    case 'GET':
      return listImages(options);
    case 'POST':
      return changed(await refused(() => importImages(options, request, signal, query.get('name') ?? undefined)));
    case 'DELETE':
      return changed(await refused(() => removeImage(images, name(), query.get('force') === 'true')));
    case 'POST prune':
      return changed(await images.prune({ all: query.get('all') === 'true' }));
    case 'POST pruned':
      return changed(await removePruned(images, JSON.parse(String(await bodyOf(request, namesBytesMax)))));
    case 'POST pin':
    case 'POST unpin':
      await refused(() => images.setPinned(name(), action === 'pin'));
      return {};
    case 'GET export':
      await refused(() =>
        images.exportArchive(name(), signal, async ({ sizeBytes, content }) => {
          response.writeHead(200, { 'content-type': 'application/x-tar', 'content-length': sizeBytes });
          await pipeline(Readable.from(content, { objectMode: false, highWaterMark: aheadBytesMax }), response, { signal });
        }),
      );
      return undefined;
    default:
      throw failure(404, 'NotFound', `unknown agent endpoint: ${request.method} /images/${action ?? ''}`);
  }
}

async function listImages({ images, standby }: ImageRoutesOptions) {
  const uses = new Map(images.uses().map((use) => [use.id, use]));
  return (await images.list()).map((image) => {
    const { usedBy = [], pinned = false, usedAtMs = 0, addedAtMs = 0 } = uses.get(image.id) ?? {};
    const standbyFor = standby?.namespacesOf(image.id).map((namespace) => `standby for namespace ${namespace}`) ?? [];
    return { ...image, usedBy: [...usedBy, ...standbyFor], pinned, usedAtMs, addedAtMs };
  });
}

/** The archive is first written to a file, because the image store reads it twice. */
async function importImages(
  { dataDir, images, imageSpace }: ImageRoutesOptions,
  request: IncomingMessage,
  signal: AbortSignal,
  name: string | undefined,
): Promise<Image[]> {
  const dir = join(dataDir, 'incoming');
  const file = join(dir, `${randomUUID()}.tar`);
  await mkdir(dir, { recursive: true, mode: 0o700 });

  const receive = async (signal: AbortSignal) => {
    const output = createWriteStream(file, { mode: 0o600, highWaterMark: aheadBytesMax });
    request.on('data', noteDeadChunk);
    try {
      // A pipeline would close the connection on a failure, before the response.
      await finished(request.pipe(output), { signal });
      return await images.importArchive(file, signal, name);
    } finally {
      request.unpipe(output);
      await succeeds(finished(output.destroy()));
      await rm(file, { force: true });
    }
  };

  try {
    return await (imageSpace?.guard(Number(request.headers['content-length'] ?? 0), signal, receive) ?? receive(signal));
  } finally {
    request.resume();
  }
}

async function removeImage(images: ImageStore, name: string, force: boolean): Promise<ImageRemoval> {
  const removal = await images.remove(name, { force });
  if (removal.untagged.length + removal.deleted.length > 0) return removal;
  throw images.missing(name);
}

/** Turns the image store's errors into Status errors. */
async function refused<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    if (error.code === 'ImageNotFound') throw failure(404, 'NotFound', error.message);
    if (error.code === 'ImageInUse' || error.code === 'ImagePinned') throw failure(409, 'Conflict', error.message);
    if (error.code === 'ImageImport' || error.code === 'InvalidImageName') throw badRequest(error.message);
    if (error.code === 'ImageSpace')
      throw failure(507, 'ServiceUnavailable', `${error.message}; kontiki why node/NAME shows its users`);
    throw error;
  }
}
