/** Debian's archive for one architecture, through an apt with its own state. The host's apt need not know that architecture. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LockedPackage, LockedPackages } from './lock-file.ts';

export const debianRelease = { codename: 'trixie', version: '13' };

/** The packages that come from other releases. docs/adr/0107-bundled-and-host-programs.md has the reasons. */
export const otherReleases = [
  { codename: 'bookworm', version: '12', packages: ['nftables', 'libnftables1'] },
  { codename: 'forky', version: '14', packages: ['haproxy'] },
];

const bytesMax = 2 ** 26;

export const output = (program: string, words: readonly string[], cwd?: string): string =>
  execFileSync(program, words, {
    cwd,
    encoding: 'utf8',
    maxBuffer: bytesMax,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, LC_ALL: 'C' },
  });

export interface Mirrors {
  main: string;
  security: string | undefined;
  /** As in sources.list. */
  options: string;
}

/** Those of the host's apt, unless the environment names others. */
function hostMirrors(): Mirrors {
  const targets = (...words: string[]) =>
    output('apt-get', ['indextargets', '--format', '$(SITE) $(RELEASE)', 'Created-By: Packages', ...words]);

  // The host may never have fetched its indexes.
  const siteOf = (suite: string) => new RegExp(`^(\\S+) ${suite}$`, 'm').exec(targets('--no-release-info'))?.[1];

  const main =
    process.env.KONTIKI_DEBIAN_MIRROR ?? (targets('Label: Debian').split(' ')[0] || siteOf('(?:bookworm|trixie)-updates'));
  if (!main) throw new Error('apt knows no Debian mirror: add one and run apt-get update, or set KONTIKI_DEBIAN_MIRROR');
  const security = process.env.KONTIKI_DEBIAN_SECURITY_MIRROR ?? siteOf('\\w+-security');
  return { main, security, options: 'signed-by=/usr/share/keyrings/debian-archive-keyring.gpg' };
}

export interface ArchiveOptions {
  withSources?: boolean;
  /** Fails unless all indexes, with the security archive's, are fetched and unexpired. Builds rely on the lock instead. */
  mustBeCurrent?: boolean;
  mirrors?: Mirrors;
  /** Only these packages and their libraries are needed, which can save the indexes of a release. */
  only?: readonly string[];
  /** For tests: one release in place of the bundled ones, without its updates. */
  codename?: string;
}

export class DebianArchive {
  readonly #options: string[];
  readonly #dir: string;
  readonly #others: typeof otherReleases;

  /** Fetches the indexes into `dir`. */
  constructor(dir: string, architecture: string, options: ArchiveOptions = {}) {
    const { withSources = false, mustBeCurrent = false, mirrors = hostMirrors(), only, codename } = options;
    if (mustBeCurrent && !mirrors.security)
      throw new Error("apt has no source for Debian's security archive: add one, or set KONTIKI_DEBIAN_SECURITY_MIRROR");

    for (const path of ['lists/partial', 'cache/archives/partial', 'preferences.d'])
      mkdirSync(join(dir, path), { recursive: true });
    writeFileSync(join(dir, 'status'), '');
    const isNeeded = (name: string) => !codename && (only?.includes(name) ?? true);
    this.#others = otherReleases.filter(({ packages }) => packages.some(isNeeded));
    this.#dir = dir;
    const suites = codename
      ? [`${mirrors.main} ${codename}`]
      : [debianRelease, ...this.#others].flatMap((release) => suitesOf(mirrors, release.codename));
    const types = withSources ? ['deb', 'deb-src'] : ['deb'];
    const lines = types.flatMap((type) => suites.map((suite) => `${type} [${mirrors.options}] ${suite} main\n`));
    writeFileSync(join(dir, 'sources.list'), lines.join(''));

    const settings = {
      'APT::Architecture': architecture,
      'APT::Architectures': architecture,
      'APT::Sandbox::User': 'root',
      'APT::Update::Error-Mode': 'any',
      'Acquire::Check-Valid-Until': mustBeCurrent,
      'Acquire::Languages': 'none',
      'Dir::State': dir,
      'Dir::State::status': join(dir, 'status'),
      'Dir::Cache': join(dir, 'cache'),
      'Dir::Etc': dir,
      // Container images change these two to save space, and each query then takes seconds.
      'Dir::Cache::pkgcache': 'pkgcache.bin',
      'Acquire::GzipIndexes': false,
    };
    this.#options = ['-qq', ...Object.entries(settings).flatMap(([name, value]) => ['-o', `${name}=${value}`])];

    try {
      this.#run('apt-get', ['update']);
    } catch (error) {
      // Debian removes the suites of an old release one by one. apt has printed the error, and a build reports what it then lacks.
      if (mustBeCurrent) throw error;
    }
  }

  /**
   * The newest versions of `names`, and of all libraries that they depend on. A package of another release takes a library from there
   * only if the bundled release's is too old, since that release has the better security support.
   */
  newest(names: readonly string[]): LockedPackages {
    const others = this.#others.map((release) => ({ ...release, packages: [...release.packages] }));
    const releaseOf = (name: string) => others.find(({ packages }) => packages.includes(name));

    const records = new Map<string, string>();
    const wanted = new Set(names);
    for (let unread = [...names]; unread.length > 0; unread = [...wanted].filter((name) => !records.has(name))) {
      writeFileSync(join(this.#dir, 'preferences'), others.map(preferencesOf).join(''));
      for (const record of this.#records(['show', '--no-all-versions', ...unread])) records.set(field(record, 'Package'), record);
      const unknown = unread.filter((name) => !records.has(name));
      if (unknown.length > 0) throw new Error(`Debian's archive has no package ${unknown.join(', ')}`);

      for (const name of unread) {
        const release = releaseOf(name);
        for (const { library, versionMin } of librariesOf(records.get(name)!)) {
          wanted.add(library);
          if (!release || releaseOf(library) || this.#hasCandidate(library, versionMin)) continue;
          release.packages.push(library);
          records.delete(library);
        }
      }
    }
    const sorted = [...wanted].sort();
    return Object.fromEntries(sorted.map((name) => [name, lockedPackage(records.get(name)!, releaseOf(name)?.version)]));
  }

  #hasCandidate(name: string, versionMin = '0'): boolean {
    const [, version = ''] = /^ +Candidate: (\d\S*)$/m.exec(this.#run('apt-cache', ['policy', name])) ?? [];
    return spawnSync('dpkg', ['--compare-versions', version, 'ge', versionMin]).status === 0;
  }

  /** Those of `packages` that the archive does not have in that version, as NAME=VERSION. */
  lacking(packages: LockedPackages): string[] {
    const available = new Set(this.#records(['show', ...Object.keys(packages)]).map(idOf));
    return idsOf(packages).filter((id) => !available.has(id));
  }

  download(packages: LockedPackages, dir: string): void {
    mkdirSync(dir, { recursive: true });
    this.#run('apt-get', ['download', ...idsOf(packages)], dir);
  }

  /** The hash of the .dsc of each NAME=VERSION. */
  sourceHashes(ids: readonly string[]): Record<string, string> {
    const records = this.#records(['showsrc', '--only-source', ...new Set(ids.map((id) => id.replace(/=.*/, '')))]);
    const hashes = new Map(records.map((record) => [idOf(record), /^ (\w{64}) \d+ \S+\.dsc$/m.exec(record)?.[1]]));

    const unknown = ids.filter((id) => !hashes.get(id));
    if (unknown.length > 0) throw new Error(`Debian's archive lacks the sources ${unknown.join(', ')}`);
    return Object.fromEntries(ids.map((id) => [id, hashes.get(id)!]));
  }

  /** apt verifies each file against the signed index. */
  downloadSources(ids: readonly string[], dir: string): void {
    mkdirSync(dir, { recursive: true });
    this.#run('apt-get', ['source', '--download-only', '--only-source', ...ids], dir);
  }

  #records(words: readonly string[]): string[] {
    return this.#run('apt-cache', words).split('\n\n').filter(Boolean);
  }

  #run(program: string, words: readonly string[], cwd?: string): string {
    try {
      return output(program, [...this.#options, ...words], cwd);
    } catch (cause) {
      const fix = 'If the mirror lacks a file, set KONTIKI_DEBIAN_MIRROR or KONTIKI_DEBIAN_SECURITY_MIRROR to another';
      throw new Error(`${program} ${words[0]} failed; its messages are above. ${fix}`, { cause });
    }
  }
}

function suitesOf({ main, security }: Mirrors, codename: string): string[] {
  return [`${main} ${codename}`, `${main} ${codename}-updates`, ...(security ? [`${security} ${codename}-security`] : [])];
}

/** Makes apt take these packages from that release, and no others. A priority of 1000 or more also prefers an older version. */
function preferencesOf({ codename, packages }: (typeof otherReleases)[number]): string {
  const pin = (names: string, priority: number) =>
    `Package: ${names}\nPin: release n=${codename}*\nPin-Priority: ${priority}\n\n`;
  return pin(packages.join(' '), 1000) + pin('*', -1);
}

/** Of alternatives, the first counts. gcc-…-base has the license of gcc's libraries. */
function librariesOf(record: string): { library: string; versionMin?: string | undefined }[] {
  const dependencies = `, ${field(record, 'Pre-Depends')}, ${field(record, 'Depends')}`;
  const found = dependencies.matchAll(/, ((?:lib|zlib|gcc-)[\w.+-]+)(?::\w+)?(?: \(>?= (\S+)\))?/g);
  return [...found].map(([, library = '', versionMin]) => ({ library, versionMin }));
}

const field = (record: string, name: string) => new RegExp(`^${name}: (.*)$`, 'm').exec(record)?.[1] ?? '';
const idOf = (record: string) => `${field(record, 'Package')}=${field(record, 'Version')}`;
const idsOf = (packages: LockedPackages) => Object.entries(packages).map(([name, { version }]) => `${name}=${version}`);

function lockedPackage(record: string, release: string | undefined): LockedPackage {
  const version = field(record, 'Version');
  // The field has only what differs from the binary package.
  const [, source = field(record, 'Package'), sourceVersion = version] =
    /^(\S+)(?: \((.+)\))?$/.exec(field(record, 'Source')) ?? [];
  const compiledIn = [...field(record, 'Built-Using').matchAll(/(\S+) \(= (\S+)\)/g)].map(([, name, its]) => `${name}=${its}`);
  const sources = [`${source}=${sourceVersion}`, ...compiledIn];
  return { version, ...(release && { release }), sha256: field(record, 'SHA256'), sources };
}
