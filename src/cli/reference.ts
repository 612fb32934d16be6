/** Reference files generated from the command tree. Pure. */
import type { Command, Option } from 'commander';
import schema from '../../cluster-config/schema.json' with { type: 'json' };
import { configHelp } from '../config/linux/load.ts';
import { configurationPage, exampleFile } from '../config/reference.ts';
import { accessHelp, namespaceDefault } from './client/api-access.ts';
import { metricsPage } from './metrics-reference.ts';
import { kontikiProgram } from './program.ts';
import { closedPipeExitCode } from './terminal/closed-pipe.ts';
import { pathOf } from './tree/command.ts';
import { commandsByTopic, descriptionOf, examplesOf, operandsOf } from './tree/help.ts';

/** Their texts by path. */
export function references(): Record<string, string> {
  return {
    'cluster-config/reference.yaml': exampleFile(schema),
    'docs/reference/configuration.md': configurationPage(schema),
    'docs/reference/commands.md': commandsPage(kontikiProgram()),
    'docs/reference/metrics.md': metricsPage(),
  };
}

/** Common options, which the page documents once. */
const isFormat = ({ flags }: Option) => flags === '-o, --output <format>';
const isCommon = (option: Option) =>
  option.long === '--dir' || isFormat(option) || [configHelp, ...accessHelp].includes(option.description);

function commandsPage(program: Command): string {
  const recurring = recurringRows(leavesOf(program));
  const sections = commandsByTopic(program).map(([topic, commands]) => {
    const links = commands.map(
      (command) => `[${command.name()}](#kontiki-${pathOf(leavesOf(command)[0]!).replaceAll(' ', '-')})`,
    );
    return [`## ${topic}`, links.join(', '), ...commands.flatMap((command) => sectionsOf(command, recurring))].join('\n\n');
  });
  return `# Commands

\`kontiki COMMAND -h\` shows the same help. A command that fails prints the reason in one line and exits with 1.

## Common options

All commands except \`kontiki dev\` take \`--config FILE\`, the daemon's configuration file. The default is \`KONTIKI_CONFIG\`, else /etc/kontiki/config.yaml, else the built-in defaults. \`kontiki dev\` needs Linux, and takes \`--dir DIRECTORY\`, the local cluster's directory. \`-o json\` prints JSON. An object is named as \`TYPE/NAME\` or \`TYPE NAME\`.

Control characters in the output are escaped, as in \`\\u001b\`; in tables and lists also newlines. JSON and YAML keep their values. Only archives and the output of containers pass unchanged, as with kubectl.

If the reader of a pipe exits early, as \`head\` does, the command finishes its work without further output. If that cuts off a backup, an image or a key on standard output, or a prompt, the command exits with ${closedPipeExitCode}.

## Recurring options

A command takes those that its usage names, with the value shown here.

${optionTable(recurring)}

## Selecting a cluster

A command needs only a kubeconfig, unless its description says otherwise. As with kubectl, that is \`KUBECONFIG\`, else ~/.kube/config, and the options are \`--kubeconfig\`, \`--context\`, \`--cluster\`, \`--user\`, \`--server\` and \`--token\`. \`access\` takes only the first two. \`version\` lists a remote cluster's nodes only if you pass one.

Without these options, root on a node is that cluster's administrator, in the namespace \`default\`; a worker uses your kubeconfig for what it may not do. There, \`KUBECONFIG\` counts only for \`audit\`, \`backup key\`, \`compose\`, \`diff\`, \`history\`, \`image -n\`, \`logs\`, \`migrate\`, \`restore\`, \`top\`, \`ui\`, \`volume\`, \`what-if\`, \`why\` and \`setup\`, except \`setup backups\`. If your kubeconfig is another cluster's, a note says which is used.

${sections.join('\n\n')}
`;
}

/** A group does nothing itself. */
export const isGroup = ({ commands }: Command): boolean => commands.length > 0;

/** The visible commands that do something, at or below this one. */
function leavesOf(command: Command): Command[] {
  if (!isGroup(command)) return [command];
  const visible = command.createHelp().visibleCommands(command);
  return visible.filter((part) => part.name() !== 'help').flatMap(leavesOf);
}

const ownOptions = ({ options }: Command): Option[] => options.filter((option) => !isCommon(option));

function optionRow(command: Command, option: Option): string {
  // The command's description already says what is in the namespace.
  const help = command.createHelp().optionDescription(option);
  const description = help.endsWith(namespaceDefault) ? `namespace; ${namespaceDefault}` : help;
  return `| \`${option.flags}\` | ${description.replaceAll('|', '\\|')} |`;
}

/** The rows that at least four commands have. The page has each once. */
function recurringRows(commands: Command[]): string[] {
  const rows = commands.flatMap((command) => {
    const options = ownOptions(command).filter((option) => !isOfGroup(command, option));
    return options.map((option) => optionRow(command, option));
  });
  return [...Map.groupBy(rows, (row) => row)].filter(([, same]) => same.length >= 4).map(([row]) => row);
}

/** Whether all commands of this one's top-level group take the option. */
function isOfGroup(command: Command, { long, description }: Option): boolean {
  let group = command;
  while (group.parent?.parent) group = group.parent;
  const takesIt = (leaf: Command) => ownOptions(leaf).some((one) => one.long === long && one.description === description);
  return isGroup(group) && leavesOf(group).length > 1 && leavesOf(group).every(takesIt);
}

const optionTable = (rows: string[]): string => ['| Option | Description |', '|---|---|', ...rows].join('\n');

/** A section for each command at or below this one. The options that all of them take stand once, before these. */
function sectionsOf(command: Command, recurring: string[]): string[] {
  const [first = command, ...others] = leavesOf(command);
  const shared = ownOptions(first)
    .filter((option) => isOfGroup(first, option))
    .map((option) => optionRow(first, option));
  const sections = [first, ...others].map((leaf) => commandSection(leaf, shared, recurring));
  if (shared.length === 0) return sections;

  const note = 'All commands of this group take these options. One that spells a flag differently lists it again.';
  return [`### kontiki ${pathOf(command)}`, note, optionTable(shared), ...sections];
}

function commandSection(command: Command, sharedRows: string[], recurring: string[]): string {
  const name = `kontiki ${pathOf(command)}`;
  const options = ownOptions(command).filter((option) => !sharedRows.includes(optionRow(command, option)));
  const flags = options
    .filter((option) => recurring.includes(optionRow(command, option)))
    .map(({ short, long }) => `[${short ?? long}]`);
  const json = command.options.some(isFormat) ? '[-o json]' : '';
  const usage = [name, operandsOf(command), ...flags, json].filter((part) => part !== '').join(' ');
  const blocks = [`### ${name}`, descriptionOf(command)];
  if (usage !== name) blocks.push(`Usage: \`${usage}\``);

  const rows = options.map((option) => optionRow(command, option)).filter((row) => !recurring.includes(row));
  if (rows.length > 0) blocks.push(optionTable(rows));

  // The heading and the usage already show the bare command, and its JSON form.
  const examples = examplesOf(command).filter((example) => ![name, `${name} -o json`].includes(example));
  // Examples with only one more word repeat the usage or an option.
  const isWorthShowing = examples.some((example) => example.slice(name.length).trim().includes(' '));
  if (isWorthShowing) blocks.push(['```sh', ...examples, '```'].join('\n'));

  return blocks.join('\n\n');
}
