/** Writes the options of `kontiki install` into the configuration file, where the daemon and all other commands find them. Pure. */
import { parseDocument, stringify } from 'yaml';
import type { NodeKeys } from '../../node/config/config.ts';
import { CliError } from '../terminal/errors.ts';

/** The file's text with `keys` set. Comments and other keys are kept. Throws CliError if the file cannot be edited safely. */
export function configText(existing: string, keys: NodeKeys, file: string): string {
  const document = parseDocument(existing);
  const changed = Object.entries(keys).filter(([key, value]) => document.get(key) !== value);
  if (changed.length === 0) return existing;
  // A NUL is a sign of UTF-16, which the daemon reads but we do not write.
  if (document.errors.length > 0 || existing.includes('\0')) {
    const lines = changed.map(([key, value]) => `${key}: ${value}`).join('\n');
    throw new CliError('Usage', `cannot edit ${file}; set these keys in it, and omit their options:\n${lines}`);
  }
  // A file with only `---` and comments has a null scalar, which takes no keys.
  if (document.toJS() === null) return `${existing.replace(/[^\n]$/, '$&\n')}${stringify(keys)}`;
  for (const [key, value] of changed) document.set(key, value);
  return document.toString({ lineWidth: 0 });
}
