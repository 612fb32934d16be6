/** `kontiki config`: validates a node's configuration, and shows the effective values and their sources. */
import type { Command } from 'commander';
import { type ShownSetting, withCluster } from '../../cluster/settings/cli.ts';
import { loadSettings, loadStartableConfig } from '../../config/linux/load.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { SettingsReport } from '../../rpc/messages/settings.ts';
import { callDaemon } from '../client/control-client.ts';
import { print, socketOf, textTable, wantsJson, withConfig, withOutput } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';

export function addConfigCommands(program: Command): void {
  const config = program.command('config').description('validate and show the node configuration');
  withOutput(config.command('check <file>').description('validate a configuration file. Needs no running daemon')).action(
    (file: string, output: { output?: string }) => {
      const isJson = wantsJson(output);
      const { warnings } = loadStartableConfig(file);
      if (isJson) return print({ file, warnings });
      for (const warning of warnings) stderr.write(`warning: ${warning}\n`);
      stdout.write(`${file} is valid\n`);
    },
  );
  withOutput(withConfig(config.command('show').description('show each effective value and its source'))).action(
    async ({ config: file, ...output }: { config?: string; output?: string }) => {
      const isJson = wantsJson(output);
      const settings = withCluster(loadSettings(file), await reportOf(file));
      if (isJson) return print(settings);
      stdout.write(textTable([['KEY', 'VALUE', 'SOURCE'], ...settings.map(rowOf)]));
    },
  );
}

/** Undefined when only the file can be shown. */
async function reportOf(file: string | undefined): Promise<SettingsReport | undefined> {
  try {
    return await callDaemon(socketOf(file), 'GET /settings');
  } catch (error) {
    const what = 'showing only the file; cluster settings may override it';
    stderr.write(`note: ${what}: ${errorMessage(error)}\n`);
    return undefined;
  }
}

function rowOf({ key, value, from, inFile }: ShownSetting): string[] {
  const text = value === undefined ? 'hidden on worker nodes' : typeof value === 'string' ? value : JSON.stringify(value);
  const source = from === 'this machine' ? 'detected' : from;
  return [key, text, inFile === undefined ? source : `${source}, overrides ${inFile.from}`];
}
