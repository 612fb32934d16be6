/** The kubectl versions of tier 2. One directory has them all, as `kubectl.1.27` and so on, and one also as `kubectl`. */
import { existsSync, linkSync, mkdirSync, realpathSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { errorMessage } from '../../src/lib/errors.ts';
import { condaPrograms } from './conda.ts';

/** Relative to the checkout. */
export const kubectlDir = 'node_modules/.cache/kubectl';

/** Partial mirrors of conda-forge lack these. The host's own serve too, and without any the tests begin with the next version. */
const optionalVersions = ['1.27', '1.28'];
/** The last one that is linked statically. Tests copy `kubectl` to hosts without a C library. */
const plainRelease = '1.32.3';
const releases = ['1.29.4', '1.30.3', '1.31.4', plainRelease, '1.33.4'];

const versionOf = (release: string) => release.split('.', 2).join('.');
const fromConda = async (release: string) => join(await condaPrograms(`kubernetes-client=${release}`), 'kubectl');

/** The `kubectl` on PATH, with links resolved. */
function plainKubectl(): string | undefined {
  const candidates = (process.env.PATH ?? '').split(delimiter).map((dir) => join(dir, 'kubectl'));
  const found = candidates.find(existsSync);
  return found && realpathSync(found);
}

/** The files beside the `kubectl` on PATH, by version, oldest first. */
function kubectlsByVersion(): Map<string, string> {
  const plain = plainKubectl();
  if (!plain) return new Map();

  const versions = [...optionalVersions, ...releases.map(versionOf)];
  const files = versions.map((version) => [version, join(dirname(plain), `kubectl.${version}`)] as const);
  return new Map(files.filter(([, file]) => existsSync(file)));
}

/** Those files, or else the plain `kubectl`, which is enough for long tests and benchmarks. Throws if there is none. */
export function kubectls(): string[] {
  const plain = plainKubectl();
  if (!plain) throw new Error('these tests need the stock kubectl on PATH');

  const files = [...kubectlsByVersion().values()];
  return files.length > 0 ? files : [plain];
}

/** By default the newest. Throws if it is missing. */
export function kubectlFile(version?: string): string {
  const file = version ? kubectlsByVersion().get(version) : kubectls().at(-1);
  if (!file) throw new Error(`this test needs kubectl ${version}; run it with npm test, which installs that`);
  return file;
}

/** Oldest first. Throws if there is none, so that no loop over them passes without running. */
export function kubectlVersions(): string[] {
  const versions = [...kubectlsByVersion().keys()];
  if (versions.length === 0)
    throw new Error('this test needs several kubectl versions; run it with npm test, which installs them');
  return versions;
}

export const oldestAndNewest = (all: string[]): string[] => all.filter((_, index) => index === 0 || index === all.length - 1);

/** Fills `kubectlDir`. Resolves with a note for each optional version that is missing, and rejects for any other. */
export async function installKubectls(): Promise<string[]> {
  mkdirSync(kubectlDir, { recursive: true });
  for (const release of releases) link(await fromConda(release), `kubectl.${versionOf(release)}`, symlinkSync);
  // A hard link, since the others are looked for beside its real path.
  link(await fromConda(plainRelease), 'kubectl', linkSync);

  const notes: string[] = [];
  for (const version of optionalVersions) {
    try {
      link(kubectlsByVersion().get(version) ?? (await fromConda(version)), `kubectl.${version}`, symlinkSync);
    } catch (error) {
      rmSync(join(kubectlDir, `kubectl.${version}`), { force: true });
      notes.push(`skipped kubectl ${version}; to test it, put kubectl.${version} beside your kubectl: ${errorMessage(error)}`);
    }
  }
  return notes;
}

/** Leaves a correct link alone: another run may be using it. */
function link(target: string, name: string, create: (target: string, path: string) => void): void {
  const path = join(kubectlDir, name);
  if (statSync(path, { throwIfNoEntry: false })?.ino === statSync(target).ino) return;

  rmSync(path, { force: true });
  create(target, path);
}
