/** programs.lock.json: the versions and hashes of the programs that the packages bundle. See docs/contributing/bundled-programs.md. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Architecture } from './tree.ts';

export const lockFile = join(import.meta.dirname, '../../programs.lock.json');

export interface LockedPackage {
  version: string;
  /** The number of its Debian release, if that is not the bundled one. */
  release?: string;
  /** Of the .deb. */
  sha256: string;
  /** Source packages as NAME=VERSION: its own, then those that are compiled into it. */
  sources: string[];
}

export type LockedPackages = Record<string, LockedPackage>;

export interface CondaBuild {
  build: string;
  sha256: string;
}

export interface CondaProgram {
  package: string;
  version: string;
  /** Mirrors often lack arm64 builds. */
  builds: Partial<Record<Architecture, CondaBuild>>;
}

export interface Lock {
  conda: Record<string, CondaProgram>;
  debian: Record<Architecture, LockedPackages>;
  /** By NAME=VERSION, the hash of the .dsc, which has those of the source package's other files. */
  sources: Record<string, string>;
}

export const readLock = (): Lock => JSON.parse(readFileSync(lockFile, 'utf8')) as Lock;

/** What a build does when it cannot follow the lock. */
export interface LockPolicy {
  /** It fails. Otherwise it warns, and takes what is available. */
  isLocked: boolean;
  warn(line: string): void;
}

export const preferLock: LockPolicy = { isLocked: false, warn: (line) => console.error(`kontiki: warning: ${line}`) };

/** One line for each entry that differs. */
export function lockChanges(before: Lock, after: Lock): string[] {
  const [old, now] = [entriesOf(before), entriesOf(after)];
  return [...new Set([...old.keys(), ...now.keys()])]
    .filter((name) => JSON.stringify(old.get(name)) !== JSON.stringify(now.get(name)))
    .map((name) => `${name}: ${old.get(name)?.version ?? 'none'} -> ${now.get(name)?.version ?? 'none'}`);
}

function entriesOf({ conda, debian, sources }: Lock): Map<string, { version: string; sha256: string }> {
  const entries = new Map<string, { version: string; sha256: string }>();
  for (const [name, { version, builds }] of Object.entries(conda)) {
    for (const [architecture, { build, sha256 }] of Object.entries(builds))
      entries.set(`${name}:${architecture}`, { version: `${version} ${build}`, sha256 });
  }
  for (const [architecture, packages] of Object.entries(debian)) {
    for (const [name, locked] of Object.entries(packages)) entries.set(`${name}:${architecture}`, locked);
  }
  for (const [name, sha256] of Object.entries(sources)) entries.set(`source ${name}`, { version: sha256.slice(0, 12), sha256 });
  return entries;
}
