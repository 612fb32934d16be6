/**
 * Preallocated space guarantees a write only if the file system overwrites in place. This module detects whether it does, and
 * enables that where possible (docs/adr/0023-volume-space.md). The ioctls are in copy-on-write.pl.
 */

import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import type { Logger } from '../../../lib/logging/logger.ts';
import { destroy } from '../../../lib/removal.ts';
import { HostError } from '../../errors.ts';
import type { CommandResult } from '../../executor.ts';
import { perlProgram } from '../perl/programs.ts';
import { callNumbers } from '../perl/system-call-table.ts';
import { execFile } from '../processes/spawn.ts';

/** The file systems that may write changed blocks to a new location. */
export type CowFileSystem = 'btrfs' | 'XFS' | 'ZFS' | 'bcachefs' | 'NILFS';
const magicNumbers = new Map<number, CowFileSystem>([
  [0x9123683e, 'btrfs'],
  [0x58465342, 'XFS'],
  [0x2fc12fc1, 'ZFS'],
  [0xca451a4e, 'bcachefs'],
  [0x3434, 'NILFS'],
]);

/** Why overwriting a file needs free space. */
export type CowReason =
  /** The file system never overwrites in place. */
  | 'file-system'
  /** btrfs: the file lacks the attribute NOCOW. */
  | 'cow-file'
  /** btrfs: its subvolume was snapshotted or balanced after the file was created. */
  | 'subvolume-snapshot'
  | 'shared-extents'
  /** btrfs: the block groups for metadata are nearly full. This matters only once the disk is full, too. */
  | 'metadata';

/** An `Executor`, or anything else that runs a command. */
export interface Runner {
  run(
    command: string,
    args: readonly string[],
    options: { timeoutMs: number },
  ): Promise<Pick<CommandResult, 'exitCode' | 'stdout' | 'stderr'>>;
}

/** The `Runner` of processes that have no executor. */
export const directRunner: Runner = {
  run: (command, args, { timeoutMs }) =>
    new Promise((resolve, reject) => {
      execFile(command, args, { timeout: timeoutMs }, (error, stdout, stderr) => {
        if (error && typeof error.code !== 'number') reject(error);
        else resolve({ exitCode: Number(error?.code ?? 0), stdout, stderr });
      });
    }),
};

/** The program is beside this file in the sources, beside the bundle in a build. */
export const cowProgram = perlProgram('copy-on-write.pl');
/** The suffix of the copy during `convertToNocow`. */
export const convertingSuffix = '.converting';
/** A file with more data is not converted, because its pod would wait for minutes. The disk guard protects it instead. */
const convertBytesMax = 8 * 2 ** 30;
const timeoutMs = 60 * 60_000;
const notPossible = 3;

/** Undefined for file systems that always overwrite in place, and for the FUSE file of a replicated volume. */
export async function cowFileSystemOf(path: string): Promise<CowFileSystem | undefined> {
  return magicNumbers.get((await statfs(path)).type);
}

/** Inspects a file on a `CowFileSystem`. Undefined when it is overwritten in place. */
export async function cowReason(runner: Runner, file: string): Promise<CowReason | undefined> {
  const { stdout } = await call(runner, 'inspect', file);
  return stdout === 'none' ? undefined : (stdout as CowReason);
}

/** The space that a sparse copy of the file needs. */
export async function dataBytes(runner: Runner, file: string): Promise<number> {
  return Number((await call(runner, 'data', file)).stdout);
}

/** Whether a file on btrfs has that attribute, and so no checksums. */
export async function isNocow(runner: Runner, file: string): Promise<boolean> {
  return (await call(runner, 'attribute', file)).stdout === 'nocow';
}

/** Makes btrfs overwrite new files of these directories in place, without compression and checksums. */
export async function setNocow(runner: Runner, directories: readonly string[]): Promise<void> {
  await call(runner, 'nocow', ...directories);
}

/** Makes `clone` an atomic copy that shares all blocks with `file`. False when the file system cannot. */
export async function reflink(runner: Runner, file: string, clone: string): Promise<boolean> {
  return (await call(runner, 'clone', file, clone)).exitCode === 0;
}

/** Gives a file on XFS its own blocks, while it may be in use. Logs it when the disk has no space for that. */
export async function unshare(runner: Runner, file: string, logger: Logger): Promise<void> {
  const { exitCode, stderr } = await call(runner, 'unshare', file);
  if (exitCode === notPossible) logger.warn({ file, why: stderr.trim() }, 'a volume still shares blocks with another file');
}

/**
 * Replaces a copy-on-write file on btrfs with a NOCOW copy, since the attribute cannot be set on a non-empty file. Skips a file
 * that is open, too large, or lacks space for the copy. Opening it during the call requires its `flock`.
 */
export async function convertToNocow(runner: Runner, file: string, logger: Logger): Promise<void> {
  if (!existsSync(file) || (await cowFileSystemOf(file)) !== 'btrfs') return;
  if (await isNocow(runner, file)) return;
  const copy = `${file}${convertingSuffix}`;
  const { exitCode, stderr } = await destroy(file, { reason: { type: 'superseded', by: copy }, logger }, () =>
    call(runner, 'rewrite', file, copy, String(convertBytesMax)),
  );
  if (exitCode === notPossible)
    logger.warn({ file, why: stderr.trim() }, 'failed to convert a volume file to NOCOW; it stays copy-on-write');
}

async function call(runner: Runner, command: string, ...args: string[]): ReturnType<Runner['run']> {
  const result = await runner.run('perl', [cowProgram, ...callNumbers('statfs', 'fallocate'), command, ...args], { timeoutMs });
  const { exitCode, stderr } = result;
  if (exitCode === 0 || exitCode === notPossible) return result;
  throw new HostError('CommandFailed', `${command} of ${args[0]} failed: ${stderr.trim()}`, { exitCode, stderr });
}
