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
/** The releases whose build is available. */
export const releases = readdirSync(released).filter((name) => existsSync(archiveOf(name)));

/** Unpacks a release into the new directory `targetDir`, and returns its launcher. */
export function unpackRelease(release: string, targetDir: string): string {
  mkdirSync(join(targetDir, 'dist'), { recursive: true });
  execFileSync('tar', ['-C', join(targetDir, 'dist'), '--zstd', '-xf', archiveOf(release)]);
  if (release === '1061250c') fixServiceRule(join(targetDir, 'dist/agent.js'));
  return addLauncher(targetDir);
}

/** Linux 7 rejects this IPv4 rule, so no node would become Ready. The archive of e16c4e04 already has the fix (e0efc524). */
function fixServiceRule(agentFile: string): void {
  const rejected = /\$\{service\} \. ip saddr(?= != @guarded_for)/;
  writeFileSync(agentFile, readFileSync(agentFile, 'utf8').replace(rejected, 'ip daddr . ip protocol . th dport . ip saddr'));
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
