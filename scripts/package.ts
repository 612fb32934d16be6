/**
 * `npm run package`: builds packages/ with the single binary, the Debian package and the npm package, each self-contained, plus a
 * bill of materials and checksums. The same commit gives the same bytes.
 *
 *   --arch ARCH  amd64 or arm64, on any host
 *   --locked     fails, instead of warning, if a program of programs.lock.json is no longer available
 *   --sources    builds only the archive of the bundled programs' sources
 */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../src/lib/errors.ts';
import { buildProgram } from './build.ts';
import { buildVersion } from './build-version.ts';
import { archive, timeOfSources } from './package/archive.ts';
import { bundledFiles } from './package/bundled.ts';
import { makeClientPackage } from './package/client.ts';
import { makeDebianPackage } from './package/debian.ts';
import { DebianArchive } from './package/debian-archive.ts';
import { makeExecutable } from './package/executable.ts';
import { addGitOpsPrograms } from './package/gitops-programs.ts';
import { addHaproxy } from './package/haproxy.ts';
import { imagePackages, makeImage } from './package/image.ts';
import { preferLock, readLock } from './package/lock-file.ts';
import { librariesIn, packagesIn } from './package/npm-libraries.ts';
import { sbomOf } from './package/sbom.ts';
import { sourcesArchive } from './package/sources.ts';
import { makeTools } from './package/tools.ts';
import { type Architecture, architectures, cpus, makeTree } from './package/tree.ts';

const { values } = parseArgs({
  options: {
    arch: { type: 'string', default: architectures.find((one) => cpus[one] === process.arch) ?? '' },
    locked: { type: 'boolean', default: false },
    sources: { type: 'boolean' },
  },
});
if (!(values.arch in cpus)) {
  console.error(`kontiki: --arch takes ${architectures.join(' or ')}, not "${values.arch}"`);
  process.exit(2);
}

const architecture = values.arch as Architecture;
const version = buildVersion();
const time = timeOfSources();
const out = 'packages';
/** Not dist/, which may hold files of earlier builds, and those of a running daemon. */
const build = join(out, 'build');
const work = mkdtempSync(join(tmpdir(), 'kontiki-package-'));

try {
  if (values.sources) makeSources();
  else await makePackages();
  rmSync(join(out, 'SHA256SUMS.sig'), { force: true });
  make('SHA256SUMS', (file) => writeFileSync(file, checksums()));
} catch (error) {
  console.error(`kontiki: ${errorMessage(error)}`);
  process.exitCode = 1;
} finally {
  for (const dir of [work, build]) rmSync(dir, { recursive: true, force: true });
}

function make(name: string, write: (file: string) => void): void {
  const file = join(out, name);
  mkdirSync(dirname(file), { recursive: true });
  write(file);
  console.log(`${(statSync(file).size / 1e6).toFixed(1).padStart(6)} MB  ${file}`);
}

async function makePackages(): Promise<void> {
  const policy = { ...preferLock, isLocked: values.locked };
  const tree = join(work, 'tree');
  const programs = addGitOpsPrograms(tree, architecture, readLock().conda, policy);
  const files = bundledFiles(join(work, 'debian'), architecture, policy);

  rmSync(build, { recursive: true, force: true });
  const bundled = await buildProgram(build);
  makeTree(tree, architecture, build, version);
  // Without tools: a host with npm has the other programs, in versions that suffice.
  addHaproxy(join(tree, 'programs'), architecture, files);
  make(`${architecture}/kontiki-${version}.tgz`, (file) => writeFileSync(file, archive(tree, { time, prefix: 'package' })));
  make(`kontiki-client-${version}.tgz`, (file) => makeClientPackage(file, build, version, time));

  const tools = makeTools(tree, architecture, files);
  make(`${architecture}/kontiki`, (file) => makeExecutable(file, tree, architecture, version));
  make(`kontiki_${version}_${architecture}.deb`, (file) => makeDebianPackage(file, tree, { architecture, version, time }));
  make(`${architecture}/kontiki-image.tar`, (file) => makeImage(file, tree, files, { architecture, version, time }));

  const libraries = librariesIn([...bundled, ...packagesIn(join(tree, 'node_modules'))]);
  const debian = Object.fromEntries([...tools, ...imagePackages].map((name) => [name, files.packages[name]!]));
  const sbom = sbomOf({ version, time, libraries, debian, programs });
  make(`${architecture}/kontiki-${version}.cdx.json`, (file) => writeFileSync(file, `${JSON.stringify(sbom, undefined, 2)}\n`));
}

function makeSources(): void {
  const debian = new DebianArchive(join(work, 'debian'), architecture, { withSources: true });
  const content = sourcesArchive(join(work, 'sources'), debian, readLock().sources, time);
  make(`kontiki-${version}-sources.tar`, (file) => writeFileSync(file, content));
}

/** Checksums in `sha256sum` format. Includes what other runs have built of this version. */
function checksums(): string {
  const names = architectures.flatMap((one) => [
    `${one}/kontiki`,
    `${one}/kontiki-image.tar`,
    `${one}/kontiki-${version}.cdx.json`,
    `${one}/kontiki-${version}.tgz`,
    `kontiki_${version}_${one}.deb`,
  ]);
  return [...names, `kontiki-client-${version}.tgz`, `kontiki-${version}-sources.tar`]
    .filter((name) => existsSync(join(out, name)))
    .map((name) => `${hash('sha256', readFileSync(join(out, name)))}  ${name}\n`)
    .join('');
}
