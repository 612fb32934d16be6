/** The layout of help: commands by topic, then examples. */
import type { Command, Help, HelpConfiguration } from 'commander';
import { pathOf } from './command.ts';
import { examples } from './examples.ts';
import { placeText } from './places.ts';

/** The commands of `kontiki -h`, in order. */
export const topics: Record<string, readonly string[]> = {
  'This host': ['install', 'uninstall', 'up', 'reset', 'status', 'logs', 'config', 'kubeconfig', 'version'],
  'Cluster management': ['member', 'setup', 'token', 'upgrade', 'access', 'key'],
  'Workloads and storage': ['compose', 'manifests', 'image', 'volume', 'migrate'],
  'Monitoring and troubleshooting': ['ui', 'alert', 'top', 'why', 'what-if', 'doctor'],
  'Object history': ['history', 'diff', 'restore', 'audit'],
  'Backup and disaster recovery': ['backup', 'quorum'],
  Development: ['dev'],
};

const capitalized = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}`;

export const examplesOf = (command: Command): readonly string[] => examples[pathOf(command)] ?? [];

/** The arguments of a command, such as `<pvc> <file>`. */
export const operandsOf = (command: Command): string => command.usage().replace(/^(\[options\] ?)?(\[command\] ?)?/, '');

export const descriptionOf = (command: Command): string =>
  `${capitalized(command.description())}. ${placeText(command)}`.trimEnd();

/** A description's first sentence stands for it in lists. */
const summaryOf = (command: Command) => capitalized(command.description().split('. ')[0] ?? '');

type Item = readonly [term: string, description: string];
/** The heading is '' for items that have none. */
type Block = readonly [heading: string, items: readonly Item[]];

function commandBlocks(command: Command, help: Help): Block[] {
  const visible = help.visibleCommands(command);
  const item = (one: Command): Item => [one.name(), summaryOf(one)];
  if (command.parent) return [['', visible.map(item)]];
  const named = (name: string) => visible.filter((one) => one.name() === name).map(item);
  const listed = Object.values(topics).flat();
  return [
    ...Object.entries(topics).map(([topic, names]): Block => [topic, names.flatMap(named)]),
    ['Other', visible.filter((one) => !listed.includes(one.name())).map(item)],
  ];
}

/** Tools read these sections, so headings within one are indented and capitalized: none looks like a section or a command. */
function section(title: string, blocks: readonly Block[], help: Help): string[] {
  const filled = blocks.filter(([, items]) => items.length > 0);
  const width = Math.max(0, ...filled.flatMap(([, items]) => items.map(([term]) => term.length)));
  const texts = filled.map(([heading, items]) =>
    [...(heading ? [`  ${heading}:`] : []), ...items.map(([term, text]) => help.formatItem(term, width, text, help))].join('\n'),
  );
  return texts.length > 0 ? [`${title}:\n${texts.join('\n\n')}`] : [];
}

function formatHelp(command: Command, help: Help): string {
  const options = help.visibleOptions(command).map((one): Item => [one.flags, help.optionDescription(one)]);
  const shown = examplesOf(command).map((example) => `  ${example}`);
  return `${[
    `Usage: ${help.commandUsage(command)}`,
    help.boxWrap(descriptionOf(command), help.helpWidth ?? 80),
    ...section('Commands', commandBlocks(command, help), help),
    ...section('Options', [['', options]], help),
    ...(shown.length > 0 ? [`Examples:\n${shown.join('\n')}`] : []),
  ].join('\n\n')}\n`;
}

export const helpLayout: HelpConfiguration = { formatHelp };
