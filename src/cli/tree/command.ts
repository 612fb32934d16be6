/** Commander's command, extended by aliases (aliases.ts) and by suggestions for the words of other programs. */
import { Command, type ParseOptionsResult } from 'commander';

/** Other tools' names for Kontiki's commands. The first candidate that the group has is suggested. */
const synonyms: Record<string, readonly string[]> = {
  rm: ['remove', 'revoke'],
  delete: ['remove', 'revoke'],
  del: ['remove', 'revoke'],
  ls: ['list', 'member'],
  get: ['list', 'status'],
  ps: ['status'],
  new: ['create', 'add'],
  mk: ['create', 'add'],
  inspect: ['verify', 'status', 'show'],
  load: ['import', 'restore'],
  save: ['export', 'backup', 'create'],
  start: ['up'],
  join: ['up'],
  log: ['logs'],
  node: ['member'],
  nodes: ['member'],
  stop: ['down'],
};

type Action = Parameters<Command['action']>[0];

export class KontikiCommand extends Command {
  /** Set on an alias: the command that it stands for. */
  aliasOf: KontikiCommand | undefined;
  /** Set on a group whose verb may be left out: `upgrade FILE` is `upgrade start FILE`. */
  impliedVerb: KontikiCommand | undefined;
  /** Flags that stand for a verb of this group: `upgrade --pause` is `upgrade pause`. */
  readonly verbsByFlag = new Map<string, Command>();
  #action: Action | undefined;

  override createCommand(name?: string): KontikiCommand {
    return new KontikiCommand(name);
  }

  override action(action: Action): this {
    this.#action = action;
    return super.action(action);
  }

  /** Adds a subcommand with the arguments, options and action of `target`. It is hidden, unless this is an alias already. */
  addAlias(name: string, target: KontikiCommand): void {
    const alias = this.command(name, { hidden: !this.aliasOf }) as KontikiCommand;
    alias.aliasOf = target;
    alias.description(`same as ${pathOf(target)}. ${capitalized(target.description())}`);
    for (const argument of target.registeredArguments) alias.addArgument(argument);
    for (const option of target.options) alias.addOption(option);
    if (target.#action) alias.action(target.#action);
  }

  /** The number of operands tells a verb from an argument that is spelled like one, if the group has an implied verb. */
  override parseOptions(args: string[]): ParseOptionsResult {
    if (!this.impliedVerb) return super.parseOptions(args);
    const { operands, flags } = classified(args, this.commands);
    const run = (verb: Command, usedAt?: number) => ({ operands: [verb.name()], unknown: args.filter((_, at) => at !== usedAt) });
    for (const { word, at } of flags) {
      const verb = this.verbsByFlag.get(word);
      if (verb) return run(verb, at);
    }
    const [first] = operands;
    const named = this.commands.find((verb) => verb.name() === first?.word);
    const wantsHelp = flags.some(({ word }) => word === '-h' || word === '--help');
    if (named && (wantsHelp || accepts(named, operands.length - 1))) return run(named, first?.at);
    if (accepts(this.impliedVerb, operands.length)) return run(this.impliedVerb);
    return named ? run(named, first?.at) : super.parseOptions(args);
  }

  /** Commander calls this for an unknown command. Its own suggestions cover only similar spellings. */
  unknownCommand(): void {
    const [word = ''] = this.args;
    const names = this.commands.map((command) => command.name());
    const meant = Object.hasOwn(synonyms, word) ? synonyms[word]?.find((name) => names.includes(name)) : undefined;
    if (meant) this.error(`error: unknown command '${word}'\n(Did you mean ${meant}?)`, { code: 'commander.unknownCommand' });
    // It is missing in commander's types.
    (Command.prototype as unknown as KontikiCommand).unknownCommand.call(this);
  }
}

interface Word {
  word: string;
  at: number;
}

/** Leaves out the values of options. The verb is not known yet, so the options of all `verbs` count. */
function classified(args: readonly string[], verbs: readonly Command[]): { operands: Word[]; flags: Word[] } {
  const withValue = verbs.flatMap(({ options }) => options).filter(({ required }) => required);
  const operands: Word[] = [];
  const flags: Word[] = [];
  for (let at = 0, hasOptionsEnded = false; at < args.length; at++) {
    const word = args[at] ?? '';
    if (hasOptionsEnded || !/^-./.test(word)) operands.push({ word, at });
    else if (word === '--') hasOptionsEnded = true;
    else if (withValue.some(({ short, long }) => word === short || word === long)) at++;
    else flags.push({ word, at });
  }
  return { operands, flags };
}

function accepts({ registeredArguments: wanted }: Command, count: number): boolean {
  const least = wanted.filter(({ required }) => required).length;
  return count >= least && (count <= wanted.length || wanted.some(({ variadic }) => variadic));
}

export const capitalized = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}`;

/** The words after `kontiki`, such as `volume backup create`. */
export function pathOf(command: Command): string {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}`.trimStart() : '';
}

export function commandAt(program: Command, words: readonly string[]): KontikiCommand | undefined {
  let found: Command | undefined = program;
  for (const word of words) found = found?.commands.find((command) => command.name() === word);
  return found instanceof KontikiCommand ? found : undefined;
}
