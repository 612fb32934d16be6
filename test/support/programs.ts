/** Other versions of Kontiki, to run alongside this checkout's. They use its Node.js and native add-ons. */
import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';

/** Has a directory for each release, named by its commit. */
export const releasedDir = join(import.meta.dirname, '../system/released');
export const programArchiveOf = (release: string): string => join(releasedDir, release, 'program.tar.zst');
/** The only release that shares a cluster with this build, and whose program is kept. */
export const previousRelease = readdirSync(releasedDir).find((name) => existsSync(programArchiveOf(name)))!;

/** Unpacks it into the new directory `targetDir`, and returns its launcher. */
export function unpackPreviousRelease(targetDir: string): string {
  mkdirSync(join(targetDir, 'dist'), { recursive: true });
  execFileSync('tar', ['-C', join(targetDir, 'dist'), '--zstd', '-xf', programArchiveOf(previousRelease)]);
  return addLauncher(targetDir);
}

/** Copies the build into the new directory `targetDir`, where it reports `otherVersion`, and returns its launcher. */
export function copyAsVersion(otherVersion: string, targetDir: string): string {
  cpSync('dist', join(targetDir, 'dist'), { recursive: true });
  setVersion(join(targetDir, 'dist'), otherVersion);
  return addLauncher(targetDir);
}

/** Makes the build in `distDir` report `otherVersion`. */
export function setVersion(distDir: string, otherVersion: string): void {
  const own = /(?<=name:"kontiki",version:")[^"]+/;
  const files = globSync(join(distDir, '*.js')).filter((file) => own.test(readFileSync(file, 'utf8')));
  if (files.length === 0) throw new Error('the built program does not hold its version');
  for (const file of files) writeFileSync(file, readFileSync(file, 'utf8').replace(own, otherVersion));
}

function addLauncher(targetDir: string): string {
  for (const file of ['kontiki', 'package.json']) copyFileSync(file, join(targetDir, file));
  symlinkSync(resolve('node_modules'), join(targetDir, 'node_modules'));
  return join(targetDir, 'kontiki');
}
