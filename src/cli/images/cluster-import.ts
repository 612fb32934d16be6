/** Imports images of this computer into a namespace, through the API. */
import { mkdtemp, readdir, rm, rmdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ArchivedImage, platformsFor, readArchive, wrongPlatform } from '../../images/index.ts';
import { retry } from '../../lib/async/retry.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import {
  type BuiltFor,
  type ImageVersion,
  importedRepository,
  importPaths,
  namespaceOfImage,
} from '../../machinery/pods/imported-images.ts';
import type { Api } from '../client/api-access.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { type LocalBlob, uploadBlobs } from './blob-upload.ts';
import { importedName, requestImages, requireNamespace, statusOf } from './images-api.ts';
import { type ImageSource, localArchive, plainBytes, plainContent } from './local-archive.ts';

export type { ImageSource };

export interface ImportRequest {
  /** Images with the same name must have different platforms. They get one digest. */
  sources: ImageSource[];
  namespace: string;
  /** A repository, or one with a tag. Default: the source's name. */
  name?: string;
  /** Lets the project prune the image. */
  builtFor?: BuiltFor;
  progress?: (line: string) => void;
  signal?: AbortSignal;
}

export interface ImportResult {
  /** By digest. The same image always gets the same one. */
  reference: string;
  tagged: string;
  platforms: string[];
  sentBytes: number;
  nodes: string[];
}

interface LocalImage extends ArchivedImage {
  file: string;
  /** Of the nodes that would run it. */
  platform: string;
}

/** Enough for the cluster to notice a dead node. Then the import fails, and the next one continues it. */
const attemptsMax = 6;
const retryMs = 1_000;

export function clusterPlatforms(api: Api, namespace: string): Promise<string[]> {
  return requestImages({ api, namespace }, importPaths.platforms);
}

/** What every node of that platform can run, best first. */
export const runnableOn = (platform: string): string[] =>
  platformsFor(platform.replace('linux/', '').replace('amd64', 'x64'), [], []);

export const withTag = (image: string): string => image.replace(/(^|\/)[^:/]+$/, '$&:latest');

/** The name's current reference by digest; undefined if the namespace has no such image. */
export async function resolveImported(api: Api, namespace: string, name: string): Promise<string | undefined> {
  if ((namespaceOfImage(name) ?? namespace) !== namespace) return undefined;

  const { repository, version } = importedName(name);
  const all = await requestImages<ImageVersion[]>({ api, namespace }, importPaths.list);
  const found = all.find((one) => one.repository === repository && [one.digest, ...one.tags].includes(version));
  return found && `${importedRepository(namespace, repository)}@${found.digest}`;
}

/** Imports one image. A name without a tag means `latest`. */
export async function importToCluster(api: Api, request: ImportRequest): Promise<ImportResult> {
  const name = request.name && withTag(request.name);
  const [result] = await importAll(api, { ...request, name });
  return result!;
}

/** Returns one result for each name. A name without a tag keeps the tags of the sources. */
export async function importAll(api: Api, request: ImportRequest): Promise<ImportResult[]> {
  const { namespace, name, progress } = request;
  if (name !== undefined) requireNamespace(name, namespace);
  const platforms = await clusterPlatforms(api, namespace);
  if (platforms.length === 0) throw commandFailed('the cluster has no nodes yet');

  const dir = await mkdtemp(join(tmpdir(), 'kontiki-import-'));
  try {
    const found: LocalImage[] = [];
    for (const [at, source] of request.sources.entries())
      found.push(...(await readSource(source, join(dir, String(at)), platforms, request)));

    const results: ImportResult[] = [];
    for (const reference of new Set(found.flatMap(({ references }) => references))) {
      const images = found.filter(({ references }) => references.includes(reference));
      const lacking = platforms.filter((platform) => !images.some((image) => image.platform === platform));
      if (lacking.length > 0) progress?.(`warning: the image cannot run on the cluster's ${lacking.join(' and ')} nodes`);
      results.push(await sendImage(api, request, reference, images));
    }
    return results;
  } finally {
    for (const file of await readdir(dir)) await rm(join(dir, file));
    await rmdir(dir);
  }
}

/** The source's best images for each of the platforms. */
async function readSource(
  source: ImageSource,
  scratch: string,
  platforms: readonly string[],
  request: ImportRequest,
): Promise<LocalImage[]> {
  const label = 'image' in source ? source.image : source.archive;
  request.progress?.(`reading ${label}`);
  const file = await localArchive(source, scratch, request.signal);
  const name = request.name ?? ('image' in source ? source.image : undefined);

  const images: LocalImage[] = [];
  const problems = new Set<string>();
  for (const platform of platforms) {
    const runnable = runnableOn(platform);
    try {
      images.push(...(await readArchive(file, name, runnable)).map((image) => ({ ...image, file, platform })));
    } catch (error) {
      // A source need not have an image for every platform. The caller warns of those that none has.
      if ((error as Error).cause !== wrongPlatform)
        throw commandFailed(`failed to import ${label}: ${errorMessage(error)}`, error);
      problems.add(errorMessage(error));
    }
  }

  if (images.length === 0) {
    const hint = `The cluster needs an image that was built with --platform ${platforms.join(',')}.`;
    throw commandFailed(`failed to import ${label}: ${[...problems].join('; ')}\n${hint}`);
  }
  if (images.some(({ references }) => references.length === 0))
    throw usageError(`an image in ${label} has no name: add --name NAME`);
  return images;
}

async function blobsOf(images: readonly LocalImage[]): Promise<LocalBlob[]> {
  const blobs = new Map<string, LocalBlob>();
  for (const { id, document, diffIds, layers, file } of images) {
    for (const [at, digest] of diffIds.entries()) {
      const range = layers[at]!;
      blobs.set(digest, {
        digest,
        sizeBytes: await plainBytes(file, range),
        isLayer: true,
        content: () => plainContent(file, range),
      });
    }
    blobs.set(id, { digest: id, sizeBytes: document.length, isLayer: false, content: () => [Buffer.from(document)] });
  }
  return [...blobs.values()];
}

async function sendImage(api: Api, request: ImportRequest, name: string, images: readonly LocalImage[]): Promise<ImportResult> {
  const { namespace, builtFor, signal, progress = () => undefined } = request;
  const target = { api, namespace, signal };
  const { repository, version: tag } = importedName(name);
  const blobs = await blobsOf(images);
  let sentBytes = 0;
  const onSent = (bytes: number) => {
    sentBytes += bytes;
  };

  const { digest, platforms, nodes, replicas } = await withRetries(request, async () => {
    await uploadBlobs(target, blobs, { progress, onSent });
    const configs = images.map(({ id }) => id);
    return requestImages<ImageVersion>(target, importPaths.commit, {}, { repository, tag, configs, builtFor });
  });
  if (replicas === 1) progress('only one node stores the image; it is copied when another one is available');

  const full = importedRepository(namespace, repository);
  return { reference: `${full}@${digest}`, tagged: `${full}:${tag}`, platforms, sentBytes, nodes };
}

async function withRetries<T>({ progress, signal }: ImportRequest, work: () => Promise<T>): Promise<T> {
  const isRetryable = (error: unknown) => {
    const code = statusOf(error)?.code ?? 0;
    return code === 409 || code === 429 || code >= 500;
  };
  const onRetry = (error: unknown) => progress?.(`${errorMessage(error)}; retrying`);

  return retry({ clock: systemClock, delayMs: (attempt) => attempt * retryMs, attemptsMax, isRetryable, onRetry, signal }, work);
}
