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

/** Unpacks a release into the new directory `place`, and returns its launcher. */
export function unpackRelease(release: string, place: string): string {
  mkdirSync(join(place, 'dist'), { recursive: true });
  execFileSync('tar', ['-C', join(place, 'dist'), '--zstd', '-xf', archiveOf(release)]);
  return addLauncher(place);
}

/** Copies the build into the new directory `place`, where it reports `otherVersion`, and returns its launcher. */
export function copyAsVersion(otherVersion: string, place: string): string {
  cpSync('dist', join(place, 'dist'), { recursive: true });
  const own = /(?<=name:"kontiki",version:")[^"]+/;
  const files = globSync(join(place, 'dist/*.js')).filter((file) => own.test(readFileSync(file, 'utf8')));
  if (files.length === 0) throw new Error('the built program does not hold its version');
  for (const file of files) writeFileSync(file, readFileSync(file, 'utf8').replace(own, otherVersion));
  return addLauncher(place);
}

function addLauncher(place: string): string {
  for (const file of ['kontiki', 'package.json']) copyFileSync(file, join(place, file));
  symlinkSync(resolve('node_modules'), join(place, 'node_modules'));
  return join(place, 'kontiki');
}
