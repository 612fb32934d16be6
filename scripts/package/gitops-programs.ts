/** kustomize and Helm, which GitOps runs. Debian 12 has neither, so micromamba fetches conda-forge's builds. */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installPages } from '../../src/cluster/gitops/linux/find-program.ts';
import { segmentHeader, segmentTypes } from './elf.ts';
import { type GoModule, goModules } from './go-modules.ts';
import type { CondaProgram, Lock, LockPolicy } from './lock-file.ts';
import type { Architecture } from './tree.ts';

const platforms = { amd64: 'linux-64', arm64: 'linux-aarch64' };
const optOut = 'set KONTIKI_WITHOUT_GITOPS_PROGRAMS=1 for a package whose nodes need kustomize and Helm on PATH';

export interface GoProgram {
  name: string;
  version: string;
  license: string;
  /** Of the conda package. */
  sha256: string;
  purl: string;
  modules: GoModule[];
}

interface CondaRecord {
  name: string;
  version: string;
  build: string;
  subdir: string;
  license: string;
  sha256: string;
  extracted_package_dir: string;
}

/**
 * Puts the programs into programs/ of `tree`, with their licenses. Mirrors often lack arm64 builds: such a program is left out, and
 * programs/NAME.missing says how to get it. A locked build has exactly the builds that the lock has.
 */
export function addGitOpsPrograms(
  tree: string,
  architecture: Architecture,
  programs: Lock['conda'],
  { isLocked, warn }: LockPolicy,
): GoProgram[] {
  if (process.env.KONTIKI_WITHOUT_GITOPS_PROGRAMS) {
    if (isLocked) throw new Error('a locked build includes kustomize and Helm: unset KONTIKI_WITHOUT_GITOPS_PROGRAMS');
    return [];
  }
  const work = mkdtempSync(join(tmpdir(), 'kontiki-conda-'));
  mkdirSync(join(tree, 'programs'), { recursive: true });

  try {
    return Object.entries(programs).flatMap(([name, program]) => {
      const isInLock = architecture in program.builds;
      const record = isInLock || !isLocked ? fetchProgram(program, architecture, join(work, name)) : undefined;
      if (record && !isInLock) warn(`programs.lock.json has no hash of ${name} for ${architecture}: run npm run lock`);
      if (record) return [addProgram(tree, name, record)];

      const failure = `cannot fetch ${name} ${program.version} for ${architecture}: try again`;
      if (isLocked && isInLock) throw new Error(failure);
      if (architecture === 'amd64') throw new Error(`${failure}, or ${optOut}`);

      const fix = `To use it in GitOps, install it on PATH on all control-plane nodes: ${installPages[name]}`;
      const notice = `The ${architecture} packages lack ${name} ${program.version}, which could not be fetched. ${fix}`;
      writeFileSync(join(tree, 'programs', `${name}.missing`), `${notice}\n`);
      warn(notice);
      return [];
    });
  } finally {
    rmSync(work, { recursive: true });
  }
}

/** For micromamba. */
export function createArguments(spec: string, architecture: Architecture, prefix: string): string[] {
  const source = ['--override-channels', '--channel=conda-forge', `--platform=${platforms[architecture]}`];
  return ['create', '--yes', '--no-deps', ...source, '--prefix', prefix, spec];
}

/** Undefined if micromamba fails; it prints the reason. */
function fetchProgram(
  { package: id, version, builds }: CondaProgram,
  architecture: Architecture,
  prefix: string,
): CondaRecord | undefined {
  const locked = builds[architecture];
  const spec = locked ? `${id}==${version}=${locked.build}` : `${id}==${version}`;
  const { status, signal, error } = spawnSync('micromamba', [...createArguments(spec, architecture, prefix), '--quiet'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  if (error) throw new Error(`cannot run micromamba: install it, or ${optOut}`, { cause: error });
  if (signal) throw new Error(`micromamba was killed by ${signal}`);
  if (status !== 0) return undefined;

  const [file = ''] = globSync(join(prefix, `conda-meta/${id}-${version}-*.json`));
  const record = JSON.parse(readFileSync(file, 'utf8')) as CondaRecord;
  // micromamba has verified the download against this hash.
  if (locked && record.sha256 !== locked.sha256)
    throw new Error(`${spec} does not have the hash in programs.lock.json: the mirror or the lock is damaged`);
  return record;
}

function addProgram(tree: string, name: string, record: CondaRecord): GoProgram {
  const { version, build, subdir, license, sha256, extracted_package_dir: unpacked } = record;
  const file = join(tree, 'programs', name);

  // The copy in the prefix may have the prefix written into it, which differs between builds.
  copyFileSync(join(unpacked, 'bin', name), file);
  chmodSync(file, 0o755);
  cpSync(join(unpacked, 'info/licenses'), join(tree, 'programs/licenses', name), { recursive: true });

  const purl = `pkg:conda/${record.name}@${version}?build=${build}&channel=conda-forge&subdir=${subdir}`;
  return { name, version, license, sha256, purl, modules: goModules(readFileSync(file), version) };
}

/** Runs `pack` while `tree` has helm.xz in place of Helm, which makes the single binary 6 MB smaller. unpack.sh decompresses it. */
export function withHelmCompressed<T>(tree: string, pack: () => T): T {
  const helm = join(tree, 'programs/helm');
  if (!existsSync(helm)) return pack();
  const content = readFileSync(helm);
  execFileSync('xz', ['--threads=1', '-6', helm], { env: { PATH: process.env.PATH } });
  try {
    return pack();
  } finally {
    rmSync(`${helm}.xz`);
    writeFileSync(helm, content, { mode: 0o755 });
  }
}

/**
 * kustomize needs no library, but names glibc's loader, which some hosts lack. patchelf breaks it, so this appends `placeholder` and points the ELF
 * header PT_INTERP at it. Returns the lines for tools/places. Helm is fully static.
 */
export function reserveLoaderPath(tree: string, placeholder: string, loader: string): string[] {
  const program = 'programs/kustomize';
  if (!existsSync(join(tree, program))) return [];
  const elf = readFileSync(join(tree, program));
  const interpreter = segmentHeader(elf, segmentTypes.interpreter);
  if (interpreter === undefined) return [];
  elf.writeBigUInt64LE(BigInt(elf.length), interpreter + 8);
  elf.writeBigUInt64LE(BigInt(placeholder.length + 1), interpreter + 32);
  writeFileSync(join(tree, program), Buffer.concat([elf, Buffer.from(`${placeholder}\0`)]));
  return [`${elf.length} ${program} ${loader}\n`];
}
