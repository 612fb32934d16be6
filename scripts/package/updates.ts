/** Finds the newest versions of the bundled programs. A new major version is the maintainer's decision. */
import { spawnSync } from 'node:child_process';
import { type DebianArchive, output } from './debian-archive.ts';
import { createArguments } from './gitops-programs.ts';
import type { CondaBuild, CondaProgram, LockedPackages } from './lock-file.ts';
import type { Architecture } from './tree.ts';

/** Refuses downgrades: a stale mirror must not take a fix away. */
export function newestDebian(archive: DebianArchive, names: readonly string[], locked: LockedPackages): LockedPackages {
  const packages = archive.newest(names);
  for (const [name, { version, sha256 }] of Object.entries(packages)) {
    const before = locked[name];
    if (!before || before.sha256 === sha256) continue;
    if (spawnSync('dpkg', ['--compare-versions', version, 'gt', before.version]).status === 0) continue;

    const fix = 'use a current mirror, or delete the entry from programs.lock.json to accept it';
    throw new Error(`the mirror's ${name} ${version} differs from the locked ${before.version}, and is not newer: ${fix}`);
  }
  return packages;
}

/** `prefix` is an unused path. */
export function newestConda(locked: CondaProgram, prefix: string): CondaProgram {
  const range = `${locked.package}>=${locked.version},<${Number.parseInt(locked.version, 10) + 1}`;
  const amd64 = solve(range, 'amd64', prefix);
  if (!amd64) throw new Error(`conda-forge has no ${range}: use a current mirror`);

  const { version } = amd64;
  // A mirror without arm64 builds must not remove what another one has found.
  const known = version === locked.version ? locked.builds.arm64 : undefined;
  const arm64 = solve(`${locked.package}==${version}`, 'arm64', prefix)?.build ?? known;
  return { package: locked.package, version, builds: { amd64: amd64.build, ...(arm64 && { arm64 }) } };
}

interface Solution {
  solver_problems?: string[];
  actions?: { LINK: (CondaBuild & { version: string })[] };
}

/** Undefined if the mirror has no such package. */
function solve(spec: string, architecture: Architecture, prefix: string): { version: string; build: CondaBuild } | undefined {
  const words = [...createArguments(spec, architecture, prefix), '--dry-run', '--json'];
  const { stdout, stderr, error } = spawnSync('micromamba', words, { encoding: 'utf8' });
  if (error) throw new Error('cannot run micromamba: install it', { cause: error });

  const solution = JSON.parse(stdout || '{}') as Solution;
  if (solution.solver_problems) return undefined;
  const [found] = solution.actions?.LINK ?? [];
  if (!found) throw new Error(`micromamba cannot look up ${spec}: ${stderr || stdout}`);
  return { version: found.version, build: { build: found.build, sha256: found.sha256 } };
}

/** The newest version that all of these npm packages have. */
export function newestNpm(names: readonly string[], locked: string): string {
  const lists = names.map((name) => {
    const found = JSON.parse(output('npm', ['view', `${name}@^${locked}`, 'version', '--json'])) as string | string[];
    return [found].flat();
  });
  const shared = lists.flat().filter((version) => lists.every((list) => list.includes(version)));
  return shared.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })).at(-1) ?? locked;
}
