/** Fillable disks for the local cluster: a tmpfs per peer. Its content survives kill -9, like a real disk's, but not a host reboot. */

import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { errorCode } from '../lib/errors.ts';
import { usageError } from '../machinery/commands/errors.ts';
import { run } from './state/commands.ts';
import type { LabPeer } from './state/state.ts';

/** A smaller disk has hardly any space for a daemon with its agent. */
export const diskMiBMin = 64;
export const diskMiBMax = 4_096;

/** The file that fills a disk. */
const ballast = (disk: string) => `${disk}/ballast`;
/** More small pieces than make up a large one fit only if space was freed meanwhile. */
const pieces = [
  { bytes: 1024 * 1024, most: Number.POSITIVE_INFINITY },
  { bytes: 4096, most: 256 },
  { bytes: 1, most: 4096 },
];

/** Throws CliError 'CommandFailed'. */
export async function mountDisk(disk: string, mebibytes: number): Promise<void> {
  mkdirSync(disk, { recursive: true, mode: 0o700 });
  await run('mount', ['-t', 'tmpfs', '-o', `size=${mebibytes}m,mode=0700`, 'kontiki-lab', disk]);
}

export const isMounted = (path: string) => readFileSync('/proc/self/mountinfo', 'utf8').includes(` ${path} `);

/** Idempotent. */
export async function unmountDisk(disk: string): Promise<void> {
  // The kernel may release a volume's loop device, and with it a file on this disk, some time after the volume's unmount.
  if (isMounted(disk)) await run('umount', ['--lazy', disk]);
}

/** Leaves no byte free on the peer's disk. Throws CliError 'Usage' when the peer has no disk of its own. */
export function fillDisk(peer: LabPeer): void {
  const file = openSync(ballast(diskOf(peer)), 'a', 0o600);
  try {
    while (!pieces.every(({ bytes, most }) => isFullWithin(file, Buffer.alloc(bytes), most)));
  } finally {
    closeSync(file);
  }
}

/** Undoes fillDisk. */
export function freeDisk(peer: LabPeer): void {
  rmSync(ballast(diskOf(peer)), { force: true });
}

function diskOf({ name, disk }: LabPeer): string {
  if (disk === undefined) throw usageError(`${name} has no dedicated disk: start the cluster with kontiki dev up --disk 256`);
  return disk;
}

function isFullWithin(file: number, piece: Buffer, most: number): boolean {
  try {
    for (let count = 0; count <= most; count++) if (writeSync(file, piece) < piece.length) return true;
    return false;
  } catch (error) {
    if (errorCode(error) !== 'ENOSPC') throw error;
    return true;
  }
}
