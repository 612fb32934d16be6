/** Commander's command, extended by suggestions for the words of other programs and for a command without its group. */
import { Command } from 'commander';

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
  snapshot: ['backup'],
};

export class KontikiCommand extends Command {
  override createCommand(name?: string): KontikiCommand {
    return new KontikiCommand(name);
  }

  /** Commander calls this for an unknown command. Its own suggestions cover only similar spellings. */
  unknownCommand(): void {
    const [word = ''] = this.args;
    const names = this.commands.map((command) => command.name());
    const synonym = Object.hasOwn(synonyms, word) ? synonyms[word]?.find((name) => names.includes(name)) : undefined;
    const [group, ...others] = this.commands.filter((command) => commandAt(command, [word]));
    const meant = synonym ?? (group && others.length === 0 ? `${group.name()} ${word}` : undefined);
    if (meant) this.error(`error: unknown command '${word}'\n(Did you mean ${meant}?)`, { code: 'commander.unknownCommand' });
    // It is missing in commander's types.
    (Command.prototype as unknown as KontikiCommand).unknownCommand.call(this);
  }
}

/** The words after `kontiki`, such as `volume backup create`. */
export function pathOf(command: Command): string {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}`.trimStart() : '';
}

export function commandAt(program: Command, words: readonly string[]): Command | undefined {
  let found: Command | undefined = program;
  for (const word of words) found = found?.commands.find((command) => command.name() === word);
  return found;
}
