/** The files that are made from the program itself, so that they are never out of date. Pure. */
import type { Command, Option } from 'commander';
import schema from '../../cluster-config/schema.json' with { type: 'json' };
import { metricsPage } from '../machinery/metrics/page.ts';
import { configHelp } from '../node/config/config.ts';
import { configurationPage, exampleFile } from '../node/config/reference.ts';
import { accessHelp } from './client/api-access.ts';
import { kontikiProgram } from './program.ts';

/** Their texts by path. */
export function references(): Record<string, string> {
  return {
    'cluster-config/reference.yaml': exampleFile(schema),
    'docs/reference/configuration.md': configurationPage(schema),
    'docs/reference/commands.md': commandsPage(kontikiProgram()),
    'docs/reference/metrics.md': metricsPage(),
  };
}

/** Options that mean the same everywhere; the page tells of them once. */
const isFormat = ({ flags }: Option) => flags === '-o, --output <format>';
const isCommon = (option: Option) =>
  option.long === '--dir' || isFormat(option) || [configHelp, ...accessHelp].includes(option.description);

function commandsPage(program: Command): string {
  return `# Commands

\`kontiki COMMAND --help\` shows the same. A command that fails prints the reason in one line and exits with 1.

All commands except \`kontiki dev\` have the option \`--config FILE\` for the daemon's configuration. Without it they use the file that \`KONTIKI_CONFIG\` names, else /etc/kontiki/config.yaml, or the defaults if there is no such file, as the daemon does. All \`kontiki dev\` commands have \`--dir FOLDER\` for the folder of the local cluster. \`-o json\` prints JSON for programs.

**Which cluster.** \`backup key\`, \`compose\`, \`diff\`, \`history\`, \`restore\`, \`top\`, \`ui\`, \`volume\`, \`what-if\` and \`why\` follow your kubeconfig as kubectl does: \`KUBECONFIG\`, which may name several files, else ~/.kube/config. They take kubectl's options \`--kubeconfig\`, \`--context\`, \`--cluster\`, \`--user\`, \`--server\` and \`--token\`. On a machine of the control plane they act as its administrator, unless you set \`KUBECONFIG\` or one of these options.

\`access\`, \`alerts\`, \`keys\`, \`member\`, \`members\`, \`snapshot save FILE\`, \`token\` and \`upgrade\` are for administrators. They ask the daemon of this machine, also when \`KUBECONFIG\` is set. They use your kubeconfig if you give one of kubectl's options, on a computer without a daemon, and where a worker may not do it. \`access\` takes only \`--kubeconfig\` and \`--context\`. \`version\` asks another cluster only if you give an option.

| command | |
|---|---|
${leavesOf(program, '').join('\n')}
`;
}

/** A group does nothing itself, unless it takes operands. */
export const isGroup = ({ commands, registeredArguments }: Command) => commands.length > 0 && registeredArguments.length === 0;

const operandsOf = (command: Command) => command.usage().replace(/^\[options\] ?(\[command\] ?)?/, '');

/** A row for each command that does something. */
function leavesOf(command: Command, before: string): string[] {
  return command
    .createHelp()
    .visibleCommands(command)
    .filter((part) => part.name() !== 'help')
    .flatMap((part) => {
      const name = `${before}${part.name()}`;
      return [...(isGroup(part) ? [] : [rowOf(part, name)]), ...leavesOf(part, `${name} `)];
    });
}

function rowOf(command: Command, name: string): string {
  const operands = operandsOf(command);
  const json = command.options.some(isFormat) ? '[-o json]' : '';
  const options = command.options.filter((option) => !isCommon(option));
  const usage = ['kontiki', name, operands, json].filter((part) => part !== '').join(' ');
  const texts = [sentence(command.description()), ...options.map(({ flags, description }) => `\`${flags}\`: ${description}`)];
  return `| \`${usage}\` | ${texts.join('<br>').replaceAll('|', '\\|')} |`;
}

const sentence = (text: string) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
