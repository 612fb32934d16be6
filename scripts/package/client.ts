/** The npm package for macOS and Windows: the build and the manual, without dependencies. */

import { copyFileSync, cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { archive } from './archive.ts';
import { copyDocs } from './docs.ts';

/** `time` is in seconds. */
export function makeClientPackage(file: string, dist: string, version: string, time: number): void {
  const { name, description, license, type } = manifest;
  const portable = { engines: { node: '>=26' }, bin: { kontiki: 'dist/client.cjs' } };
  const tree = mkdtempSync(join(tmpdir(), 'kontiki-client-'));

  try {
    cpSync(dist, join(tree, 'dist'), { recursive: true, filter: (path) => basename(path) !== 'compiled' });
    copyFileSync('LICENSE', join(tree, 'LICENSE'));
    copyDocs(tree);
    writeFileSync(
      join(tree, 'package.json'),
      JSON.stringify({ name, version, description, license, type, ...portable }, undefined, 2),
    );
    writeFileSync(file, archive(tree, { time, prefix: 'package' }));
  } finally {
    rmSync(tree, { recursive: true });
  }
}
