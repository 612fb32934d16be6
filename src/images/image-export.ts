/**
 * Exports an image as an OCI archive (a tar with an OCI image layout): the original config, and the layers as plain tars, rebuilt
 * from their directories and verified against their digests. Image id and diffIDs stay the same; the manifest is new, so its
 * digest differs from that of a registry with compressed layers. Equal images give equal archives.
 */

import { createHash } from 'node:crypto';
import { access } from 'node:fs/promises';
import { blobPath } from './archive.ts';
import { ImageError } from './errors.ts';
import { rebuildLayer, recipeTarBytes } from './layers/layer-recipe.ts';
import { encodeHeader, endMark, paddingBytes, type TarHeader } from './layers/tar-format.ts';
import { digestOf, isIndex, parseIndex, parseJson, type Refuse } from './manifest.ts';
import { type Platform, platformFields, platformOf } from './platform.ts';
import type { ImageExport } from './types.ts';

export interface ExportedImage {
  id: string;
  /** The names in the archive. Without any, the image can only be found by its digest. */
  names: readonly string[];
  config: Buffer | undefined;
  /** The indexes and the manifest of a pulled image. */
  documents?: readonly string[] | undefined;
  /** Lowest first, including repeated ones. */
  diffIds: readonly string[];
  /** The recipe of a layer's tar, and the directory with its files. */
  layer(diffId: string): { recipe: string; dir: string };
}

export interface Entry {
  path: string;
  sizeBytes: number;
  content: AsyncIterable<Buffer> | Iterable<Buffer>;
}

const manifestType = 'application/vnd.oci.image.manifest.v1+json';

/** The caller must keep the layers until the content has been read. ImageError 'ImageExport'. */
export async function exportImage(image: ExportedImage, signal: AbortSignal): Promise<ImageExport> {
  const refuse = (why: string) => new ImageError('ImageExport', `cannot export image ${image.id}: ${why}`, { image: image.id });
  const { config, diffIds } = image;
  if (!config || digestOf(config) !== image.id) {
    throw refuse('its config is missing or corrupt; remove the image, then pull or import it again');
  }
  const sizes = new Map<string, number>();
  for (const diffId of new Set(diffIds)) {
    const { recipe } = image.layer(diffId);
    await access(recipe).catch(() => {
      throw refuse(`the original blob of layer ${diffId} was not kept; remove the image, then pull or import it again`);
    });
    sizes.set(diffId, await recipeTarBytes(recipe, signal));
  }
  const layers = [...sizes].map(([diffId, sizeBytes]): Entry => {
    const { recipe, dir } = image.layer(diffId);
    return { path: blobPath(diffId), sizeBytes, content: checked(rebuildLayer(recipe, dir, signal), diffId, refuse) };
  });
  const manifest = json({
    schemaVersion: 2,
    mediaType: manifestType,
    config: { mediaType: 'application/vnd.oci.image.config.v1+json', digest: image.id, size: config.length },
    layers: diffIds.map((digest) => ({ mediaType: 'application/vnd.oci.image.layer.v1.tar', digest, size: sizes.get(digest) })),
  });
  const entries: Entry[] = [
    file('oci-layout', json({ imageLayoutVersion: '1.0.0' })),
    file('index.json', json(indexOf(manifest, image.names, overridingPlatform(config, image.documents ?? [], refuse)))),
    { path: 'blobs/', sizeBytes: 0, content: [] },
    { path: 'blobs/sha256/', sizeBytes: 0, content: [] },
    file(blobPath(digestOf(manifest)), manifest),
    file(blobPath(image.id), config),
    ...layers,
  ];
  return tarOf(entries);
}

export function tarOf(entries: readonly Entry[]): ImageExport {
  const headers = entries.map(headerOf);
  const sizeBytes = entries.reduce(
    (sum, entry, at) => sum + headers[at]!.length + entry.sizeBytes + paddingBytes(entry.sizeBytes),
    endMark.length,
  );
  return { sizeBytes, content: archive(entries, headers) };
}

async function* archive(entries: readonly Entry[], headers: readonly Buffer[]): AsyncGenerator<Buffer> {
  for (const [at, { content, sizeBytes }] of entries.entries()) {
    yield headers[at]!;
    yield* content;
    const padding = paddingBytes(sizeBytes);
    if (padding > 0) yield Buffer.alloc(padding);
  }
  yield endMark;
}

async function* checked(content: AsyncIterable<Buffer>, digest: string, refuse: (why: string) => Error): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  for await (const part of content) {
    hash.update(part);
    yield part;
  }
  const found = `sha256:${hash.digest('hex')}`;
  if (found !== digest) throw refuse(`digest mismatch for layer ${digest} (got ${found}): its files were modified`);
}

/** The platform under which the registry lists the image, if its config names another. An import would refuse it otherwise. */
function overridingPlatform(config: Buffer, documents: readonly string[], refuse: Refuse): Platform | undefined {
  const contents = documents.map((text) => Buffer.from(text));
  const digests = contents.map(digestOf);
  const indexes = contents.map((bytes) => parseJson(bytes, 'a manifest', refuse)).filter(isIndex);
  const entries = indexes.flatMap((index) => parseIndex(index, refuse));

  const listed = entries.findLast(({ digest, platform }) => platform && digests.includes(digest))?.platform;
  return listed === platformOf(parseJson(config, 'the image config', refuse)) ? undefined : listed;
}

function indexOf(manifest: Buffer, names: readonly string[], platform: Platform | undefined): unknown {
  const described = {
    mediaType: manifestType,
    digest: digestOf(manifest),
    size: manifest.length,
    platform: platform && platformFields(platform),
  };
  const annotated = names.map((name) => ({
    ...described,
    // containerd and Docker read the first annotation, skopeo and podman the second.
    annotations: { 'io.containerd.image.name': name, 'org.opencontainers.image.ref.name': name },
  }));
  return {
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.index.v1+json',
    manifests: annotated.length > 0 ? annotated : [described],
  };
}

const json = (value: unknown) => Buffer.from(JSON.stringify(value));

const file = (path: string, bytes: Buffer): Entry => ({ path, sizeBytes: bytes.length, content: [bytes] });

function headerOf({ path, sizeBytes }: Entry): Buffer {
  const isDir = path.endsWith('/');
  const header: TarHeader = {
    type: isDir ? '5' : '0',
    path,
    linkPath: '',
    mode: isDir ? 0o755 : 0o644,
    uid: 0,
    gid: 0,
    sizeBytes,
    modified: '0',
    deviceMajor: 0,
    deviceMinor: 0,
    attributes: new Map(),
  };
  return encodeHeader(header);
}
