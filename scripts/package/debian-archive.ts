/** Debian's archive for one architecture, through an apt with its own state. The host's apt need not know that architecture. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LockedPackage, LockedPackages } from './lock-file.ts';

export const debianRelease = { codename: 'bookworm', version: '12' };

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

  const main = process.env.KONTIKI_DEBIAN_MIRROR ?? targets('Label: Debian').split(' ')[0];
  if (!main) throw new Error('apt knows no Debian mirror: add one to /etc/apt/sources.list, and run apt-get update');
  // The host may never have fetched this index.
  const security = process.env.KONTIKI_DEBIAN_SECURITY_MIRROR ?? /^(\S+) \w+-security$/m.exec(targets('--no-release-info'))?.[1];
  return { main, security, options: 'signed-by=/usr/share/keyrings/debian-archive-keyring.gpg' };
}

export interface ArchiveOptions {
  withSources?: boolean;
  /** Fails unless all indexes, with the security archive's, are fetched and unexpired. Builds rely on the lock instead. */
  mustBeCurrent?: boolean;
  mirrors?: Mirrors;
  /** For tests: another release than the bundled one, without its updates. */
  codename?: string;
}

export class DebianArchive {
  readonly #options: string[];

  /** Fetches the indexes into `dir`. */
  constructor(dir: string, architecture: string, options: ArchiveOptions = {}) {
    const { withSources = false, mustBeCurrent = false, mirrors = hostMirrors(), codename = debianRelease.codename } = options;
    if (mustBeCurrent && !mirrors.security)
      throw new Error("apt has no source for Debian's security archive: add one, or set KONTIKI_DEBIAN_SECURITY_MIRROR");

    for (const path of ['lists/partial', 'cache/archives/partial', 'preferences.d'])
      mkdirSync(join(dir, path), { recursive: true });
    writeFileSync(join(dir, 'status'), '');
    writeFileSync(join(dir, 'sources.list'), sourcesList(mirrors, codename, withSources));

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

  /** The newest versions of `names`, and of all libraries that they depend on. */
  newest(names: readonly string[]): LockedPackages {
    const only = ['recommends', 'suggests', 'conflicts', 'breaks', 'replaces', 'enhances'].map((relation) => `--no-${relation}`);
    const all = this.#run('apt-cache', ['depends', '--recurse', ...only, ...names]).split('\n');
    // gcc-…-base has the license of gcc's libraries. libelogind is an alternative to a systemd library that is also listed.
    const libraries = all.filter((line) => /^(lib(?!elogind)|zlib|gcc-)/.test(line));

    const records = this.#records(['show', '--no-all-versions', ...[...new Set([...names, ...libraries])].sort()]);
    const packages = Object.fromEntries(records.map((record) => [field(record, 'Package'), lockedPackage(record)]));
    const unknown = names.filter((name) => !packages[name]);
    if (unknown.length > 0) throw new Error(`Debian's archive has no package ${unknown.join(', ')}`);
    return packages;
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

function sourcesList({ main, security, options }: Mirrors, codename: string, withSources: boolean): string {
  const updates = [`${main} ${codename}-updates`, ...(security ? [`${security} ${codename}-security`] : [])];
  const suites = [`${main} ${codename}`, ...(codename === debianRelease.codename ? updates : [])];

  const types = withSources ? ['deb', 'deb-src'] : ['deb'];
  return types.flatMap((type) => suites.map((suite) => `${type} [${options}] ${suite} main\n`)).join('');
}

const field = (record: string, name: string) => new RegExp(`^${name}: (.*)$`, 'm').exec(record)?.[1] ?? '';
const idOf = (record: string) => `${field(record, 'Package')}=${field(record, 'Version')}`;
const idsOf = (packages: LockedPackages) => Object.entries(packages).map(([name, { version }]) => `${name}=${version}`);

function lockedPackage(record: string): LockedPackage {
  const version = field(record, 'Version');
  // The field has only what differs from the binary package.
  const [, source = field(record, 'Package'), sourceVersion = version] =
    /^(\S+)(?: \((.+)\))?$/.exec(field(record, 'Source')) ?? [];
  const compiledIn = [...field(record, 'Built-Using').matchAll(/(\S+) \(= (\S+)\)/g)].map(([, name, its]) => `${name}=${its}`);
  return { version, sha256: field(record, 'SHA256'), sources: [`${source}=${sourceVersion}`, ...compiledIn] };
}
