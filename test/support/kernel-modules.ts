/** Debian kernel modules for emulated VMs. Since Debian 13 they are compressed. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

/** The name without `.ko` or `.ko.xz`. */
export const moduleName = (file: string): string => basename(file).replace(/\.ko(\.xz)?$/, '');

/** Copies a module into a directory as NAME.ko, which every `insmod` can load. */
export function copyModule(file: string, dir: string): void {
  const to = join(dir, `${moduleName(file)}.ko`);
  if (file.endsWith('.xz')) writeFileSync(to, execFileSync('xz', ['-dc', file], { maxBuffer: 2 ** 26 }));
  else copyFileSync(file, to);
}
