/** Copies programs with their libraries and notices out of unpacked Debian packages. */
import { cpSync, globSync, mkdirSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { DebianFiles } from './debian-files.ts';
import { neededLibraries } from './elf.ts';
import { addCommonLicenses, addDebianNotices } from './notices.ts';

export const loaders = { amd64: 'ld-linux-x86-64.so.2', arm64: 'ld-linux-aarch64.so.1' };

/** All paths of targets are relative to `dir`. */
export class DebianCopier {
  readonly #files: DebianFiles;
  readonly #dir: string;
  readonly #used = new Set<string>();

  constructor(files: DebianFiles, dir: string) {
    this.#files = files;
    this.#dir = dir;
  }

  /** Copies the pattern's first match. Returns `to`. */
  copy(pattern: string, to: string): string {
    const { owners } = this.#files;
    const root = realpathSync(this.#files.root);
    const [from] = globSync(pattern, { cwd: root });
    if (!from) throw new Error(`none of Debian's packages has ${pattern}`);
    const file = realpathSync(join(root, from));
    const owner = owners.get(relative(root, file)) ?? owners.get(`${relative(root, file)}/`);
    if (!owner) throw new Error(`${from} belongs to none of Debian's packages`);

    this.#used.add(owner);
    mkdirSync(dirname(join(this.#dir, to)), { recursive: true });
    cpSync(file, join(this.#dir, to), { recursive: true, verbatimSymlinks: true });
    return to;
  }

  copyLibrary(name: string, to: string): string {
    return this.copy(`{usr/,}lib/*-linux-gnu/${name}`, to);
  }

  /** Copies all libraries that `programs` load into the directory `to`. */
  copyLibraries(programs: readonly string[], to: string): void {
    const linked = [...programs];
    // The list grows during the loop: libraries need libraries.
    for (const file of linked) {
      for (const name of neededLibraries(readFileSync(join(this.#dir, file))))
        if (!linked.includes(join(to, name))) linked.push(this.copyLibrary(name, join(to, name)));
    }
  }

  /** Puts the notices of all packages that were used into the directory `to`, and returns their names. */
  addNotices(to: string): string[] {
    const names = [...this.#used].sort();
    addCommonLicenses(join(this.#dir, to), this.#files);
    addDebianNotices(join(this.#dir, to), this.#files, names);
    return names;
  }
}
