/** Reads volume backups of both formats. */
import { isZero } from '../../lib/files/file-bytes.ts';
import type { Secrets } from '../encryption.ts';
import type { BackupTarget, Stored } from '../target.ts';
import { corrupt, decodeBlob, decrypt, readAll, readBlob, sha256 } from './blobs.ts';
import { chunkBytes, type Extent } from './extents.ts';
import {
  type BackupOrigin,
  type BlockList,
  blobDirOf,
  type IndexPage,
  type Manifest,
  readIndexPage,
  readManifest,
  type SavedClaim,
} from './manifest.ts';
import { type ReadRange, rangeReader, type StoredExtent } from './random-access.ts';

export interface OpenedVolumeBackup {
  bytes: number;
  about: BackupOrigin;
  claim?: SavedClaim;
  /** Throws TargetError 'Damaged' or 'NoSuchBackup' at a corrupt or missing file. */
  extents(): AsyncIterable<Extent>;
  /** Downloads the index. Reads throw like `extents`. */
  reader(): Promise<ReadRange>;
}

interface Source {
  target: BackupTarget;
  dir: string;
  secrets: Secrets;
}

/** Concurrent downloads, to hide server latency. */
const packsAtOnce = 4;

/** TargetError 'WrongKey' unless one of the secret keys decrypts it. The keys are requested only if needed. */
export async function openVolumeBackup(target: BackupTarget, path: string, secrets: Secrets): Promise<OpenedVolumeBackup> {
  const source = { target, dir: blobDirOf(path), secrets };
  const stored = await readManifest(target, path);
  if (stored.format === 1) {
    const list = await decryptManifest(stored, secrets);
    return {
      bytes: list.bytes,
      about: list.about,
      extents: () => blockExtents(source, list, stored.blocks),
      reader: () => blockReader(source, list, stored.blocks),
    };
  }

  const { bytes, about, claim, chunks, patches } = await decryptManifest(stored, secrets);
  async function* extents(): AsyncGenerator<Extent> {
    yield* packedExtents(source, chunks);
    yield* packedExtents(source, patches);
  }
  return { bytes, about, claim, extents, reader: () => packReader(source, [...chunks, ...patches]) };
}

/** About how much data the volume had. It needs no key. */
export async function dataBytesOf(target: BackupTarget, path: string): Promise<number> {
  const manifest = await readManifest(target, path);
  if (manifest.format === 1) return manifest.blocks.filter(Boolean).length * manifest.blockBytes;

  let bytes = 0;
  for (const { name } of [...manifest.chunks, ...manifest.patches]) {
    const { extents } = await readIndexPage(target, blobDirOf(path), name);
    bytes += extents.reduce((sum, [, length]) => sum + length, 0);
  }
  return Math.min(bytes, manifest.bytes);
}

export async function decryptManifest<T extends Manifest | BlockList>(manifest: T, secrets: Secrets): Promise<T> {
  if (manifest.encrypted === undefined) return manifest;
  return JSON.parse((await decrypt(Buffer.from(manifest.encrypted, 'base64'), secrets)).toString()) as T;
}

/** Goes pack by pack, so that each is downloaded once. */
async function* packedExtents({ target, dir, secrets }: Source, pages: readonly Stored[]): AsyncGenerator<Extent> {
  const byPack = new Map<string, IndexPage['extents']>();
  for (const page of pages) {
    const { packs, extents } = await readIndexPage(target, dir, page.name);
    for (const { name } of packs) if (!byPack.has(name)) byPack.set(name, []);
    for (const extent of extents) byPack.get(packs[extent[2]]!.name)!.push(extent);
  }

  const waiting = [...byPack];
  while (waiting.length > 0) {
    const downloads = waiting.splice(0, packsAtOnce).map(async ([name, extents]) => {
      const content = await readBlob(target, dir, name, secrets);
      return extents.map(([offset, length, , at]) => ({ offset, data: content.subarray(at, at + length) }));
    });
    yield* (await Promise.all(downloads)).flat();
  }
}

function packReader({ target, dir, secrets }: Source, pages: readonly Stored[]): Promise<ReadRange> {
  async function* located(): AsyncGenerator<StoredExtent<string>> {
    for (const page of pages) {
      const { packs, extents } = await readIndexPage(target, dir, page.name);
      yield* extents.map(([offset, length, pack, at]) => ({ offset, length, file: packs[pack]!.name, at }));
    }
  }
  return rangeReader(located(), (name) => readBlob(target, dir, name, secrets));
}

function blockReader({ target, dir, secrets }: Source, list: BlockList, files: BlockList['blocks']): Promise<ReadRange> {
  const { blocks, blockBytes: length } = list;
  const located = blocks.flatMap((digest, index) =>
    digest === null ? [] : { offset: index * length, length, file: index, at: 0 },
  );
  return rangeReader(located, (index) => readBlock(target, `${dir}/${files[index]}`, blocks[index]!, secrets));
}

async function* blockExtents(
  { target, dir, secrets }: Source,
  list: BlockList,
  files: BlockList['blocks'],
): AsyncGenerator<Extent> {
  for (const [index, digest] of list.blocks.entries()) {
    if (digest === null) continue;
    const block = await readBlock(target, `${dir}/${files[index]}`, digest, secrets);
    for (let at = 0; at < block.length; at += chunkBytes) {
      const data = block.subarray(at, at + chunkBytes);
      if (!isZero(data)) yield { offset: index * list.blockBytes + at, data };
    }
  }
}

/** A block of format 1. */
export async function readBlock(target: BackupTarget, path: string, digest: string, secrets: Secrets): Promise<Buffer> {
  const content = await decodeBlob(path, await readAll(target.read(path)), secrets);
  if (sha256(content) !== digest) throw corrupt(path);
  return content;
}
