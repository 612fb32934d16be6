/** Finds the configuration file. It loads no parser, since a witness needs it too. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';

/** The configuration of the Debian package, and every command's default. */
export const installedConfig = '/etc/kontiki/config.yaml';
/** Overrides the default file. `kontiki dev shell` sets it, so that commands there use that peer. */
export const configVariable = 'KONTIKI_CONFIG';

export function usualConfig(): string | undefined {
  return process.env[configVariable] || (existsSync(installedConfig) ? installedConfig : undefined);
}

/** The file of a daemon with this command line. */
export function configFileOf(args: string[]): string | undefined {
  const { config } = parseArgs({ args, strict: false, options: { config: { type: 'string' } } }).values;
  return typeof config === 'string' ? config : usualConfig();
}
