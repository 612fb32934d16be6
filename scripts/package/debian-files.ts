/** Unpacks Debian packages of any architecture without installing them. The host's apt need not know that architecture. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The Debian codename determines the versions. */
const release = 'bookworm';
const bytesMax = 2 ** 26;

export interface DebianFiles {
  /** Holds the files of all packages. */
  root: string;
  /** The package that a file is from, by its path below `root`. */
  owners: ReadonlyMap<string, DebianSource>;
}

export interface DebianSource {
  package: string;
  version: string;
  /** The name of its Debian source package. */
  source: string;
}

const say = (program: string, ...words: string[]) =>
  execFileSync(program, words, {
    encoding: 'utf8',
    maxBuffer: bytesMax,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, LC_ALL: 'C' },
  });

/** Unpacks `names` and all libraries that they depend on into the empty directory `dir`. */
export function debianFiles(dir: string, names: readonly string[], architecture: string): DebianFiles {
  const pathInDir = (path: string) => join(dir, path);
  for (const path of ['lists/partial', 'cache/archives/partial', 'preferences.d', 'packages', 'root'])
    mkdirSync(pathInDir(path), { recursive: true });
  const [mirror] = say('apt-get', 'indextargets', '--format', '$(SITE)', 'Created-By: Packages', 'Origin: Debian').split('\n');
  if (!mirror) throw new Error('apt has no Debian mirror configured; add one to /etc/apt/sources.list');
  writeFileSync(pathInDir('status'), '');
  writeFileSync(
    pathInDir('sources.list'),
    `deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror} ${release} main\n`,
  );
  const settings = {
    ...{ 'APT::Architecture': architecture, 'APT::Architectures': architecture, 'APT::Sandbox::User': 'root' },
    ...{ 'Acquire::Languages': 'none', 'Dir::State': dir, 'Dir::State::status': pathInDir('status') },
    ...{ 'Dir::Cache': pathInDir('cache'), 'Dir::Etc': dir },
  };
  const options = ['-qq', ...Object.entries(settings).flatMap(([name, value]) => ['-o', `${name}=${value}`])];
  say('apt-get', ...options, 'update');
  const only = ['recommends', 'suggests', 'conflicts', 'breaks', 'replaces', 'enhances'].map((relation) => `--no-${relation}`);
  const all = say('apt-cache', ...options, 'depends', '--recurse', ...only, ...names).split('\n');
  // gcc-…-base has the license of gcc's libraries. libelogind is an alternative to a systemd library that is also listed.
  const libraries = all.filter((line) => /^(lib(?!elogind)|zlib|gcc-)/.test(line));
  execFileSync('apt-get', [...options, 'download', ...new Set([...names, ...libraries])], {
    cwd: pathInDir('packages'),
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const owners = new Map<string, DebianSource>();
  for (const file of globSync('*.deb', { cwd: pathInDir('packages') }).sort()) {
    const about = say(
      'dpkg-deb',
      '--show',
      `--showformat=${['Package', 'Version', 'source:Package'].map((field) => `\${${field}}`).join('\\n')}`,
      pathInDir(`packages/${file}`),
    );
    const [name = '', version = '', source = ''] = about.split('\n');
    const script = 'dpkg-deb --fsys-tarfile "$1" | tar --extract --verbose --keep-directory-symlink --directory "$2"';
    for (const path of say('sh', '-c', script, 'sh', pathInDir(`packages/${file}`), pathInDir('root')).split('\n'))
      owners.set(path.replace(/^\.\//, ''), { package: name, version, source });
  }
  return { root: pathInDir('root'), owners };
}
