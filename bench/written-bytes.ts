/** The bytes written to a disk by all processes. The kernel's per-process counters are wrong with large pages. */
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';

/** The bytes written to the disk that holds `dir`, after a sync. */
export function writtenBytes(dir: string): number {
  execFileSync('sync', ['-f', dir]);
  const { dev } = statSync(dir);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >> 12) & 0xfff00)];
  return Number(readFileSync(`/sys/dev/block/${major}:${minor}/stat`, 'utf8').trim().split(/\s+/)[6]) * 512;
}
