/** Writes a support bundle as a tar.gz file. It needs no `tar`, which may be what is broken on the host. */

import { accessSync, closeSync, constants, fsyncSync, lstatSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { gzipSync } from 'node:zlib';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { CliError, usageError } from '../terminal/errors.ts';

const blockBytes = 512;

/** `files` maps paths, of at most 100 ASCII characters, to their content. Pure. */
export function tarGz(files: ReadonlyMap<string, string>, time: Date): Buffer {
  const entries = [...files].flatMap(([path, content]) => {
    const body = Buffer.from(content);
    return [headerOf(path, body.length, time), body, Buffer.alloc((blockBytes - (body.length % blockBytes)) % blockBytes)];
  });
  return gzipSync(Buffer.concat([...entries, Buffer.alloc(2 * blockBytes)]));
}

/** The ustar header of a regular file with mode 0600. */
function headerOf(path: string, bytes: number, time: Date): Buffer {
  const octal = (value: number, digits: number) => `${value.toString(8).padStart(digits, '0')}\0`;
  const header = Buffer.alloc(blockBytes);
  header.write(path, 0, 100);
  const [mode, owner, seconds] = [octal(0o600, 7), octal(0, 7), Math.floor(time.getTime() / 1000)];
  // The checksum counts its own field as spaces.
  header.write(`${mode}${owner}${owner}${octal(bytes, 11)}${octal(seconds, 11)}${' '.repeat(8)}0`, 100);
  header.write('ustar\u000000', 257);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  header.write(octal(checksum, 6), 148);
  return header;
}

const exists = (file: string) => usageError(`${file} already exists; choose another file name`);
const unwritable = (file: string, error: unknown) =>
  new CliError('CommandFailed', `cannot write ${file}: ${errorMessage(error)}`, { file }, error);

/** Reports a bad target before anything is collected. */
export function checkTarget(file: string): void {
  if (file === '' || file === '-') throw usageError('--bundle takes a file name, such as support.tar.gz');
  if (lstatSync(file, { throwIfNoEntry: false })) throw exists(file);
  try {
    accessSync(dirname(file), constants.W_OK);
  } catch (error) {
    throw unwritable(file, error);
  }
}

/** Creates `file` for its owner only. It never replaces a file or follows a link, and removes what it could not finish. */
export function writeNewFile(file: string, content: Buffer): void {
  // While a signal has a listener, it cannot end the process in the middle of these synchronous calls.
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGXFSZ'] as const;
  const hold = () => undefined;
  for (const signal of signals) process.on(signal, hold);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(file, 'wx', 0o600);
    writeFileSync(descriptor, content);
    fsyncSync(descriptor);
  } catch (error) {
    if (descriptor !== undefined) rmSync(file, { force: true });
    throw errorCode(error) === 'EEXIST' ? exists(file) : unwritable(file, error);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
    for (const signal of signals) process.off(signal, hold);
  }
}
