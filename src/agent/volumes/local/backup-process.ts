/**
 * Backs up one volume block by block, in a separate process, so that a hung network file system cannot block the agent. Argument:
 * a VolumeBackupTask as JSON; stdout: the outcome as JSON. On failure, exit code 1 and a message on stderr.
 */

import { randomBytes } from 'node:crypto';
import { open, readFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { archiveBlockBytes, archiveFile, removeOldArchives } from '../../../backup/block-archive.ts';
import { inChunks } from '../../../backup/chunks.ts';
import { requireEncryptionChoice } from '../../../backup/encryption-choice.ts';
import { openTarget, type TargetSettings } from '../../../backup/targets/index.ts';
import { systemClock } from '../../../lib/clock.ts';
import { errorMessage, ignoring } from '../../../lib/errors.ts';
import { replaceFile } from '../../../lib/output.ts';
import { trustSystemCas } from '../../../lib/system-trust.ts';
import { readBlocks } from './blocks.ts';

export interface VolumeBackupTask {
  place: TargetSettings;
  /** If unset, the backup is not encrypted. */
  owner?: {
    recipient: string;
    /** Created if missing. A volume that moves to another node is then backed up in full again. */
    secretFile: string;
  };
  /** The operator has not yet chosen whether backups are encrypted. */
  isUndecided?: true;
  dir: string;
  id: string;
  keep: number;
  /** An immutable copy of the volume. */
  file: string;
  savedMs: number;
  about: Record<string, string>;
}

export interface VolumeBackupOutcome {
  name: string;
  bytes: number;
  storedBytes: number;
  /** Why older backups could not be pruned. */
  unremoved?: string;
}

const secretBytes = 32;

async function secretIn(file: string): Promise<Buffer> {
  const known = await readFile(file).catch(ignoring('ENOENT'));
  if (known?.length === secretBytes) return known;
  const secret = randomBytes(secretBytes);
  await replaceFile(file, Readable.from([secret]), async () => undefined);
  return secret;
}

async function run(task: VolumeBackupTask): Promise<VolumeBackupOutcome> {
  const { dir, id, owner } = task;
  const target = await openTarget(task.place, systemClock);
  if (task.isUndecided) await requireEncryptionChoice(task.place, target);
  const archive = {
    target,
    dir,
    id,
    ...(owner && { owner: { recipient: owner.recipient, secret: await secretIn(owner.secretFile) } }),
  };
  await using file = await open(task.file);
  const blocks = inChunks(readBlocks(file, 0, Number.POSITIVE_INFINITY), archiveBlockBytes);
  const outcome = await archiveFile(archive, task.savedMs, blocks, task.about);
  // Pruning may fail by design: a stolen node cannot abuse append-only credentials.
  const unremoved = await removeOldArchives(archive, task.keep).then(() => undefined, errorMessage);
  return { ...outcome, ...(unremoved !== undefined && { unremoved }) };
}

try {
  trustSystemCas();
  process.stdout.write(JSON.stringify(await run(JSON.parse(process.argv[2] ?? '') as VolumeBackupTask)));
} catch (error) {
  process.stderr.write(errorMessage(error));
  process.exitCode = 1;
}
