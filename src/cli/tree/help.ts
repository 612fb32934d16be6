/** The layout of help: commands by topic, then examples. */
import type { Command, Help, HelpConfiguration } from 'commander';
import { type Topic, topics } from './command.ts';
import { placeText } from './places.ts';

/** The top-level commands of each topic, in order. */
export function commandsByTopic({ commands }: Command): [Topic, Command[]][] {
  const position = ({ declared }: Command) => declared.topic?.position ?? 0;
  const sorted = commands.toSorted((a, b) => position(a) - position(b));
  return topics.map((topic) => [topic, sorted.filter(({ declared }) => declared.topic?.name === topic)]);
}

const capitalized = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}`;

export const examplesOf = (command: Command): readonly string[] => command.declared.examples;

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
  return [
    ...commandsByTopic(command).map(([topic, commands]): Block => [topic, commands.map(item)]),
    ['Other', visible.filter((one) => !one.declared.topic).map(item)],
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
