/** What a disk has written so far, whoever asked for it. The kernel's counts for each process are wrong with large pages. */
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';

/** The bytes written to the disk with `dir`, once everything that waits in memory is there. */
export function writtenBytes(dir: string): number {
  execFileSync('sync', ['-f', dir]);
  const { dev } = statSync(dir);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >> 12) & 0xfff00)];
  return Number(readFileSync(`/sys/dev/block/${major}:${minor}/stat`, 'utf8').trim().split(/\s+/)[6]) * 512;
}
