/** `kontiki config`: validates a node's configuration, and shows the effective values and their sources. */
import type { Command } from 'commander';
import { type ShownSetting, withCluster } from '../../cluster/settings/cli.ts';
import { loadSettings, loadStartableConfig } from '../../config/linux/load.ts';
import { errorMessage } from '../../lib/errors.ts';
import { clusterSettings } from '../../machinery/resources/resources.ts';
import { checkSettings, clusterSections, settingsName } from '../../machinery/settings/cluster-settings.ts';
import type { SettingsReport } from '../../rpc/messages/settings.ts';
import {
  type AccessOptions,
  type Api,
  isRemote,
  selectsIdentity,
  sourceOfUser,
  withAccess,
  withApi,
} from '../client/api-access.ts';
import { callDaemon } from '../client/control-client.ts';
import { print, socketOf, textTable, wantsJson, withOutput } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';

export function addConfigCommands(program: Command): void {
  const config = program.command('config').topic('This host', 7).description('validate and show the node configuration');
  withOutput(config.command('check <file>').description('validate a configuration file. Needs no running daemon'))
    .runs('linux')
    .examples('kontiki config check /etc/kontiki/config.yaml')
    .action((file: string, output: { output?: string }) => {
      const isJson = wantsJson(output);
      const { warnings } = loadStartableConfig(file);
      if (isJson) return print({ file, warnings });
      for (const warning of warnings) stderr.write(`warning: ${warning}\n`);
      stdout.write(`${file} is valid\n`);
    });
  const showing = "show each effective value and its source. On a workstation, the cluster's";
  withOutput(withAccess(config.command('show').description(showing)))
    .runs('anywhere')
    .examples('kontiki config show')
    .action(async (options: AccessOptions & { output?: string }) => {
      const isJson = wantsJson(options);
      const settings = await settingsFor(options);
      if (isJson) return print(settings);
      stdout.write(textTable([['KEY', 'VALUE', 'SOURCE'], ...settings.map(rowOf)]));
    });
}

async function settingsFor(options: AccessOptions): Promise<ShownSetting[]> {
  if (selectsIdentity(options)) return withCluster([], await clusterReport(options));
  if (!isRemote(options)) {
    return withCluster(
      loadSettings(options.config),
      await callDaemon(socketOf(options.config), 'GET /settings').catch(showOnlyFile),
    );
  }

  // This host may be about to become a node, so its own values are listed too.
  const settings = withCluster(loadSettings(), await clusterReport(options).catch(showOnlyFile));
  stderr.write("note: this host is not a node; to see only the cluster's settings, pass --context\n");
  return settings;
}

/** After this, the cluster's settings are unknown. */
const readTimeoutMs = 10_000;

async function clusterReport(options: AccessOptions): Promise<SettingsReport> {
  const read = ({ client }: Api) => client.get(clusterSettings, settingsName, { signal: AbortSignal.timeout(readTimeoutMs) });
  const { spec = {} } = await withApi(options, read, sourceOfUser(options));
  const held = clusterSections.filter((section) => spec[section] !== undefined);
  return { now: checkSettings(spec).value as SettingsReport['now'], held, unheeded: [] };
}

function showOnlyFile(error: unknown): undefined {
  stderr.write(`note: showing only the file; cluster settings may override it: ${errorMessage(error)}\n`);
  return undefined;
}

function rowOf({ key, value, from, inFile }: ShownSetting): string[] {
  const text = value === undefined ? 'hidden on worker nodes' : typeof value === 'string' ? value : JSON.stringify(value);
  const source = from === 'this machine' ? 'detected' : from;
  return [key, text, inFile === undefined ? source : `${source}, overrides ${inFile.from}`];
}
