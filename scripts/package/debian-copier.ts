/** Copies programs with their libraries and notices out of unpacked Debian packages. */
import { cpSync, globSync, mkdirSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { DebianFiles } from './debian-files.ts';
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

/** The DT_NEEDED entries of a 64-bit ELF file. A host that installs from Git may have no tool that reads them. */
function neededLibraries(elf: Buffer): string[] {
  const number = (at: number) => Number(elf.readBigUInt64LE(at));
  const sections = Array.from({ length: elf.readUInt16LE(60) }, (_, index) => {
    const at = number(40) + 64 * index;
    return { type: elf.readUInt32LE(at + 4), start: number(at + 24), bytes: number(at + 32), link: elf.readUInt32LE(at + 40) };
  });
  const [dynamicType, neededTag] = [6, 1];
  const dynamic = sections.find(({ type }) => type === dynamicType);
  if (!dynamic) return [];

  const entries = Array.from({ length: dynamic.bytes / 16 }, (_, index) => dynamic.start + 16 * index);
  const starts = entries.filter((at) => number(at) === neededTag).map((at) => sections[dynamic.link]!.start + number(at + 8));
  return starts.map((start) => elf.toString('utf8', start, elf.indexOf(0, start)));
}
