/** Unpacks a volume of an export into an image file. */
import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { type FileHandle, lstat, open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { ignoring } from '../lib/errors.ts';
import { isZero, writeAll } from '../lib/files/file-bytes.ts';
import { commandFailed } from '../machinery/commands/errors.ts';
import { largeTemporaryDir } from '../restore-engine/volume/image.ts';
import { ext4Features } from '../storage/index.ts';
import type { Archive, OpenArchive } from './archive.ts';
import { readVolume } from './parts.ts';
import type { PlannedVolume } from './plan-types.ts';
import type { Progress } from './progress.ts';
import { tar } from './source/scripts.ts';
import { failureOf } from './source/shell.ts';
import { isBlock } from './source-volumes.ts';
import { bytesPerInode } from './volume-plan.ts';

/** Runs in its own mount namespace, so that no other process sees the files and a crash leaves no mount. */
const unpackScript = `
  set -e
  mkfs.ext4 -q -F -m 0 -b 4096 -i ${bytesPerInode} -O ${ext4Features} -E nodiscard "$1"
  mount --no-canonicalize -t ext4 -o loop,nosuid,nodev,noexec,noinit_itable "$1" "$2"
  rmdir "$2/lost+found"
  ${tar} --same-owner --same-permissions --ignore-zeros -xf - -C "$2"
  sync -f "$2"
  umount "$2"`;

export function imageFileOf({ id, recipient }: Archive, { source }: PlannedVolume): string {
  return join(largeTemporaryDir(), `kontiki-import-${hash('sha256', recipient + id + source.key).slice(0, 32)}`);
}

/** Keeps the image of an earlier attempt: a new one would have another layout, so the upload could not resume. Needs root. */
export async function ensureImage(opened: OpenArchive, planned: PlannedVolume, progress: Progress): Promise<void> {
  const { volume } = planned.source;
  const path = imageFileOf(opened.archive, planned);
  const earlier = await lstat(path).catch(ignoring('ENOENT'));
  // Anyone may create files in this directory.
  if (earlier?.isFile() && earlier.uid === process.getuid?.() && earlier.size === planned.bytes) return;

  async function* content(): AsyncGenerator<Uint8Array> {
    progress.begin('unpacking', planned.copy.bytes);
    for await (const piece of readVolume(opened, volume.metadata.name)) {
      progress.add(piece.length);
      yield piece;
    }
  }

  const partial = `${path}.partial`;
  for (const stale of [path, partial]) await rm(stale, { force: true });
  try {
    await using file = await open(partial, 'wx+', 0o600);
    await file.truncate(planned.bytes);
    await (isBlock(volume) ? writeDevice(content(), file) : unpack(content(), file));
    await file.sync();
    await rename(partial, path);
  } finally {
    await rm(partial, { force: true });
  }
}

async function writeDevice(content: AsyncIterable<Uint8Array>, file: FileHandle): Promise<void> {
  let offset = 0;
  for await (const piece of content) {
    if (!isZero(piece)) await writeAll(file, piece, offset);
    offset += piece.length;
  }
}

async function unpack(content: AsyncIterable<Uint8Array>, file: FileHandle): Promise<void> {
  const image = `/proc/${process.pid}/fd/${file.fd}`;
  const child = spawn('unshare', ['--mount', 'sh', '-c', unpackScript, 'sh', image, largeTemporaryDir()]);
  child.stdout.resume();

  const sending = pipeline(content, child.stdin).catch((error: Error) => error.message);
  const failures = (await Promise.all([sending, failureOf(child)])).filter(Boolean);
  if (failures.length > 0) throw commandFailed(`cannot unpack the data in ${largeTemporaryDir()}: ${failures.join('; ')}`);
}
