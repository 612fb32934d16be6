/**
 * Ends with 0 when node_modules holds what the lock file wants on this host. `npm ci` would take minutes to install the same again. Runs with
 * any Node.js, before ours is installed.
 */
import { readFileSync } from 'node:fs';

const packagesIn = (file) => JSON.parse(readFileSync(file, 'utf8')).packages;
const fits = (names, own) => !names || [names].flat().includes(own);

const wanted = packagesIn('package-lock.json');
/** What npm has installed, as it wrote it down. */
const installed = packagesIn('node_modules/.package-lock.json');
const same = Object.entries(wanted).every(
  ([path, { integrity, cpu, os, libc }]) =>
    path === '' ||
    (installed[path]
      ? installed[path].integrity === integrity
      : !fits(cpu, process.arch) || !fits(os, process.platform) || !fits(libc, 'glibc')),
);
process.exit(same && Object.keys(installed).every((path) => path in wanted) ? 0 : 1);
