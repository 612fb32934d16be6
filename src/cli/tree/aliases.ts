/** The spellings of earlier releases. Scripts depend on them, so they stay for good; only `--help` and the reference list them. */
import { type Command, Option } from 'commander';
import { commandAt, type KontikiCommand, pathOf } from './command.ts';

/** Old spelling, then new. Options come first, so that an old command gets them too; a group precedes its commands. */
export const aliases: readonly (readonly [old: string, current: string])[] = [
  ['key rotate --authority', 'key rotate --ca'],
  ['member add --machines', 'member add --nodes'],
  ['token create --machines', 'token create --nodes'],
  ['dev up --peers', 'dev up --nodes'],
  ['volume mirror --copies', 'volume mirror --replicas'],
  ['alerts', 'alert list'],
  ['keys', 'key'],
  ['keys rotate', 'key rotate'],
  ['members', 'member list'],
  ['recover', 'quorum recover'],
  ['snapshot', 'backup'],
  ['snapshot save', 'backup create'],
  ['snapshot list', 'backup list'],
  ['snapshot verify', 'backup verify'],
  ['snapshot restore', 'backup restore'],
  ['upgrade --pause', 'upgrade pause'],
  ['upgrade --resume', 'upgrade resume'],
  ['upgrade --undo', 'upgrade rollback'],
  ['upgrade', 'upgrade start'],
  ['volume backup', 'volume backup create'],
  ['volume backups', 'volume backup list'],
  ['volume restore', 'volume backup restore'],
];

/** Stores its value under the name of the option that replaces it. */
class OptionAlias extends Option {
  readonly #target: Option;

  constructor(flag: string, target: Option) {
    super(target.flags.replace(target.long ?? '', flag), `same as ${target.long}`);
    this.#target = target;
    this.hideHelp();
  }

  override attributeName(): string {
    return this.#target.attributeName();
  }
}

function parsed(spelling: string): { words: string[]; flag: string | undefined } {
  const words = spelling.split(' ');
  return { flag: words.at(-1)?.startsWith('--') ? words.pop() : undefined, words };
}

/** Adds the aliases of the commands that `program` has; frequent.ts loads only some. */
export function addAliases(program: Command): void {
  for (const [oldSpelling, currentSpelling] of aliases) {
    const [old, current] = [parsed(oldSpelling), parsed(currentSpelling)];
    const target = commandAt(program, current.words);
    if (!target) continue;
    const existing = commandAt(program, old.words);
    const option = target.options.find(({ long }) => long === current.flag);
    if (old.flag && option) target.addOption(new OptionAlias(old.flag, option));
    else if (existing) addImpliedVerb(existing, target, old.flag);
    else commandAt(program, old.words.slice(0, -1))?.addAlias(old.words.at(-1) ?? '', target);
  }
}

/** `group` was a command itself. It meant `verb` when given `flag`, or, without a flag, when given that verb's arguments. */
function addImpliedVerb(group: KontikiCommand, verb: KontikiCommand, flag: string | undefined): void {
  const addHidden = (flags: string, description: string) => group.addOption(new Option(flags, description).hideHelp());
  if (flag) {
    group.verbsByFlag.set(flag, verb);
    addHidden(flag, `same as ${pathOf(verb)}`);
    return;
  }
  group.impliedVerb = verb;
  // Otherwise the parent would take the arguments apart, and "help" could not be one of them.
  group.parent?.enablePositionalOptions();
  group.helpCommand(false);
  for (const { flags } of verb.options) addHidden(flags, `same as in ${pathOf(verb)}`);
}
