/** The folder that every package holds: the launcher, the build, and what it needs of npm's packages for one processor. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, cpSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };

/** The names of processors at Debian, and in Node.js. */
export const cpus = { amd64: 'x64', arm64: 'arm64' } as const;
export type Architecture = keyof typeof cpus;

/** Files of npm's packages that nobody needs: sources, programs for other machines, and what is for developers. */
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

/** `modules` is a folder of npm's packages as npm has installed them. */
export function removeNeedless(modules: string, architecture: Architecture): void {
  for (const path of globSync(needless(cpus[architecture]), { cwd: modules }))
    rmSync(join(modules, path), { recursive: true, force: true });
}

/** Makes the tree in `dir`, of the build in `dist` and of npm's packages in the lock file. */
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
    // What is for the checkout alone: npm would ask whoever installs the package to allow its scripts.
    const { scripts, devDependencies, overrides, ...rest } = manifest;
    writeFileSync(join(dir, 'package.json'), `${JSON.stringify({ ...rest, version }, undefined, 2)}\n`);
  } finally {
    rmSync(staging, { recursive: true });
  }
}
