/** User-supplied settings for all nodes of a local cluster. */

import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import schema from '../../cluster-config/schema.json' with { type: 'json' };
import { loadConfig, loadStartableConfig } from '../config/linux/load.ts';
import { keysOf, setValueAt, valueAt } from '../config/reference.ts';
import { readYaml } from '../machinery/bodies/yaml-text.ts';
import { usageError } from '../machinery/commands/errors.ts';

/** One key of the configuration that the file names. */
export interface Setting {
  path: readonly string[];
  value: unknown;
}

/** Keys that the local cluster controls: they differ per node, or belong to its network. */
const controlledKeys = new Set([
  ...['nodeName', 'nodeIp', 'dataDir', 'peer.port', 'api.address', 'api.port'],
  ...['cluster.podCidr', 'cluster.serviceCidr', 'agent.cgroupRoot'],
]);

/** Throws NodeError 'InvalidConfig' for an invalid file, and CliError 'Usage' for one that sets a controlled key. */
export function readSettings(file: string, warn: (text: string) => void): Setting[] {
  // Checked, and with the types that the schema wants.
  const config = loadStartableConfig(file);
  const given = readYaml(readFileSync(file)).value;
  const settings = keysOf(schema)
    .filter(({ path }) => valueAt(given, path) != null)
    .map(({ path }) => ({ path, value: valueAt(config, path) }));
  const taken = settings.map(({ path }) => path.join('.')).filter((key) => controlledKeys.has(key));
  if (taken.length > 0)
    throw usageError(`${file}: the local cluster manages these settings, so remove them from the file: ${taken.join(', ')}`);
  // The nodes get only the usable values, so they would not repeat these.
  for (const text of config.warnings) warn(text);
  return settings;
}

/** A copy of the configuration with the settings applied. */
export function withSettings(config: object, settings: readonly Setting[]): object {
  const changed = structuredClone(config);
  for (const { path, value } of settings) setValueAt(changed, path, value);
  return changed;
}

/** Whether this configuration file has all the settings. */
export function areSet(settings: readonly Setting[], configFile: string): boolean {
  if (settings.length === 0) return true;
  const config = loadConfig(configFile);
  return settings.every(({ path, value }) => isDeepStrictEqual(valueAt(config, path), value));
}
