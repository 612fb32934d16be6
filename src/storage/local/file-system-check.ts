/**
 * Checks a volume's file system before it is mounted, if it has recorded errors. Only the repairs that e2fsck calls safe (-p) are made. The file
 * of a mirrored volume is its FUSE file, so repairs reach every replica.
 */

import { type FileHandle, open, readFile, statfs } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { isHostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { readLoopDevices } from '../../host/linux/file-systems/loop-devices.ts';
import { sparedName } from '../../host/linux/processes/orphans.ts';
import { ignoring } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { guidePath } from '../../lib/manual.ts';
import { commandLine } from '../../lib/text/command-line.ts';
import { StorageError } from '../errors.ts';
import { fullDisk } from './volume-files.ts';

export interface FileSystemCheckOptions {
  executor: Executor;
  logger: Logger;
  /** Unmounts the volumes that no pod uses. */
  release: () => Promise<void>;
}

/** The pod gets an Event after this time, and tries again. The check itself continues, and holds the file's lock. */
const timeoutMs = 10 * 60_000;
/** No space is reserved for the blocks that e2fsck allocates, since the volume's free blocks may be holes in its file. */
const freeBytesMin = 64 << 20;
/** Exit codes: those of e2fsck, and one of the script. */
const exit = { clean: 0, repaired: 1, uncorrected: 4, inUse: 100 };
/**
 * Runs in its own session, so that it finishes if the agent dies, and buffers its output, which may have no reader then. e2fsck
 * creates lost+found, which databases refuse in an empty data directory; debugfs removes it only if it is empty.
 */
const script = `
  file=$1; shift
  [ -z "$(losetup --associated "$file")" ] || exit ${exit.inUse}
  output=$(e2fsck -p -E nodiscard "$@" "$file" 2>&1); code=$?
  [ $code != ${exit.repaired} ] || debugfs -w -R "rmdir lost+found" "$file" >/dev/null 2>&1
  printf '%s\\n' "$output" | tail -n 20
  exit $code`;

export class FileSystemCheck {
  readonly #options: FileSystemCheckOptions;
  /** The last failure of each file. It is not checked again until its superblock changes, as in a manual repair. */
  readonly #failures = new Map<string, { superblock: Buffer; error: StorageError }>();

  constructor(options: FileSystemCheckOptions) {
    this.#options = options;
  }

  /** Calls `mount` once the file system has no known errors. StorageError 'Volume' that names the fix when they cannot be repaired now. */
  async around(file: string, mount: () => Promise<void>): Promise<void> {
    if ((await hasRecordedErrors(file)) || (await hasErrorsWhileMounted(file))) await this.#repair(file, ['-f']);
    try {
      await mount();
    } catch (error) {
      const isRefused = isHostError(error, 'CommandFailed') && fullDisk(error) === error;
      if (!isRefused || deviceOf(file) !== undefined) throw error;
      // Damage that prevents the mount is not recorded. Without -f, e2fsck exits at once if there is another cause.
      if (!(await this.#repair(file, []))) throw error;
      await mount();
    }
  }

  /** Whether e2fsck has changed anything. */
  async #repair(file: string, flags: readonly string[]): Promise<boolean> {
    const { executor, logger, release } = this.#options;
    const failure = this.#failures.get(file);
    if (failure?.superblock.equals(await superblockOf(file))) throw failure.error;
    this.#failures.delete(file);
    await release();
    const { bavail, bsize } = await statfs(dirname(file));
    if (bavail * bsize < freeBytesMin)
      throw new StorageError(
        'Volume',
        "its file system must be checked, which needs 64 MiB of free space on the node's disk: free up disk space",
      );
    const args = [file, 'setsid', '--wait', 'sh', '-c', script, sparedName, file, ...flags];
    const { exitCode, stdout, stderr } = await executor.run('flock', args, { timeoutMs }).catch((error) => {
      if (!isHostError(error, 'CommandFailed')) throw error;
      throw new StorageError('Volume', `its file system check did not finish: ${error.message}`, {}, error);
    });
    const output = `${stdout}${stderr}`.trim();
    if (exitCode === exit.inUse)
      throw new StorageError(
        'Volume',
        'its file system has errors and is still mounted: stop the other pods that use it, so that it can be checked',
      );
    if (exitCode === exit.clean || exitCode === exit.repaired) {
      logger.info({ file, output }, "checked a volume's file system");
      return exitCode === exit.repaired;
    }
    logger.error({ file, exitCode, output }, "a volume's file system needs manual repair");
    const error = needsRepair(file);
    // A failed read or a killed e2fsck is no verdict about the file system.
    if (exitCode === exit.uncorrected) this.#failures.set(file, { superblock: await superblockOf(file), error });
    throw error;
  }
}

export const needsRepair = (file: string): StorageError =>
  new StorageError(
    'Volume',
    'its file system has errors that e2fsck does not repair automatically. Back it up with "kontiki volume backup create", then run on this node: ' +
      `flock ${commandLine(file)} e2fsck -f ${commandLine(file)} (see ${guidePath('repair-volume.md')})`,
  );

const deviceOf = (file: string) => readLoopDevices(dirname(file)).find((device) => device.file === basename(file));

/** The kernel knows of errors also when it cannot write them to the superblock. An aborted journal may leave the count at 0. */
async function hasErrorsWhileMounted(file: string): Promise<boolean> {
  const device = deviceOf(file);
  if (!device) return false;
  const count = await readFile(`/sys/fs/ext4/${device.name}/errors_count`, 'utf8').catch(ignoring('ENOENT', 'ENODEV'));
  return device.isReadOnly || Number(count) > 0;
}

/** Offsets in ext4's superblock, and in that of its journal. */
const field = {
  logBlockSize: 0x18,
  magic: 0x38,
  state: 0x3a,
  journalInode: 0xe0,
  journalExtents: 0x10c,
  errorCount: 0x194,
  journalErrno: 0x20,
};
const [ext4Magic, extentsMagic, journalMagic] = [0xef53, 0xf30a, 0xc03b3998];
const errorFlag = 2;

/** Whether the superblock has the error flag or an error count, or the journal was aborted. A journal that only needs replay is no error. */
export async function hasRecordedErrors(file: string): Promise<boolean> {
  const superblock = await superblockOf(file);
  if (superblock.readUInt16LE(field.magic) !== ext4Magic) return false;
  if (superblock.readUInt16LE(field.state) & errorFlag || superblock.readUInt32LE(field.errorCount) > 0) return true;
  await using handle = await open(file);
  const journal = await journalSuperblock(handle, superblock);
  return journal?.readUInt32BE(0) === journalMagic && journal.readInt32BE(field.journalErrno) !== 0;
}

const blockBytesIn = (superblock: Buffer): number => 1_024 * 2 ** superblock.readUInt32LE(field.logBlockSize);

export const blockBytesOf = async (file: string): Promise<number> => blockBytesIn(await superblockOf(file));

/** The smallest volumes have none. */
export const hasJournal = async (file: string): Promise<boolean> =>
  (await superblockOf(file)).readUInt32LE(field.journalInode) !== 0;

async function superblockOf(file: string): Promise<Buffer> {
  await using handle = await open(file);
  return await readKibibyte(handle, 1_024);
}

/** The journal's first block, found through the copy of its extent tree in the superblock. Undefined without such a tree. */
async function journalSuperblock(handle: FileHandle, superblock: Buffer): Promise<Buffer | undefined> {
  const blockBytes = blockBytesIn(superblock);
  let node = superblock.subarray(field.journalExtents);
  for (let depth = Math.min(5, node.readUInt16LE(6)); depth >= 0; depth--) {
    if (node.readUInt16LE(0) !== extentsMagic) return undefined;
    // The block number in the first entry: a leaf and an index store its halves in different places.
    const [low, high] = depth === 0 ? [20, 18] : [16, 20];
    const at = (node.readUInt32LE(low) + node.readUInt16LE(high) * 2 ** 32) * blockBytes;
    if (!Number.isSafeInteger(at)) return undefined;
    node = await readKibibyte(handle, at);
  }
  return node;
}

/** What lies beyond the end of the file reads as zeros. */
const readKibibyte = async (handle: FileHandle, at: number): Promise<Buffer> =>
  (await handle.read(Buffer.alloc(1_024), 0, 1_024, at)).buffer;
