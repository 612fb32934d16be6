/**
 * Reads image archives: OCI layouts in a tar, and the output of `docker save`. The archive is read in place: one pass over its headers
 * indexes the entries, and layers are unpacked directly from their offsets. Nothing is extracted by name.
 */
import { createReadStream, createWriteStream } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createZstdDecompress } from 'node:zlib';
import { OperationalError } from '../host/errors.ts';
import type { Executor } from '../host/executor.ts';
import { isObject, type JsonObject } from '../lib/collections/json.ts';
import { errorMessage } from '../lib/errors.ts';
import { archivedNames } from './archive-names.ts';
import { compressionOf, signatureBytes } from './compression.ts';
import { ImageError } from './errors.ts';
import { blockBytes, decodeHeader, EntryMetadata, metadataBytesMax, paddingBytes, TarError } from './layers/tar-format.ts';
import {
  chooseManifest,
  configBytesMax,
  type Descriptor,
  digestOf,
  indexEntriesMax,
  isIndex,
  listOf,
  manifestBytesMax,
  noMatch,
  type ParsedConfig,
  parseConfig,
  parseIndex,
  parseJson,
  wrongPlatform,
} from './manifest.ts';
import { hostPlatforms, type Platform, platformFields, platformOf, unknownPlatform } from './platform.ts';

export interface ArchivedImage extends ParsedConfig {
  /** Normalized names. */
  references: string[];
  /** The position of each layer in the file, lowest first. */
  layers: { offsetBytes: number; lengthBytes: number }[];
}

type EntryLocation = { offsetBytes: number; lengthBytes: number } | { link: string };

const entriesMax = 100_000;
/** An archive that needs more reads of manifests is refused. */
const documentsMax = 5_000;
/** The configs of all images are in memory together. */
const documentBytesMax = 256 * 1024 * 1024;
/** An import whose xz or bzip2 archive takes longer fails. */
const decompressMs = 30 * 60_000;

const refuse = (why: string, cause?: unknown) => new ImageError('ImageImport', `invalid image archive: ${why}`, {}, cause);

/** Returns the file itself, or, if it is compressed, `plain` after decompressing into it. */
export async function plainArchive(file: string, plain: string, executor: Executor, signal: AbortSignal): Promise<string> {
  const handle = await open(file);
  const { buffer, bytesRead } = await handle
    .read(Buffer.alloc(signatureBytes), 0, signatureBytes, 0)
    .finally(() => handle.close());
  if (bytesRead < 4) throw refuse('the file is empty');
  const compression = compressionOf(buffer);
  if (!compression) return file;
  try {
    if (compression === 'xz' || compression === 'bzip2') await decompressByProgram(compression, file, plain, executor, signal);
    else {
      const decompressor = compression === 'gzip' ? createGunzip() : createZstdDecompress();
      await pipeline(createReadStream(file), decompressor, createWriteStream(plain, { mode: 0o600 }), { signal });
    }
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof OperationalError) throw error;
    throw refuse(`decompression failed: ${errorMessage(error)}`, error);
  }
  return plain;
}

/** Node.js does not support these formats. */
async function decompressByProgram(name: 'xz' | 'bzip2', file: string, plain: string, executor: Executor, signal: AbortSignal) {
  const script = 'umask 077; exec "$1" -dc <"$2" >"$3"';
  const args = ['-c', script, 'sh', name, file, plain];
  const { exitCode, stderr } = await executor.run('sh', args, { timeoutMs: decompressMs, signal });
  if (exitCode === 127) {
    const fix = `apt-get install ${name === 'xz' ? 'xz-utils' : name}`;
    throw refuse(`it is compressed with ${name}, but the decompressor is not installed on this node (${fix})`);
  }
  if (exitCode !== 0) throw refuse(`decompression failed: ${stderr.trim()}`);
}

/** The images in an uncompressed archive; `name` replaces their names. ImageError 'ImageImport' | 'InvalidImageName'. */
export async function readArchive(file: string, name?: string, runnable = hostPlatforms()): Promise<ArchivedImage[]> {
  await using handle = await open(file);
  try {
    const images = await new Archive(handle, await index(handle), runnable).images();
    const ownNames = images.map(({ references }) => references);
    const names = archivedNames(ownNames, name, refuse);
    return images.map((image, at) => ({ ...image, references: names[at]! }));
  } catch (error) {
    if (error instanceof TarError) throw refuse(error.message, error);
    throw error;
  }
}

/** The position of each entry's content, by cleaned name. */
async function index(handle: FileHandle): Promise<Map<string, EntryLocation>> {
  const locations = new Map<string, EntryLocation>();
  const fileBytes = (await handle.stat()).size;
  let metadata = new EntryMetadata();
  for (let at = 0, entries = 0; at + blockBytes <= fileBytes;) {
    const header = decodeHeader(await bytesAt(handle, at, blockBytes));
    if (!header) break;
    if (++entries > entriesMax) throw refuse(`more than ${entriesMax} entries`);
    const isMetadata = EntryMetadata.is(header);
    if (!isMetadata) metadata.complete(header);
    const offsetBytes = at + blockBytes;
    at = offsetBytes + header.sizeBytes + paddingBytes(header.sizeBytes);
    if (offsetBytes + header.sizeBytes > fileBytes) throw refuse('it is truncated');
    if (isMetadata) {
      if (header.sizeBytes > metadataBytesMax) throw refuse('a header is too large');
      metadata.add(header, await bytesAt(handle, offsetBytes, header.sizeBytes));
      continue;
    }
    const name = clean(header.path);
    if (header.type === '0') locations.set(name, { offsetBytes, lengthBytes: header.sizeBytes });
    // Older versions of docker save use links for equal layers.
    else if (header.type === '1') locations.set(name, { link: clean(header.linkPath) });
    else if (header.type === '2') locations.set(name, { link: clean(`${name}/../${header.linkPath}`) });
    metadata = new EntryMetadata();
  }
  return locations;
}

async function bytesAt(handle: FileHandle, offsetBytes: number, lengthBytes: number): Promise<Buffer> {
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(lengthBytes), 0, lengthBytes, offsetBytes);
  if (bytesRead < lengthBytes) throw refuse('it is truncated');
  return buffer;
}

/** The name is only looked up in the map, so one that leads outside is simply not found. */
function clean(path: string): string {
  const done: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') done.pop();
    else if (part !== '' && part !== '.') done.push(part);
  }
  return done.join('/');
}

class Archive {
  readonly #handle: FileHandle;
  readonly #locations: Map<string, EntryLocation>;
  readonly #runnable: Platform[];
  #documents = 0;
  #documentBytes = 0;

  constructor(handle: FileHandle, locations: Map<string, EntryLocation>, runnable: Platform[]) {
    this.#runnable = runnable;
    this.#handle = handle;
    this.#locations = locations;
  }

  async images(): Promise<ArchivedImage[]> {
    const images = await this.#listedImages();
    if (images.length === 0) throw refuse('it contains no image');
    return images;
  }

  /** With the containerd image store, `docker save` lists at most one platform in manifest.json, and all in index.json. */
  async #listedImages(): Promise<ArchivedImage[]> {
    if (!this.#locations.has('manifest.json')) return this.#ociImages();
    if (!this.#locations.has('index.json')) return this.#dockerImages(this.#runnable);

    try {
      const native = await this.#dockerImages(this.#runnable.slice(0, 1));
      if (native.length > 0) return native;
    } catch (error) {
      if ((error as Error).cause !== wrongPlatform) throw error;
    }
    return this.#ociImages();
  }

  async #dockerImages(runnable: Platform[]): Promise<ArchivedImage[]> {
    const bytes = await this.#read('manifest.json', manifestBytesMax);
    const list = String(bytes).trim() === 'null' ? [] : parseJson(bytes, 'manifest.json', refuse);
    if (!Array.isArray(list)) throw refuse('manifest.json is not a list');
    checkImageCount(list);
    const images: ArchivedImage[] = [];
    for (const entry of list) {
      const { Config: config, RepoTags: tags, Layers: listed } = entry as Record<string, unknown>;
      const layers = listOf(listed);
      if (typeof config !== 'string' || !layers) throw refuse('manifest.json has no config or no layers');
      const parsed = parseConfig(await this.#read(config, configBytesMax), { layers }, refuse, runnable);
      const references = (listOf(tags) ?? []).map(String);
      images.push({ ...parsed, references, layers: layers.map((layer) => this.#locate(String(layer))) });
    }
    return images;
  }

  async #ociImages(): Promise<ArchivedImage[]> {
    if (!this.#locations.has('index.json')) throw refuse('it has neither a manifest.json (Docker) nor an index.json (OCI)');
    const document = parseJson(await this.#read('index.json', manifestBytesMax), 'index.json', refuse);
    if (!isIndex(document)) throw refuse('index.json lists no manifests');
    checkImageCount(document.manifests as unknown[]);
    const images = new Map<string, ArchivedImage>();
    const entries = runnableEntries(parseIndex(await this.#savedPart(document), refuse), this.#runnable);
    for (const entry of entries) {
      const image = await this.#ociImage(entry);
      const name = nameOf(entry);
      const earlier = images.get(image.id);
      if (earlier && name !== undefined) earlier.references.push(name);
      else if (!earlier) images.set(image.id, { ...image, references: name === undefined ? [] : [name] });
    }
    return [...images.values()];
  }

  async #ociImage(entry: Descriptor): Promise<ArchivedImage> {
    const read = async (one: Descriptor) => this.#savedPart(await this.#document(one));
    const manifest = await chooseManifest(await read(entry), read, refuse, this.#runnable);
    const bytes = await this.#blob(manifest.config, configBytesMax);
    const document = relabelled(bytes, manifest.platform ?? entry.platform, this.#runnable);
    const config = parseConfig(document, { layers: manifest.layers }, refuse, this.#runnable);
    return { ...config, references: [], layers: manifest.layers.map(({ digest }) => this.#locate(blobPath(digest))) };
  }

  /** An index still lists the platforms that were never pulled. If none is complete, the error names the missing blob. */
  async #savedPart(document: JsonObject): Promise<JsonObject> {
    if (!isIndex(document)) return document;

    const images = parseIndex(document, refuse).filter((entry) => entry.platform && !isAttestation(entry));
    const absent = new Set<unknown>();
    for (const named of Map.groupBy(images, nameOf).values()) {
      const incomplete: string[] = [];
      for (const entry of named) if (!(await this.#isComplete(entry))) incomplete.push(entry.digest);
      if (incomplete.length < named.length) for (const digest of incomplete) absent.add(digest);
    }
    return { ...document, manifests: (document.manifests as JsonObject[]).filter((entry) => !absent.has(entry?.digest)) };
  }

  async #isComplete(entry: Descriptor): Promise<boolean> {
    const isSaved = (blob: unknown) => isObject(blob) && this.#locations.has(blobPath(String(blob.digest)));
    if (!isSaved(entry)) return false;
    if (!this.#runnable.includes(entry.platform!)) return true;

    const document = await this.#document(entry);
    return isIndex(document) || [document.config, ...(listOf(document.layers) ?? [])].every(isSaved);
  }

  async #document(entry: Descriptor): Promise<JsonObject> {
    if (++this.#documents > documentsMax) throw refuse(`it references more than ${documentsMax} manifests`);
    return parseJson(await this.#blob(entry, manifestBytesMax), 'a manifest', refuse);
  }

  async #blob({ digest }: Descriptor, bytesMax: number): Promise<Buffer> {
    const bytes = await this.#read(blobPath(digest), bytesMax);
    if (digestOf(bytes) !== digest) throw refuse(`digest mismatch for ${digest}`);
    return bytes;
  }

  async #read(name: string, bytesMax: number): Promise<Buffer> {
    const { offsetBytes, lengthBytes } = this.#locate(name);
    if (lengthBytes > bytesMax) throw refuse(`${name} is too large`);
    this.#documentBytes += lengthBytes;
    if (this.#documentBytes > documentBytesMax) throw refuse('its manifests and configs are too large; split it');
    return bytesAt(this.#handle, offsetBytes, lengthBytes);
  }

  #locate(name: string): { offsetBytes: number; lengthBytes: number } {
    let location = this.#locations.get(clean(name));
    for (let links = 0; location && 'link' in location && links < 10; links++) location = this.#locations.get(location.link);
    if (!location || 'link' in location) throw refuse(`${name} is missing`);
    return location;
  }
}

/**
 * The index decides the platform. It is not kept, so a config that would refuse the image is corrected, which changes the image
 * id. Other nodes, backups and a namespace's images go by the config.
 */
function relabelled(bytes: Buffer, listed: Platform | undefined, runnable: readonly Platform[]): Buffer {
  const config = parseJson(bytes, 'the image config', refuse);
  const own = platformOf(config);
  if (!listed || !own || runnable.includes(own)) return bytes;
  return Buffer.from(JSON.stringify({ ...config, ...platformFields(listed) }));
}

export function blobPath(digest: string): string {
  return `blobs/${digest.replace(':', '/')}`;
}

/** `:TAG` if there is only a tag: OCI layouts put full names and tags in the same place, and only their form tells them apart. */
function nameOf({ annotations }: Descriptor): string | undefined {
  const name = annotations['org.opencontainers.image.ref.name'];
  return annotations['io.containerd.image.name'] ?? (name && !/[/:@]/.test(name) ? `:${name}` : name);
}

/** Such an entry is not an image but describes one: provenance, an SBOM or a signature. */
function isAttestation({ platform, annotations }: Descriptor): boolean {
  return (
    platform === unknownPlatform || 'vnd.docker.reference.type' in annotations || 'io.containerd.manifest.subject' in annotations
  );
}

/** The best runnable image among those with the same name, and all those without a platform. */
function runnableEntries(entries: readonly Descriptor[], runnable: readonly Platform[]): Descriptor[] {
  const images = entries.filter((entry) => !isAttestation(entry));
  return [...Map.groupBy(images, nameOf)].flatMap(([name = 'an unnamed image', named]) => {
    const platforms = new Set(named.flatMap(({ platform }) => platform ?? []));
    const best = runnable.find((platform) => platforms.has(platform));
    if (!best && platforms.size > 0) throw refuse(`${name}: ${noMatch(runnable, platforms)}`, wrongPlatform);
    return named.filter(({ platform }) => platform === undefined || platform === best);
  });
}

/** `parseIndex` would leave out the rest. */
function checkImageCount(entries: readonly unknown[]): void {
  if (entries.length > indexEntriesMax) throw refuse(`it has more than ${indexEntriesMax} images; split it`);
}
