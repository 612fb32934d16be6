/** Unpacks Debian packages of any architecture without installing them. */
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DebianArchive, output } from './debian-archive.ts';
import type { LockedPackages, LockPolicy } from './lock-file.ts';

export interface DebianFiles {
  /** Holds the files of all packages. */
  root: string;
  packages: LockedPackages;
  /** The name of the package that a file is from, by its path below `root`. */
  owners: ReadonlyMap<string, string>;
}

/** Unpacks Debian 12's `names` and their libraries into the empty directory `dir`. For tools of tests: it has no lock. */
export function debianFiles(dir: string, names: readonly string[], architecture: string): DebianFiles {
  const archive = new DebianArchive(dir, architecture, { codename: 'bookworm' });
  return unpack(dir, archive, archive.newest(names));
}

/** The locked packages, while the archive has them all. Debian removes a version soon after it has a newer one. */
export function choosePackages(
  archive: DebianArchive,
  names: readonly string[],
  locked: LockedPackages,
  { isLocked, warn }: LockPolicy,
): LockedPackages {
  const unlocked = names.filter((name) => !locked[name]);
  if (unlocked.length > 0) throw new Error(`programs.lock.json lacks ${unlocked.join(', ')}: run npm run lock`);

  const lacking = archive.lacking(locked);
  if (lacking.length === 0) return locked;

  const problem = `the Debian mirrors lack these versions of programs.lock.json: ${lacking.join(', ')}`;
  if (isLocked) throw new Error(`${problem}. Run npm run lock, or use a snapshot: see docs/contributing/bundled-programs.md`);
  warn(
    `${problem}. This build takes the mirrors' newest versions, so it differs from a release. To update the lock: npm run lock`,
  );
  // All of them, since a newer program may need newer libraries.
  return archive.newest(names);
}

export function unpack(dir: string, archive: DebianArchive, packages: LockedPackages): DebianFiles {
  const downloads = join(dir, 'packages');
  const root = join(dir, 'root');
  archive.download(packages, downloads);
  mkdirSync(root);

  const owners = new Map<string, string>();
  for (const file of readdirSync(downloads).sort()) {
    const name = file.replace(/_.*/, '');
    if (hash('sha256', readFileSync(join(downloads, file))) !== packages[name]?.sha256)
      throw new Error(`${file} does not have the hash in programs.lock.json: the mirror or the lock is damaged`);

    const script = 'dpkg-deb --fsys-tarfile "$1" | tar --extract --verbose --keep-directory-symlink --directory "$2"';
    for (const path of output('sh', ['-c', script, 'sh', join(downloads, file), root]).split('\n'))
      owners.set(path.replace(/^\.\//, ''), name);
  }
  return { root, packages, owners };
}
