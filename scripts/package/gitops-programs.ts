/** kustomize and Helm, which GitOps runs. Debian 12 has neither, so micromamba fetches conda-forge's builds. */
import { execFileSync } from 'node:child_process';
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
import type { Architecture } from './tree.ts';

export const gitOpsPrograms = [
  { name: 'kustomize', package: 'kustomize', version: '5.8.1' },
  { name: 'helm', package: 'kubernetes-helm', version: '4.2.0' },
];

const platforms = { amd64: 'linux-64', arm64: 'linux-aarch64' };

interface CondaRecord {
  build: string;
  license: string;
  sha256: string;
  extracted_package_dir: string;
}

/** Puts the programs into programs/ of `tree`, with their licenses. Returns their CycloneDX components. */
export function addGitOpsPrograms(tree: string, architecture: Architecture): object[] {
  if (process.env.KONTIKI_WITHOUT_GITOPS_PROGRAMS) return [];
  const work = mkdtempSync(join(tmpdir(), 'kontiki-conda-'));
  const [prefix, platform] = [join(work, 'prefix'), platforms[architecture]];
  try {
    const specs = gitOpsPrograms.map((one) => `${one.package}==${one.version}`);
    const options = ['--quiet', '--yes', '--no-deps', '--override-channels', '--channel=conda-forge', `--platform=${platform}`];
    try {
      execFileSync('micromamba', ['create', ...options, '--prefix', prefix, ...specs], {
        stdio: ['ignore', 'ignore', 'inherit'],
      });
    } catch (cause) {
      const fix = 'install micromamba, or set KONTIKI_WITHOUT_GITOPS_PROGRAMS=1 for a package whose nodes need them on PATH';
      throw new Error(`cannot fetch ${specs.join(' and ')} for ${platform}: ${fix}`, { cause });
    }
    mkdirSync(join(tree, 'programs'));
    return gitOpsPrograms.map(({ name, package: id, version }) => {
      const [file = ''] = globSync(join(prefix, `conda-meta/${id}-${version}-*.json`));
      const { build, license, sha256, extracted_package_dir: unpacked } = JSON.parse(readFileSync(file, 'utf8')) as CondaRecord;
      // The copy in the prefix may have the prefix written into it, which differs between builds.
      copyFileSync(join(unpacked, 'bin', name), join(tree, 'programs', name));
      chmodSync(join(tree, 'programs', name), 0o755);
      cpSync(join(unpacked, 'info/licenses'), join(tree, 'programs/licenses', name), { recursive: true });
      return {
        type: 'application',
        name,
        version,
        description: `programs/licenses/${name} has its license and those of its libraries`,
        licenses: [{ expression: license }],
        hashes: [{ alg: 'SHA-256', content: sha256 }],
        purl: `pkg:conda/${id}@${version}?build=${build}&channel=conda-forge&subdir=${platform}`,
      };
    });
  } finally {
    rmSync(work, { recursive: true });
  }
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
  const headers = Array.from({ length: elf.readUInt16LE(56) }, (_, index) => Number(elf.readBigUInt64LE(32)) + 56 * index);
  const interpreter = headers.find((at) => elf.readUInt32LE(at) === 3);
  if (interpreter === undefined) return [];
  elf.writeBigUInt64LE(BigInt(elf.length), interpreter + 8);
  elf.writeBigUInt64LE(BigInt(placeholder.length + 1), interpreter + 32);
  writeFileSync(join(tree, program), Buffer.concat([elf, Buffer.from(`${placeholder}\0`)]));
  return [`${elf.length} ${program} ${loader}\n`];
}
