/** The files of this computer, for the conversion of Compose files. */
import { readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type FoundFile, fileBytesMax, type Sources } from '../../compose/sources.ts';
import { CliError } from '../terminal/errors.ts';

export const sourcesHere: Sources = {
  environment: process.env,
  find(path): FoundFile | undefined {
    const about = statSync(path, { throwIfNoEntry: false });
    if (!about) return undefined;
    if (about.isDirectory()) return { kind: 'folder' };
    if (!about.isFile()) return { kind: 'other' };
    const isExecutable = (about.mode & 0o100) !== 0;
    return { kind: 'file', isExecutable, ...(about.size <= fileBytesMax && { bytes: readFileSync(path) }) };
  },
};

/** The names in the order in which Compose looks for them. */
const usual = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
const overriding = [
  'compose.override.yaml',
  'compose.override.yml',
  'docker-compose.override.yml',
  'docker-compose.override.yaml',
];

/** Absolute paths. Without names: the usual file of this folder, and what overrides it. */
export function composeFiles(named: readonly string[], folder = process.cwd()): string[] {
  if (named.length > 0) return named.map((file) => resolve(folder, file));
  const first = (names: readonly string[]) =>
    names.map((name) => join(folder, name)).find((path) => sourcesHere.find(path)?.kind === 'file');
  const found = first(usual);
  if (!found) throw new CliError('Usage', `${folder} has no compose.yaml: specify a file, or change to its directory`);
  const other = first(overriding);
  return other ? [found, other] : [found];
}
