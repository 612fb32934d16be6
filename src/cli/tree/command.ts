/** Commander's command, extended by a topic, a place and examples, and by suggestions for unknown commands. */
import { Command } from 'commander';

/** The headings of `kontiki -h`, in order. */
export const topics = [
  'This host',
  'Cluster management',
  'Workloads and storage',
  'Monitoring and troubleshooting',
  'Object history',
  'Backup and disaster recovery',
  'Development',
] as const;
export type Topic = (typeof topics)[number];

/**
 * - `anywhere`: it needs only a kubeconfig, or nothing. Only these run on macOS and Windows.
 * - `linux`: it needs Linux, but no node. Its name says what it does to this host.
 * - `host`: it acts on this host, also on one that is no node. A user who has only a kubeconfig gets a note first.
 * - `node`: it needs a node's daemon or files. A user who has only a kubeconfig is refused.
 */
export type Place = 'anywhere' | 'linux' | 'host' | 'node';

export interface Varying {
  /** For help. */
  text: string;
  of(options: Record<string, unknown>, operands: readonly string[]): Place;
}

interface Declared {
  topic?: { name: Topic; position: number };
  place?: Place | Varying;
  examples: readonly string[];
}

// Commander's methods return its own type. Every command is a KontikiCommand, since its root is one.
declare module 'commander' {
  interface Command {
    readonly declared: Declared;
    /** Where help lists a top-level command. Positions start at 1. */
    topic(name: Topic, position: number): this;
    runs(place: Place | Varying): this;
    /** For its help, the manual page and the reference. A test parses them. */
    examples(...lines: string[]): this;
  }
}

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
  override readonly declared: Declared = { examples: [] };

  override topic(name: Topic, position: number): this {
    this.declared.topic = { name, position };
    return this;
  }

  override runs(place: Place | Varying): this {
    this.declared.place = place;
    return this;
  }

  override examples(...lines: string[]): this {
    this.declared.examples = lines;
    return this;
  }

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
