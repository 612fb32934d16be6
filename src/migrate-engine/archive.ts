/** An export: a directory with one file for the objects and the parts of each volume. All are compressed, then encrypted with age. */
import { createReadStream, existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pipeline, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createZstdCompress, createZstdDecompress } from 'node:zlib';
import { decrypted, encrypted, type Secrets } from '../backup/encryption.ts';
import { replaceFile } from '../lib/files/output.ts';
import * as shape from '../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../lib/files/stored-file.ts';
import { readJson } from '../machinery/bodies/exact-json.ts';
import { usageError } from '../machinery/commands/errors.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { Resource } from '../machinery/resources/resources.ts';

export const archiveFormat = 2;
/** The annotation of imported objects, with the ID of their export. A repeated import knows its own work by it. */
export const importedFrom = 'kontiki.io/imported-from';

export interface TypedObject {
  resource: Resource;
  object: KubeObject;
}

export interface Entry extends TypedObject {
  resource: Resource & { hasStatus: boolean };
}

export interface Part {
  bytes: number;
  /** Taken in the source. */
  sha256: string;
}

export interface VolumeCopy {
  /** The size of the uncompressed tar archive, or of the device. */
  bytes: number;
  files: number;
  /** Missing in exports of release 1.0. */
  parts?: Part[];
}

export interface Archive {
  format: number;
  /** Marks what an import has created. It changes when the data is copied again. */
  id: string;
  /** The public key for all files. */
  recipient: string;
  entries: Entry[];
  /** Aggregated APIs, whose objects the source does not store. */
  unreadApis: string[];
  /** The PersistentVolumes that the export was told to copy. Missing in exports of release 1.0. */
  wanted?: string[];
  /** Whether any run had `--with-pods`. */
  withPods?: boolean;
  /** By the name of the PersistentVolume. A copy with another ID than `id` is from an earlier run. */
  copies: Record<string, VolumeCopy & { exportId: string }>;
}

const format: FileFormat = {
  shape: shape.object({
    format: shape.integer,
    id: shape.string,
    recipient: shape.string,
    entries: shape.list(shape.object({ resource: shape.object(), object: shape.object() })),
    copies: shape.map(shape.object()),
  }),
  fix: 'run kontiki migrate export again, into a new directory',
  version: { field: 'format', max: archiveFormat },
  parse: readJson,
};

export interface OpenArchive {
  dir: string;
  keys: readonly string[];
  archive: Archive;
}

export const keyFileOf = (dir: string): string => `${resolve(dir)}.key`;
const objectsFileOf = (dir: string): string => join(dir, 'objects.json.zst.age');

export const isImported = (object: KubeObject | undefined, { id }: Archive): boolean =>
  object?.metadata.annotations?.[importedFrom] === id;

/** Such as `shop/deployments.apps/web`. */
export function titleOf({ resource, object }: TypedObject): string {
  const { name, namespace } = object.metadata;
  return [namespace, typeOf(resource), name].filter(Boolean).join('/');
}

export const typeOf = ({ group, resource }: Resource): string => (group ? `${resource}.${group}` : resource);

export function objectsOf<T extends KubeObject>(entries: readonly TypedObject[], wanted: Resource<T>): T[] {
  return entries.filter(({ resource }) => typeOf(resource) === typeOf(wanted)).map(({ object }) => object as T);
}

/** The file appears only when it is complete. */
export function writeEncrypted(file: string, content: AsyncIterable<Uint8Array>, recipient: string): Promise<void> {
  // The reader of the last stream gets the error, here and below.
  const compressed = pipeline(content, createZstdCompress(), () => undefined);
  return replaceFile(file, encrypted(compressed, recipient), async () => undefined);
}

export function readEncrypted(file: string, keys: readonly string[]): Readable {
  return pipeline(decrypted(createReadStream(file), keys), createZstdDecompress(), () => undefined);
}

export function saveArchive(dir: string, archive: Archive): Promise<void> {
  return writeEncrypted(objectsFileOf(dir), Readable.from([Buffer.from(JSON.stringify(archive))]), archive.recipient);
}

/** `findKeys` may prompt, so it is called only if `dir` is an export. */
export async function readArchive(dir: string, findKeys: Secrets): Promise<OpenArchive> {
  const file = objectsFileOf(dir);
  if (!existsSync(file))
    throw usageError(`${dir} is not a readable export: name the directory that kontiki migrate export has written`);

  const keys = await findKeys();
  const archive = parseStored<Archive>(file, await text(readEncrypted(file, keys)), format);
  return { dir, keys, archive };
}
