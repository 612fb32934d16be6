/** The npm packages in a build, with their license files. */
import { globSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface Library {
  name: string;
  version: string;
  /** An SPDX expression. */
  license: string;
  /** The content of its license and notice files. */
  texts: string[];
  /** The libraries that are compiled into it. */
  parts: Library[];
}

/** The directories of the npm packages that these source files belong to. */
export const packagesOf = (files: readonly string[]): string[] =>
  files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []);

/** The directories of the npm packages below `modules`. */
export function packagesIn(modules: string): string[] {
  const manifests = ['{*,@*/*}/package.json', '**/node_modules/{*,@*/*}/package.json'];
  return globSync(manifests, { cwd: modules }).map((file) => join(modules, dirname(file)));
}

/** Sorted, and each version once. */
export function librariesIn(dirs: readonly string[]): Library[] {
  const byId = new Map([...new Set(dirs)].map(readLibrary).map((one) => [`${one.name} ${one.version}`, one]));
  return [...byId.keys()].sort().map((id) => byId.get(id)!);
}

export const isLicenseFile = (name: string): boolean => /^(licen[cs]e|copying|copyright|notice)/i.test(name);

function licenseTexts(dir: string): string[] {
  const names = readdirSync(dir).filter(isLicenseFile).sort();
  return names.map((name) => readFileSync(join(dir, name), 'utf8').trim());
}

function readLibrary(dir: string): Library {
  const { name, version, license } = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8')) as Partial<Library>;
  if (!name || !version || !license) throw new Error(`${dir}/package.json lacks a name, a version or a license`);
  return { name, version, license, texts: licenseTexts(dir), parts: name === 'classic-level' ? databaseParts() : [] };
}

/** Only the checkout's copy of classic-level has their sources. */
function databaseParts(): Library[] {
  const sources = 'node_modules/classic-level/deps';
  const [leveldb = ''] = globSync(`${sources}/leveldb/leveldb-*`);
  const header = readFileSync(`${sources}/snappy/linux/snappy-stubs-public.h`, 'utf8');
  const snappy = ['MAJOR', 'MINOR', 'PATCHLEVEL'].map((part) => new RegExp(`SNAPPY_${part} (\\d+)`).exec(header)?.[1]).join('.');

  const common = { license: 'BSD-3-Clause', parts: [] };
  return [
    { ...common, name: 'leveldb', version: leveldb.split('-').at(-1) ?? '', texts: licenseTexts(leveldb) },
    { ...common, name: 'snappy', version: snappy, texts: licenseTexts(`${sources}/snappy/snappy`) },
  ];
}
