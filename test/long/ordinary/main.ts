/**
 * `npm run test:long -- ordinary`: see docs/contributing/ordinary-cluster.md. Builds what needs the package mirrors, then starts run.ts
 * in namespaces of its own, so that no process, mount or route outlives it.
 */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import { readLock } from '../../../scripts/package/lock-file.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import { condaPrograms } from '../../support/conda.ts';
import { previousRelease } from '../../support/programs.ts';
import { ownBinary } from '../../support/single-binary.ts';
import { layersOf } from '../applications/debian-images.ts';
import { removeCgroup } from '../package/namespace-host.ts';
import { nextBinary, releasedBinary } from './binaries.ts';
import { say } from './commands.ts';
import { hostRoot, images } from './images.ts';
import type { Plan } from './run.ts';
import { steps } from './steps/all.ts';

function refuse(problem: string): never {
  console.error(`kontiki: ${problem}
usage: npm run test:long -- ordinary [--from-previous | --on-previous] [--strict] [STEP…]
STEP: ${Object.keys(steps).join(', ')}`);
  process.exit(2);
}

function readArguments() {
  const flag = { type: 'boolean', default: false } as const;
  const options = { 'from-previous': flag, 'on-previous': flag, strict: flag };
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    refuse(errorMessage(error));
  }
}

/** The workstation's environment has nothing of the caller's, such as a proxy or a kubeconfig. */
async function workstation(dir: string): Promise<NodeJS.ProcessEnv> {
  const helm = readLock().conda.helm!;
  const specs = ['kubernetes-client=1.34.3', `${helm.package}=${helm.version}`, 'minio-server'];
  const programs = await Promise.all(specs.map(condaPrograms));

  mkdirSync(join(dir, 'bin'));
  const path = [join(dir, 'bin'), ...programs, '/usr/sbin:/usr/bin:/sbin:/bin'];
  return { HOME: dir, KONTIKI_CACHE: join(dir, 'unpacked'), PATH: path.join(':') };
}

const { values, positionals } = readArguments();
const { 'from-previous': isUpgraded, 'on-previous': isOnPrevious } = values;
const isPreviousRelease = isUpgraded || isOnPrevious;
if (isUpgraded && isOnPrevious) refuse('--from-previous and --on-previous exclude each other');
for (const name of positionals) if (!Object.hasOwn(steps, name)) refuse(`unknown step "${name}"`);

// Not below /tmp, which may be in memory.
const dir = mkdtempSync('/var/tmp/ktk-ordinary-');
// The signal also ends the children, and the clean-up below must still run.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => undefined);
try {
  say('building the images and the single binaries');
  hostRoot();
  for (const image of images) layersOf(image);
  const current = await ownBinary(dir);

  const plan: Plan = {
    binary: isPreviousRelease ? releasedBinary(previousRelease) : current,
    isPreviousRelease,
    nextBinary: isPreviousRelease ? current : nextBinary(dir),
    comparesReleases: isUpgraded,
    isStrict: values.strict || isOnPrevious,
    steps: positionals.length > 0 || isUpgraded ? positionals : Object.keys(steps),
  };
  const namespaces = ['--net', '--mount', '--pid', '--mount-proc', '--kill-child'];
  const command = [process.execPath, ...process.execArgv, join(import.meta.dirname, 'run.ts'), JSON.stringify(plan)];
  const { status } = spawnSync('unshare', [...namespaces, ...command], {
    cwd: dir,
    env: await workstation(dir),
    stdio: 'inherit',
  });
  process.exitCode = status ?? 1;
} finally {
  for (const cgroup of globSync(`/sys/fs/cgroup/*/${basename(dir)}-*`)) await removeCgroup(cgroup);
  for (const name of readdirSync(dir)) if (!name.endsWith('.log')) rmSync(join(dir, name), { recursive: true });
  if (process.exitCode) console.log(`logs: ${dir}`);
  else rmSync(dir, { recursive: true });
}
