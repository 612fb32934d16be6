/**
 * Unpacks the locked haproxy into programs/ of this checkout, unless it is there. Needs no root, and installs nothing on the host.
 * Without Debian's archive, one of the host or of an earlier lock must do.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../src/lib/errors.ts';
import { haproxyFix, haproxyMissing, haproxyProbe } from '../src/network/ingress/haproxy-program.ts';
import { DebianArchive } from './package/debian-archive.ts';
import { choosePackages, unpack } from './package/debian-files.ts';
import { addHaproxy, haproxyEntries, removeHaproxy } from './package/haproxy.ts';
import { lockFile, preferLock, readLock } from './package/lock-file.ts';
import { licenseTextsPackage } from './package/notices.ts';

const programs = join(import.meta.dirname, '../programs');
const architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
const changedMs = (file: string) => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? -1;
const isCurrent = () => changedMs(join(programs, 'haproxy')) >= changedMs(lockFile);
const hasHaproxy = (path: string) => spawnSync('/bin/sh', haproxyProbe, { env: { PATH: path } }).status === 0;

function fetchHaproxy(work: string): void {
  const names = ['haproxy', licenseTextsPackage];
  const archive = new DebianArchive(work, architecture, { only: names });
  const needed = archive.newest(names);
  const locked = Object.entries(readLock().debian[architecture]).filter(([name]) => needed[name]);
  const packages = choosePackages(archive, names, Object.fromEntries(locked), preferLock);

  addHaproxy(work, architecture, unpack(work, archive, packages));
  if (!hasHaproxy(work)) throw new Error(`Debian's ${packages.haproxy?.version} does not run on this host`);
  // Another run may have been faster, and its haproxy be in use.
  if (isCurrent()) return;
  spawnSync('sync', ['--file-system', work]);
  removeHaproxy(programs);
  for (const name of haproxyEntries) renameSync(join(work, name), join(programs, name));
}

if (!isCurrent()) {
  let work: string | undefined;
  try {
    if (spawnSync('apt-get', ['--version']).error) throw new Error('this host has no apt');
    console.error("== fetching haproxy from Debian's archive; nothing is installed on the host");
    mkdirSync(programs, { recursive: true });
    work = mkdtempSync(join(programs, '.new-'));
    fetchHaproxy(work);
  } catch (error) {
    const isUsable = hasHaproxy(`${programs}:${process.env.PATH}`);
    const consequence = isUsable
      ? 'The one that is installed is used'
      : `Ingresses need it, and ${haproxyMissing}: ${haproxyFix}`;
    console.error(`kontiki: cannot fetch haproxy: ${errorMessage(error)}. ${consequence}`);
    if (!isUsable) process.exitCode = 1;
  } finally {
    if (work) rmSync(work, { recursive: true });
  }
}
