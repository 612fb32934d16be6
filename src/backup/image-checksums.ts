/**
 * The checksums of image archives, by which they are verified without a key. Each is the name of a file, so one listing gives all.
 * An archive can have several: nodes that upload it at once encrypt it differently. An old one has none.
 */
import { basename, dirname } from 'node:path';
import type { Measure } from './read-back.ts';
import type { BackupTarget } from './target.ts';
import { writeChecked } from './volumes/blobs.ts';

export interface ImageChecksum extends Measure {
  /** Its own file. */
  path: string;
}

const checksumName = /^([0-9a-f]{64}\.image)-(\d+)-([0-9a-f]{64})$/;
/** Not below `root`, where each directory is a node. */
const dirFor = (root: string) => `image-checksums/${basename(root)}`;

/** By the path of the archive. `root` is the directory of the archives. */
export async function imageChecksums(target: BackupTarget, root: string): Promise<Map<string, ImageChecksum[]>> {
  const found = (await target.list(dirFor(root))).flatMap(({ name }) => {
    const [, archive, bytes, sha256] = checksumName.exec(name) ?? [];
    return sha256 ? [{ archive, path: `${dirFor(root)}/${name}`, bytes: Number(bytes), sha256 }] : [];
  });
  return Map.groupBy(found, ({ archive }) => `${root}/${archive}`);
}

export function addImageChecksum(target: BackupTarget, archive: string, { bytes, sha256 }: Measure): Promise<void> {
  const path = `${dirFor(dirname(archive))}/${basename(archive)}-${bytes}-${sha256}`;
  return writeChecked(target, path, Buffer.from(`${sha256}  ${archive}\n`));
}
