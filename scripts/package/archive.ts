/**
 * Reproducible archives: only a file's path, content and executable bit count. Node.js may compress differently on other
 * architectures.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, lutimesSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';

const bytesMax = 2 ** 30;
/** Options in the environment, and another locale's sort order, would change the output. */
const env = { PATH: process.env.PATH, LC_ALL: 'C', TZ: 'UTC' };

/** Normalizes the file metadata in a tar archive. */
const plainFiles = ['--format=gnu', '--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--hard-dereference'];

/** Everything in `dir`, below `prefix`, with the same mtime in seconds. */
export function archive(dir: string, { time = 0, prefix = '.' } = {}): Buffer {
  return compress(plainArchive(dir, time, prefix), 6);
}

export function plainArchive(dir: string, time: number, prefix = '.'): Buffer {
  normalizeMetadata(dir, time);
  const name = `--transform=s,^\\.,${prefix},rSH`;
  return execFileSync('tar', [...plainFiles, `--mtime=@${time}`, name, '-C', dir, '-c', '.'], {
    env,
    maxBuffer: bytesMax,
  });
}

export function compress(content: string | Buffer, level = 9): Buffer {
  return execFileSync('gzip', ['--no-name', `-${level}`], { input: content, env, maxBuffer: bytesMax });
}

/** Normalizes the permissions in `dir` regardless of umask, and sets the same mtime in seconds. */
export function normalizeMetadata(dir: string, time: number): void {
  for (const entry of readdirSync(dir, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (!entry.isSymbolicLink()) chmodSync(path, entry.isDirectory() || statSync(path).mode & 0o100 ? 0o755 : 0o644);
    lutimesSync(path, time, time);
  }
  chmodSync(dir, 0o755);
  lutimesSync(dir, time, time);
}

/** The time of the checked-out commit in seconds, unless SOURCE_DATE_EPOCH overrides it. 0 without Git history. */
export function timeOfSources(): number {
  const given = process.env.SOURCE_DATE_EPOCH;
  if (given !== undefined) {
    if (/^\d{1,12}$/.test(given)) return Number(given);
    throw new Error(`SOURCE_DATE_EPOCH is "${given}", not a number of seconds`);
  }
  if (!readdirSync('.').includes('.git')) return 0;
  return Number(execFileSync('git', ['log', '-1', '--format=%ct'], { encoding: 'utf8' }));
}
