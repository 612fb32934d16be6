/** Writes the options of `kontiki install` into the configuration file, where the daemon and all other commands find them. Pure. */

import { isDeepStrictEqual } from 'node:util';
import type { NodeKeys } from '../../config/config.ts';
import { readYaml } from '../../machinery/bodies/yaml-text.ts';
import { usageError } from '../terminal/errors.ts';

/** The file's text with `keys` set. All other lines are kept. Throws CliError if the file cannot be edited line by line. */
export function configText(existing: string, keys: NodeKeys, file: string): string {
  const before = contentOf(existing);
  const changed = Object.entries(keys).filter(([key, value]) => before?.[key] !== value);
  const lineOf = (key: string, value: string) => `${key}: ${JSON.stringify(value)}`;
  let text = existing;
  for (const [key, value] of changed) {
    const present = new RegExp(`^${key}:.*`, 'm');
    if (present.test(text)) text = text.replace(present, () => lineOf(key, value));
    else text = `${text.replace(/[^\n]$/, '$&\n')}${lineOf(key, value)}\n`;
  }
  if (before && isDeepStrictEqual(contentOf(text), { ...before, ...keys })) return text;
  const lines = changed.map(([key, value]) => lineOf(key, value)).join('\n');
  throw usageError(`cannot edit ${file}; set these keys in it, and omit their options:\n${lines}`);
}

/** Undefined if it is not YAML. */
function contentOf(text: string): Record<string, unknown> | undefined {
  try {
    return { ...(readYaml(text).value as object | null) };
  } catch {
    // The caller reports it.
    return undefined;
  }
}
