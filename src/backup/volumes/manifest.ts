/**
 * The format of volume backups (docs/adr/0065-volume-backups.md). A manifest lists index pages, which map extents to packs of data.
 * Only packs and the PVC's metadata are encrypted, so that nodes can deduplicate, verify and prune what they cannot read.
 */
import { basename } from 'node:path';
import { errorCode, errorMessage, ignoring } from '../../lib/errors.ts';
import * as shape from '../../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../../lib/files/stored-file.ts';
import { type BackupTarget, diskErrors, type Stored, TargetError } from '../target.ts';
import { readTimedName } from '../timed-name.ts';
import { corrupt, readAll, readBlob, sha256 } from './blobs.ts';

export const manifestKind = 'volume';

/** Whose backup it is. Format 1 lacks the optional fields. */
export interface BackupOrigin {
  namespace: string;
  claim: string;
  node: string;
  volumeMode: string;
  clusterId?: string;
  claimUid?: string;
  volumeUid?: string;
  /** The same in all backups of one moment. */
  group?: string;
  /** The PVCs of that moment, comma-separated. */
  groupClaims?: string;
  /** The volume's data came from a restore or an import. Old manifests omit this. */
  isRestored?: boolean;
}

/** What a restore gives the new PVC. */
export interface SavedClaim {
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  accessModes?: string[];
  storageClassName?: string;
  /** Old manifests lack this field and those below. */
  spec?: object;
  ownerReferences?: object[];
  finalizers?: string[];
  managedFields?: readonly unknown[];
  volume?: SavedVolume;
}

/** What its owner can choose of a PV. */
export interface SavedVolume {
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  storage?: string;
  reclaimPolicy?: string;
  mountOptions?: string[];
  /** Only for a replicated volume. */
  replicas?: number;
}

export interface Manifest {
  format: 2;
  /** The size of the volume. */
  bytes: number;
  about: BackupOrigin;
  /** The index pages of the chunks. */
  chunks: Stored[];
  /** The index pages of the extents that overwrite them. */
  patches: Stored[];
  /** The names of the series' unexpired backups, by which the next one notices missing manifests. */
  retained?: string[];
  /** Those of them whose manifests were missing, which this backup or an earlier one has reported. */
  missing?: string[];
  /** The names of earlier backups with later dates: a clock is or was wrong. */
  supersedes?: string[];
  /**
   * Digests of two listings: the earlier manifests, and all blobs. Set only if those backups were intact, and in the order of their
   * dates. While the listings are the same, none of their files has vanished or changed its size.
   */
  audited?: { manifests: string; blobs: string };
  /** The time of the backup that the cluster remembered as the last one. */
  follows?: string;
  /** A random value that the PV had before this backup began, by which its cluster knows it. Release 1.1 did not record it. */
  attempt?: string;
  /** The public key that it is encrypted for. Release 1.0 did not record it. */
  recipient?: string;
  claim?: SavedClaim;
  /** The manifest with `claim`, encrypted, in base64. */
  encrypted?: string;
}

/** What releases before 1.0.0 wrote: one file for each block of the image. */
export interface BlockList {
  format: 1;
  bytes: number;
  about: BackupOrigin;
  blockBytes: number;
  /** The SHA-256 of each block, which is its file name; null for zeros. If `encrypted` is set: only the file names. */
  blocks: (string | null)[];
  /** The list with the digests, encrypted, in base64. */
  encrypted?: string;
}

export interface Pack extends Stored {
  /** Its size before compression. */
  contentBytes: number;
}

export interface IndexPage {
  packs: Pack[];
  /** `pack` is an index in `packs`, and `at` an offset in that pack's content. Patches have an empty fingerprint. */
  extents: [offset: number, length: number, pack: number, at: number, fingerprint: string][];
}

export const encodeManifest = (manifest: Manifest): Buffer =>
  Buffer.from(JSON.stringify({ ...manifest, checksum: sha256(JSON.stringify(manifest)) }));

const format: FileFormat = {
  shape: shape.object({
    format: shape.integer,
    bytes: shape.number,
    about: shape.object(),
    blocks: shape.optional(shape.list(shape.nullable(shape.string))),
  }),
  fix: 'use another backup',
  version: { field: 'format', max: 2 },
};

/** Needs no key. TargetError 'Damaged', 'NewerFormat' or 'NoSuchBackup'. */
export async function readManifest(target: BackupTarget, path: string): Promise<Manifest | BlockList> {
  const text = (await readAll(target.read(path))).toString();
  let parsed: (Manifest | BlockList) & { checksum?: string };
  try {
    parsed = parseStored(path, text, format);
  } catch (error) {
    if (errorCode(error) !== 'NewerFormat') throw new TargetError('Damaged', errorMessage(error));
    // One flipped bit turns the 2 into a 3.
    if (matchesChecksum({ ...JSON.parse(text), format: 2 })) throw corrupt(path);
    throw new TargetError('NewerFormat', errorMessage(error));
  }

  const isIntact = parsed.format === 1 ? parsed.blocks !== undefined : matchesChecksum(parsed);
  if (!isIntact) throw corrupt(path);
  const { checksum: _, ...manifest } = parsed;
  return manifest;
}

/** The first intact manifest of the current format. */
export async function firstReadable(
  target: BackupTarget,
  backups: readonly { path: string }[],
  cache?: { manifest(path: string): Promise<Manifest | BlockList> },
): Promise<Manifest | undefined> {
  for (const { path } of backups) {
    const manifest = await (cache?.manifest(path) ?? readManifest(target, path))
      .catch(ignoring('NewerFormat'))
      .catch(ignoreDamage);
    if (manifest?.format === 2) return manifest;
  }
  return undefined;
}

const matchesChecksum = ({ checksum, ...manifest }: { checksum?: string }): boolean =>
  checksum === sha256(JSON.stringify(manifest));

export async function readIndexPage(target: BackupTarget, dir: string, name: string): Promise<IndexPage> {
  return JSON.parse((await readBlob(target, dir, name)).toString()) as IndexPage;
}

/** The directory with the data of the backup at `path`, which is named after its series. */
export function blobDirOf(path: string): string {
  const name = basename(path);
  return path.slice(0, -name.length) + readTimedName(name, manifestKind)?.id;
}

/**
 * For `catch`: a file that is corrupt, unreadable or missing gives undefined. An unreachable target is still an error.
 * File systems report corruption as EIO, EBADMSG or EUCLEAN.
 */
export const ignoreDamage = ignoring('Damaged', 'NoSuchBackup', ...diskErrors, 'EACCES', 'EISDIR');
