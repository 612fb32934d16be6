/** The CycloneDX bill of materials, with the identifiers by which scanners look up advisories. */
import manifest from '../../package.json' with { type: 'json' };
import { debianRelease } from './debian-archive.ts';
import type { GoProgram } from './gitops-programs.ts';
import type { LockedPackage, LockedPackages } from './lock-file.ts';
import type { Library } from './npm-libraries.ts';

interface Component {
  'bom-ref'?: string;
  type: 'library' | 'application' | 'operating-system';
  name: string;
  version: string;
  licenses?: ({ license: { name: string } } | { expression: string })[];
  hashes?: { alg: 'SHA-256'; content: string }[];
  purl?: string;
  cpe?: string;
  properties?: { name: string; value: string }[];
  components?: Component[];
}

export interface Contents {
  version: string;
  /** In seconds. */
  time: number;
  libraries: readonly Library[];
  debian: LockedPackages;
  programs: readonly GoProgram[];
}

/** A component with those that belong to it. */
type Group = [Component, ...Component[]];

export function sbomOf({ version, time, libraries, debian, programs }: Contents) {
  const { name, license } = manifest;
  const root: Component = { 'bom-ref': name, type: 'application', name, version, licenses: [{ expression: license }] };
  const groups = [debianGroup(debian), ...programs.map(goGroup), ...libraries.map((one): Group => [npmComponent(one)])];
  const top: Group = [root, ...groups.map(([head]) => head)];

  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { timestamp: new Date(time * 1_000).toISOString(), component: root },
    components: [...new Map(groups.flat().map((one) => [referenceOf(one), one])).values()],
    dependencies: [top, ...groups]
      .filter((group) => group.length > 1)
      .map(([head, ...rest]) => ({ ref: referenceOf(head), dependsOn: [...new Set(rest.map(referenceOf))] })),
  };
}

const referenceOf = (component: Component) => component['bom-ref'];
const identified = (purl: string) => ({ 'bom-ref': purl, purl });

function debianGroup(packages: LockedPackages): Group {
  const system: Component = { 'bom-ref': 'debian', type: 'operating-system', name: 'debian', version: debianRelease.version };
  return [system, ...Object.entries(packages).flatMap(([name, locked]) => debianComponents(name, locked))];
}

/** A package, and the source packages that are linked into it statically. */
function debianComponents(name: string, locked: LockedPackage): Component[] {
  const { version, release = debianRelease.version, sha256, sources } = locked;
  const [own, ...linked] = sources;
  const licenses = [{ license: { name: `see tools/licenses/${name}` } }];
  const parts = linked.map((source) => debianComponent(...(source.split('=') as [string, string]), source, release));
  return [
    { ...debianComponent(name, version, own!, release), licenses, hashes: [{ alg: 'SHA-256', content: sha256 }] },
    ...parts,
  ];
}

/** Debian's advisories name source packages. Grype reads that from the purl, and Trivy from properties. */
function debianComponent(name: string, version: string, upstream: string, release: string): Component {
  const [source = '', sourceVersion = ''] = upstream.split('=');
  const qualifiers = `distro=debian-${release}&upstream=${encodeURIComponent(`${source}@${sourceVersion}`)}`;
  return {
    ...identified(`pkg:deb/debian/${encodeURIComponent(name)}@${encodeURIComponent(version)}?${qualifiers}`),
    type: 'library',
    name,
    version,
    properties: [
      { name: 'aquasecurity:trivy:SrcName', value: source },
      { name: 'aquasecurity:trivy:SrcVersion', value: sourceVersion },
    ],
  };
}

function goGroup({ name, version, license, sha256, purl, modules }: GoProgram): Group {
  const program: Component = {
    ...identified(purl),
    type: 'application',
    name,
    version,
    licenses: [{ expression: license }],
    hashes: [{ alg: 'SHA-256', content: sha256 }],
    properties: [{ name: 'aquasecurity:trivy:Type', value: 'gobinary' }],
  };
  const libraries = modules.map(
    (one): Component => ({ ...identified(`pkg:golang/${one.name}@${encodeURIComponent(one.version)}`), type: 'library', ...one }),
  );
  return [program, ...libraries];
}

function npmComponent(library: Library): Component {
  const { name, version } = library;
  const component = name.startsWith('node-linux-') ? nodeJs(version) : libraryComponent(library);
  return { ...identified(`pkg:npm/${name.replace('@', '%40')}@${version}`), ...component };
}

function libraryComponent({ name, version, license, parts }: Library): Component {
  const component: Component = { type: 'library', name, version, licenses: [{ expression: license }] };
  return parts.length > 0 ? { ...component, components: parts.map(libraryComponent) } : component;
}

function nodeJs(version: string): Component {
  // The versions of its libraries come from this process.
  if (version !== process.versions.node)
    throw new Error(`the packages have Node.js ${version}, not this ${process.version}: run npm ci`);
  const parts = Object.entries(process.versions).filter(([name, its]) => its && !['node', 'modules', 'napi'].includes(name));

  return {
    type: 'application',
    name: 'Node.js',
    version,
    licenses: [{ license: { name: 'MIT, and those of its libraries' } }],
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    components: parts.map(([name, its = '']) => ({ type: 'library', name, version: its })),
  };
}
