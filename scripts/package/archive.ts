/**
 * Archives that are the same bytes wherever they are made: all of a file that counts is its path, its content and whether it is a program. Node.js
 * may compress otherwise on other processors.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, lutimesSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';

const bytesMax = 2 ** 30;
/** Options in the environment, and the order of another language, would change what the programs write. */
const env = { PATH: process.env.PATH, LC_ALL: 'C', TZ: 'UTC' };

/** What a tar archive may tell of a file besides its content. */
const plainFiles = ['--format=gnu', '--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--hard-dereference'];

/** Everything in `dir`, below `prefix`, with the same time in seconds. `level` is gzip's, from 1 to 9. */
export function archive(dir: string, { time = 0, prefix = '.', level = 6 } = {}): Buffer {
  return compress(plainArchive(dir, time, prefix), level);
}

export function plainArchive(dir: string, time: number, prefix = '.'): Buffer {
  settle(dir, time);
  const name = `--transform=s,^\\.,${prefix},rSH`;
  return execFileSync('tar', [...plainFiles, `--mtime=@${time}`, name, '-C', dir, '-c', '.'], {
    env,
    maxBuffer: bytesMax,
  });
}

export function compress(content: string | Buffer, level = 9): Buffer {
  return execFileSync('gzip', ['--no-name', `-${level}`], { input: content, env, maxBuffer: bytesMax });
}

/** Gives everything in `dir` the permissions that it needs, whatever the umask was, and the same time in seconds. */
export function settle(dir: string, time: number): void {
  for (const entry of readdirSync(dir, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (!entry.isSymbolicLink()) chmodSync(path, entry.isDirectory() || statSync(path).mode & 0o100 ? 0o755 : 0o644);
    lutimesSync(path, time, time);
  }
  chmodSync(dir, 0o755);
  lutimesSync(dir, time, time);
}

/** The time of the commit that is checked out, in seconds, unless SOURCE_DATE_EPOCH says another one. 0 for sources without their history. */
export function timeOfSources(): number {
  const given = process.env.SOURCE_DATE_EPOCH;
  if (given !== undefined) {
    if (/^\d{1,12}$/.test(given)) return Number(given);
    throw new Error(`SOURCE_DATE_EPOCH is "${given}", not a number of seconds`);
  }
  if (!readdirSync('.').includes('.git')) return 0;
  return Number(execFileSync('git', ['log', '-1', '--format=%ct'], { encoding: 'utf8' }));
}
