/** The Debian packages from which Kontiki's packages take files. */
import { DebianArchive } from './debian-archive.ts';
import { choosePackages, type DebianFiles, unpack } from './debian-files.ts';
import { imagePackages } from './image.ts';
import { type LockPolicy, readLock } from './lock-file.ts';
import { licenseTextsPackage } from './notices.ts';
import { toolPackages } from './tools.ts';
import type { Architecture } from './tree.ts';

/** The lock also has their libraries. */
export const bundledPackages = [...toolPackages, ...imagePackages, licenseTextsPackage];

/** Unpacks them into the empty directory `dir`. */
export function bundledFiles(dir: string, architecture: Architecture, policy: LockPolicy): DebianFiles {
  const archive = new DebianArchive(dir, architecture);
  return unpack(dir, archive, choosePackages(archive, bundledPackages, readLock().debian[architecture], policy));
}
