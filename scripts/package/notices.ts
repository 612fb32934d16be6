/** The license notices that must accompany third-party code. */
import { appendFileSync, copyFileSync, cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DebianFiles } from './debian-files.ts';
import type { Library } from './npm-libraries.ts';

/** It is in dist/, which every kind of package has. */
export const noticesFile = 'THIRD-PARTY-NOTICES.txt';
/** Has the texts of the GPL and others, to which Debian's copyright files only refer. */
export const licenseTextsPackage = 'base-files';

const introduction = `Third-party software in Kontiki

This file has the notices of the libraries that are compiled into this directory. If this package includes other software,
its notices are here:

  ../node_modules/                 Node.js and native add-ons, each in its directory
  ../programs/licenses/            kustomize, Helm and their libraries
  ../tools/licenses/               programs and libraries from Debian; the README there says how to get their source code
  ../programs/haproxy.d/licenses/  likewise, for haproxy in the npm package`;

export function noticesText(libraries: readonly Library[]): string {
  const sections = libraries.flatMap((library) => [library, ...library.parts]).map(noticeOf);
  return `${[introduction, ...sections].join(`\n\n${'='.repeat(80)}\n`)}\n`;
}

function noticeOf({ name, version, license, texts }: Library): string {
  // Unlike MIT and BSD, this license has the same text for everyone.
  const isApache = license.split(' OR ').includes('Apache-2.0');
  if (texts.length === 0 && !isApache) throw new Error(`${name} has no license file, which ${license} requires in each copy`);

  const reference = isApache ? ['Used under the Apache License 2.0, whose text is in ../LICENSE.'] : [];
  return [`${name} ${version} (${license})`, ...reference, ...texts].join('\n\n');
}

const debianReadme = `Each file here is the copyright file of a Debian package. Where one refers to /usr/share/common-licenses, see
common-licenses in this directory.

SOURCES lists the source packages of each. They are in kontiki-VERSION-sources.tar, which is published with each release,
in the same place as this package. If you pass this package on, pass that archive on too.
`;

/** Creates the directory of notices, with what all of Debian's packages share. */
export function addCommonLicenses(dir: string, { root }: DebianFiles): void {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'README'), debianReadme);
  cpSync(join(root, 'usr/share/common-licenses'), join(dir, 'common-licenses'), { recursive: true, verbatimSymlinks: true });
}

/** Adds the notices of the packages `names` to that directory. */
export function addDebianNotices(dir: string, { root, packages }: DebianFiles, names: readonly string[]): void {
  for (const name of names) {
    copyFileSync(join(root, `usr/share/doc/${name}/copyright`), join(dir, name));
    appendFileSync(join(dir, 'SOURCES'), `${name}: ${packages[name]!.sources.join(' ')}\n`);
  }
}
