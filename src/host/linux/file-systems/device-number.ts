import { stat } from 'node:fs/promises';

/** The device number of a path's file system: `254:0`. Some, such as tmpfs and btrfs, have one that is no block device's. */
export async function deviceNumberOf(path: string): Promise<string> {
  const { dev } = await stat(path, { bigint: true });
  return `${(dev >> 8n) & 0xfffn}:${(dev & 0xffn) | ((dev >> 12n) & 0xfff00n)}`;
}
