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

const released = join(import.meta.dirname, '../system/released');
const archiveOf = (release: string) => join(released, release, 'program.tar.zst');
/**
 * The releases whose build is available. That of e16c4e04 includes a fix without which new kernels reject its Service rules
 * (e0efc524).
 */
export const releases = readdirSync(released).filter((name) => existsSync(archiveOf(name)));

/** Unpacks a release into the new directory `targetDir`, and returns its launcher. */
export function unpackRelease(release: string, targetDir: string): string {
  mkdirSync(join(targetDir, 'dist'), { recursive: true });
  execFileSync('tar', ['-C', join(targetDir, 'dist'), '--zstd', '-xf', archiveOf(release)]);
  return addLauncher(targetDir);
}

/** Copies the build into the new directory `targetDir`, where it reports `otherVersion`, and returns its launcher. */
export function copyAsVersion(otherVersion: string, targetDir: string): string {
  cpSync('dist', join(targetDir, 'dist'), { recursive: true });
  const own = /(?<=name:"kontiki",version:")[^"]+/;
  const files = globSync(join(targetDir, 'dist/*.js')).filter((file) => own.test(readFileSync(file, 'utf8')));
  if (files.length === 0) throw new Error('the built program does not hold its version');
  for (const file of files) writeFileSync(file, readFileSync(file, 'utf8').replace(own, otherVersion));
  return addLauncher(targetDir);
}

function addLauncher(targetDir: string): string {
  for (const file of ['kontiki', 'package.json']) copyFileSync(file, join(targetDir, file));
  symlinkSync(resolve('node_modules'), join(targetDir, 'node_modules'));
  return join(targetDir, 'kontiki');
}
