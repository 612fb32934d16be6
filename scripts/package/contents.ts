/** The CycloneDX bill of materials of a package's third-party content. */
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import type { DebianSource } from './debian-files.ts';

interface License {
  license: ({ id: string } | { name: string }) & { text?: { content: string } };
}

interface Component {
  type: 'library' | 'application';
  name: string;
  version: string;
  description?: string;
  licenses?: (License | { expression: string })[];
  /** Identifies the npm or Debian package. */
  purl?: string;
  components?: Component[];
}

interface PackageManifest {
  name: string;
  version: string;
  license?: string;
}

/** The directory of the npm package that a file belongs to. Undefined for Kontiki's own files. */
export const packageOf = (file: string) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0];

/** `dirs` are npm package directories, unordered and possibly repeated. `time` is in seconds. */
export function contentsOf(
  dirs: Iterable<string>,
  version: string,
  time: number,
  tools: readonly DebianSource[] = [],
  programs: readonly object[] = [],
): object {
  const parts = [...[...new Set(dirs)].map(componentOf), ...tools.map(debianComponent)];
  const all = new Map(parts.map((component) => [component.purl, component]));
  const components = [...all.keys()].sort().map((purl) => all.get(purl));
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: {
      timestamp: new Date(time * 1_000).toISOString(),
      component: {
        ...{ type: 'application', name: manifest.name, version },
        licenses: [{ expression: manifest.license }],
      },
    },
    components: [...components, ...programs],
  };
}

function componentOf(dir: string): Component {
  const { name, version, license } = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8')) as PackageManifest;
  if (name.startsWith('node-linux-')) return nodeJs(dir, name, version);
  if (!license) throw new Error(`${dir}/package.json names no license`);
  const components = name === 'classic-level' ? databaseParts() : [];
  return {
    ...{ type: 'library', name, version, licenses: [{ expression: license }], purl: purlOf(name, version) },
    ...(components.length > 0 ? { components } : {}),
  };
}

function debianComponent({ package: name, version, source }: DebianSource): Component {
  const license = { name: `as tools/licenses/${name} says` };
  const purl = `pkg:deb/debian/${name}@${encodeURIComponent(version)}`;
  return { type: 'application', name, version, description: `of Debian's sources ${source}`, licenses: [{ license }], purl };
}

const purlOf = (name: string, version: string) => `pkg:npm/${name.replace('@', '%40')}@${version}`;

/** Its license file includes those of all its bundled libraries. */
function nodeJs(dir: string, name: string, version: string): Component {
  const text = { content: readFileSync(join(dir, 'LICENSE'), 'utf8') };
  // This process runs the same version.
  if (version !== process.versions.node) throw new Error(`${dir} is Node.js ${version}, and this is ${process.versions.node}`);
  const noLibraries = ['node', 'modules', 'napi'];
  const parts = Object.entries(process.versions).filter(([name, version]) => version && !noLibraries.includes(name));
  return {
    ...{
      type: 'application',
      name: 'Node.js',
      version,
      licenses: [{ license: { name: 'MIT, and those of its libraries', text } }],
    },
    purl: purlOf(name, version),
    components: parts.map(([name, version = '']) => ({ type: 'library', name, version })),
  };
}

/** The libraries that are compiled into classic-level. Their sources come with it. */
function databaseParts(): Component[] {
  const sources = 'node_modules/classic-level/deps';
  const [leveldb = ''] = globSync(`${sources}/leveldb/leveldb-*`);
  const header = readFileSync(`${sources}/snappy/linux/snappy-stubs-public.h`, 'utf8');
  const snappy = ['MAJOR', 'MINOR', 'PATCHLEVEL'].map((part) => new RegExp(`SNAPPY_${part} (\\d+)`).exec(header)?.[1]).join('.');
  return [
    part('leveldb', leveldb.split('-').at(-1) ?? '', `${leveldb}/LICENSE`),
    part('snappy', snappy, `${sources}/snappy/snappy/COPYING`),
  ];
}

function part(name: string, version: string, file: string): Component {
  const license = { id: 'BSD-3-Clause', text: { content: readFileSync(file, 'utf8') } };
  return { type: 'library', name, version, licenses: [{ license }] };
}

/** The directories of the npm packages below `modules`. */
export function packagesIn(modules: string): string[] {
  const manifests = ['{*,@*/*}/package.json', '**/node_modules/{*,@*/*}/package.json'];
  return globSync(manifests, { cwd: modules }).map((file) => join(modules, dirname(file)));
}
