/**
 * Deduplicated block backups of large files. A backup is a list of block digests, next to a block directory named after its
 * writer. Only one process at a time may write or remove with the same `id`.
 * Nodes cannot read the encrypted backups that they write (docs/adr/0032-encrypted-backups.md). So that they can still
 * deduplicate and prune, the list has the block file names in plaintext. These names reveal nothing about the content.
 */

import { createHash, createHmac } from 'node:crypto';
import { promisify } from 'node:util';
import { zstdCompress, zstdDecompress } from 'node:zlib';
import { systemClock } from '../lib/clock.ts';
import { errorMessage } from '../lib/errors.ts';
import { readWhole } from '../lib/read-all.ts';
import { oneChunk } from './chunks.ts';
import { encrypted, noSecrets, readable, type Secrets } from './encryption.ts';
import { type BackupTarget, TargetError } from './target.ts';
import { backupsToPrune, readTimedName, timedName } from './timed-name.ts';

export interface BlockList {
  format: 1;
  /** The size of the file. */
  bytes: number;
  blockBytes: number;
  /** The SHA-256 of each block; null for zeros. If `encrypted` is set: the block file names. */
  blocks: (string | null)[];
  /** Metadata about the file, for the restore. */
  about: Record<string, string>;
  /** The list with the digests, encrypted, in base64. */
  encrypted?: string;
}

/** A plaintext or decrypted list, with the block file names. */
export interface OpenedList extends BlockList {
  files: (string | null)[];
}

export interface Archive {
  target: BackupTarget;
  dir: string;
  /** Eight hexadecimal digits. */
  id: string;
  /** If unset, the backups are not encrypted. */
  owner?: ArchiveOwner;
}

export interface ArchiveOwner {
  recipient: string;
  /** Known only to the writer, so that a file name cannot confirm its content. */
  secret: Uint8Array;
}

export const archiveKind = 'volume';
export const archiveBlockBytes = 4 << 20;
/** Concurrent writes, to hide server latency. */
const atOnce = 4;

const [compress, decompress] = [promisify(zstdCompress), promisify(zstdDecompress)];
const sha256 = (content: Uint8Array) => createHash('sha256').update(content).digest('hex');
/** Other files among the blocks are not Kontiki's. */
const blockName = /^[0-9a-f]{64}$/;
const listMax = 256 << 20;

/** `blocks` yields the whole file in blocks of `blockBytes`, the last one shorter. Returns the backup's name and how much was new. */
export async function archiveFile(
  { target, dir, id, owner }: Archive,
  savedMs: number,
  blocks: AsyncIterable<Uint8Array>,
  about: Record<string, string>,
  blockBytes = archiveBlockBytes,
): Promise<{ name: string; bytes: number; storedBytes: number }> {
  await target.checkWritable();
  const stored = `${dir}/${id}`;
  await target.tidy(stored, () => true);
  const known = new Set((await target.list(stored)).map(({ name }) => name));
  const list: BlockList = { format: 1, bytes: 0, blockBytes, blocks: [], about };
  const files: (string | null)[] = [];
  let storedBytes = 0;
  const zeros = Buffer.alloc(blockBytes);
  const inFlight = new Set<Promise<void>>();
  let failure: { error: unknown } | undefined;
  try {
    for await (const block of blocks) {
      const digest = zeros.subarray(0, block.length).equals(block) ? null : sha256(block);
      list.blocks.push(digest);
      list.bytes += block.length;
      const file = digest && fileOf(digest, owner);
      files.push(file);
      if (file === null || known.has(file)) continue;
      known.add(file);
      const write = async () => {
        const packed = await lockedFor(owner, await compress(block));
        await writeChecked(target, `${stored}/${file}`, packed);
        storedBytes += packed.length;
      };
      const writing: Promise<void> = write()
        .catch((error: unknown) => {
          failure ??= { error };
        })
        .finally(() => inFlight.delete(writing));
      inFlight.add(writing);
      if (inFlight.size >= atOnce) await Promise.race(inFlight);
      if (failure) break;
    }
  } finally {
    await Promise.all(inFlight);
  }
  if (failure) throw failure.error;
  const name = timedName(savedMs, id, archiveKind);
  const locked = owner && { encrypted: (await lockedFor(owner, Buffer.from(JSON.stringify(list)))).toString('base64') };
  const listed = locked ? { ...list, blocks: files, ...locked } : list;
  await writeChecked(target, `${dir}/${name}`, Buffer.from(JSON.stringify(listed)));
  return { name, bytes: list.bytes, storedBytes };
}

/** The names depend on the recovery key, so that its owner can decrypt all blocks of a new backup. */
const fileOf = (digest: string, owner: ArchiveOwner | undefined): string =>
  owner ? createHmac('sha256', owner.secret).update(`${owner.recipient} ${digest}`).digest('hex') : digest;

const lockedFor = async (owner: ArchiveOwner | undefined, content: Buffer): Promise<Buffer> =>
  owner ? readAll(encrypted(oneChunk(content), owner.recipient)) : content;

async function writeChecked(target: BackupTarget, name: string, content: Uint8Array): Promise<void> {
  const digest = sha256(content);
  await target.write(name, oneChunk(content), async (written) => {
    if (sha256(await readAll(written)) !== digest)
      throw new TargetError('Damaged', `verification of ${name} failed: the data read back differs from the data written`);
  });
}

async function readAll(bytes: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const tooLarge = () => new TargetError('Damaged', 'a part of the backup exceeds the size limit');
  return readWhole(bytes, listMax, tooLarge);
}

/** Removes all but the latest `keep` backups, then unreferenced blocks. */
export async function removeOldArchives({ target, dir, id }: Archive, keep: number): Promise<void> {
  const names = (await target.list(dir)).map(({ name }) => name);
  const old = backupsToPrune(names, id, archiveKind, keep, systemClock.wallMs());
  if (old.length === 0) return;
  const needed = new Set<string | null>();
  for (const name of names) {
    if (old.includes(name) || readTimedName(name, archiveKind)?.id !== id) continue;
    for (const digest of (await readBlockList(target, `${dir}/${name}`)).blocks) needed.add(digest);
  }
  // Lists go before blocks, so that an existing backup is always complete.
  for (const name of old) await target.remove(`${dir}/${name}`);
  for (const { name } of await target.list(`${dir}/${id}`)) {
    if (blockName.test(name) && !needed.has(name)) await target.remove(`${dir}/${id}/${name}`);
  }
}

export async function readBlockList(target: BackupTarget, name: string): Promise<BlockList> {
  let list: BlockList;
  try {
    list = JSON.parse((await readAll(target.read(name))).toString()) as BlockList;
  } catch (error) {
    if (error instanceof SyntaxError)
      throw new TargetError('Damaged', `${name} is not a backup, or is corrupt: ${errorMessage(error)}`);
    throw error;
  }
  if (list.format !== 1) throw new TargetError('Damaged', `${name} has a format that this version does not support`);
  return list;
}

/** TargetError 'WrongKey' unless one of the secret keys decrypts it. The keys are requested only if needed. */
export async function openedList(list: BlockList, secrets: Secrets): Promise<OpenedList> {
  if (list.encrypted === undefined) return { ...list, files: list.blocks };
  const content = await readAll(readable(oneChunk(Buffer.from(list.encrypted, 'base64')), secrets));
  return { ...(JSON.parse(content.toString()) as BlockList), files: list.blocks };
}

/** Yields the file's content. Throws TargetError 'Damaged' at a corrupt block. */
export async function* readArchive(
  target: BackupTarget,
  name: string,
  list: BlockList | OpenedList,
  secrets = noSecrets,
): AsyncGenerator<Uint8Array> {
  const files = 'files' in list ? list.files : list.blocks;
  const base = name.lastIndexOf('/') + 1;
  const stored = name.slice(0, base) + readTimedName(name.slice(base), archiveKind)?.id;
  let left = list.bytes;
  for (const [at, digest] of list.blocks.entries()) {
    const length = Math.min(left, list.blockBytes);
    left -= length;
    yield digest === null ? Buffer.alloc(length) : await readBlock(target, `${stored}/${files[at]}`, digest, secrets);
  }
}

async function readBlock(target: BackupTarget, name: string, digest: string, secrets: Secrets): Promise<Uint8Array> {
  const packed = await readAll(readable(target.read(name), secrets));
  const content = await decompress(packed).catch(() => undefined);
  if (content && sha256(content) === digest) return content;
  throw new TargetError('Damaged', `${name} is corrupt`);
}
