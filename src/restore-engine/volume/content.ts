/** The data that a volume is to get. */
import { Readable } from 'node:stream';
import type { Secrets } from '../../backup/encryption.ts';
import type { BackupTarget } from '../../backup/target.ts';
import { encodeExtents } from '../../backup/volumes/extent-stream.ts';
import type { BackupOrigin, SavedClaim } from '../../backup/volumes/manifest.ts';
import type { ReadRange } from '../../backup/volumes/random-access.ts';
import { openVolumeBackup } from '../../backup/volumes/restore.ts';

export interface VolumeContent {
  name: string;
  bytes: number;
  isRaw: boolean;
  /** Unset for a file. `path` is relative to the backup target. */
  backup?: { path: string; about: BackupOrigin; claim?: SavedClaim };
  /** An extent stream for a backup, and a compressed image for a file. */
  content: () => Readable;
  /** Random access, which files lack. */
  reader?: () => Promise<ReadRange>;
}

export async function backupContent(target: BackupTarget, path: string, secrets: Secrets): Promise<VolumeContent> {
  const { bytes, about, claim, extents, reader } = await openVolumeBackup(target, path, secrets);
  return {
    name: path,
    bytes,
    isRaw: about.volumeMode === 'Block',
    backup: { path, about, claim },
    content: () => Readable.from(encodeExtents(extents(), bytes), { objectMode: false }),
    reader,
  };
}
