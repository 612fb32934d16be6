/** The files that hold a volume's data in an export. A part's file exists only once its content has matched its checksum. */
import { createHash, hash } from 'node:crypto';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorMessage } from '../lib/errors.ts';
import { commandFailed } from '../machinery/commands/errors.ts';
import { type OpenArchive, type Part, readEncrypted } from './archive.ts';

type Export = Pick<OpenArchive, 'dir' | 'archive'>;

export class ChecksumMismatch extends Error {}

/** No name of a PersistentVolume contains an underscore. */
const prefixOf = (dir: string, volume: string): string => join(dir, `${encodeURIComponent(volume)}_`);
/** Release 1.0 wrote one file for each volume. */
const singleFileOf = (dir: string, volume: string): string => join(dir, `${encodeURIComponent(volume)}.tar.zst.age`);

/** The plain checksum would let anyone confirm a guess of the content. */
export const partFileOf = ({ dir, archive }: Export, volume: string, { sha256 }: Part): string =>
  `${prefixOf(dir, volume)}${hash('sha256', archive.recipient + sha256).slice(0, 32)}.zst.age`;

export function filesOf(opened: Export, volume: string): string[] {
  const parts = opened.archive.copies[volume]?.parts;
  return parts?.map((part) => partFileOf(opened, volume, part)) ?? [singleFileOf(opened.dir, volume)];
}

/** Passes the content on, and throws ChecksumMismatch at its end. */
export async function* verified(content: AsyncIterable<Uint8Array>, part: Part, mismatch: string): AsyncGenerator<Uint8Array> {
  const checksum = createHash('sha256');
  for await (const piece of content) {
    checksum.update(piece);
    yield piece;
  }
  if (checksum.digest('hex') !== part.sha256) throw new ChecksumMismatch(mismatch);
}

/** The tar archive, or the content of the device. */
export async function* readVolume(opened: OpenArchive, volume: string): AsyncGenerator<Uint8Array> {
  for (const [index, file] of filesOf(opened, volume).entries()) {
    const part = opened.archive.copies[volume]?.parts?.[index];
    const content = readEncrypted(file, opened.keys);
    try {
      yield* part ? verified(content, part, 'its checksum differs from that of the source') : content;
    } catch (error) {
      const fix = 'Copy it again, or delete it and repeat the export with --data-only';
      throw commandFailed(`cannot read ${file}: ${errorMessage(error)}. ${fix}`, error);
    }
  }
}

/** Call it only after the archive was saved with the volume's new copy. */
export async function removeSupersededParts(opened: Export, volume: string): Promise<void> {
  const { dir } = opened;
  const needed = new Set(filesOf(opened, volume));
  for (const name of await readdir(dir)) {
    const file = join(dir, name);
    const isOfVolume = file.startsWith(prefixOf(dir, volume)) || file === singleFileOf(dir, volume);
    if (isOfVolume && !needed.has(file)) await rm(file);
  }
}
