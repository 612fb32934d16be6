/** The directory tree in every package: the launcher, the build, the manual, and the npm dependencies for one architecture. */

import { execFileSync } from 'node:child_process';
import { copyFileSync, cpSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { copyDocs } from './docs.ts';
import { isLicenseFile } from './npm-libraries.ts';

/** Debian's architecture names, mapped to Node.js'. */
export const cpus = { amd64: 'x64', arm64: 'arm64' } as const;
export type Architecture = keyof typeof cpus;
export const architectures = Object.keys(cpus) as Architecture[];

/** Unneeded files of npm packages: sources, binaries for other platforms, and development files. */
const needless = (cpu: string) => [
  ...[
    '.package-lock.json',
    '.bin',
    'node-linux-*/{include,share,README.md,CHANGELOG.md}',
    'napi-macros',
    '**/test',
    '**/*.{md,d.ts,map}',
  ],
  ...['classic-level/{deps,binding.cc,binding.gyp}', `classic-level/prebuilds/!(linux-${cpu})`, '**/*.musl.node'],
];

/** `modules` is a node_modules directory as npm has installed it. */
export function removeNeedless(modules: string, architecture: Architecture): void {
  for (const path of globSync(needless(cpus[architecture]), { cwd: modules }))
    if (!isLicenseFile(basename(path))) rmSync(join(modules, path), { recursive: true, force: true });
}

/** Builds the tree in `dir` from the build in `dist` and the npm packages in the lock file. */
export function makeTree(dir: string, architecture: Architecture, dist: string, version: string): void {
  const cpu = cpus[architecture];
  const staging = mkdtempSync(join(tmpdir(), 'kontiki-tree-'));
  try {
    for (const file of ['package.json', 'package-lock.json', '.npmrc']) copyFileSync(file, join(staging, file));
    // The lock file refers to it.
    cpSync('scripts/no-msgpackr-extract', join(staging, 'scripts/no-msgpackr-extract'), { recursive: true });
    const platform = ['--os=linux', `--cpu=${cpu}`, '--libc=glibc'];
    const quiet = ['--ignore-scripts', '--prefer-offline', '--no-progress', '--loglevel=error'];
    execFileSync('npm', ['ci', '--omit=dev', ...platform, ...quiet], { cwd: staging, stdio: ['ignore', 'ignore', 'inherit'] });
    const modules = join(staging, 'node_modules');
    removeNeedless(modules, architecture);
    mkdirSync(dir, { recursive: true });
    cpSync(modules, join(dir, 'node_modules'), { recursive: true, verbatimSymlinks: true });
    cpSync(dist, join(dir, 'dist'), { recursive: true });
    for (const file of ['kontiki', 'LICENSE']) copyFileSync(file, join(dir, file));
    copyDocs(dir);
    // Drops checkout-only fields: npm would ask users to allow the package's scripts.
    const { scripts, devDependencies, ...rest } = manifest;
    writeFileSync(join(dir, 'package.json'), `${JSON.stringify({ ...rest, version }, undefined, 2)}\n`);
  } finally {
    rmSync(staging, { recursive: true });
  }
}
