/** `command`, `entrypoint` and `stop_signal`. */

import { constants } from 'node:os';
import type { Container } from '../../machinery/kinds/types.ts';
import { ComposeError } from '../errors.ts';
import { isText, itemsOf, stringOf, type Value, wordOf } from '../value.ts';
import { literal } from './environment.ts';
import { reportField, reportKey, type Scope } from './scope.ts';
import { isSecret, type SecretValues } from './secret-values.ts';

export function commandOf(scope: Scope, secrets: SecretValues): Pick<Container, 'command' | 'args'> {
  const [command, args] = [wordsOf(scope, 'entrypoint', secrets), wordsOf(scope, 'command', secrets)];
  // An empty entrypoint clears the image's, so the command names the executable.
  if (command && command.length <= 1 && !command[0]) {
    if (args?.length) return { command: args };
    reportField(scope, 'entrypoint', "is ignored: to remove the image's entrypoint, also set command");
    return {};
  }
  return { ...(command && { command }), ...(args?.length && { args }) };
}

export function stopSignalOf({ fields }: Scope): string | undefined {
  const value = fields.get('stop_signal');
  const name = wordOf(value)?.toUpperCase().replace(/^SIG/, '');
  if (name === undefined || `SIG${name}` in constants.signals || /^(\d\d?|RT(MIN|MAX)([+-]\d\d?)?)$/.test(name)) return name;
  throw new ComposeError(value!.location, `unknown signal "${wordOf(value)}": expected a name such as SIGINT`);
}

function wordsOf(scope: Scope, key: string, secrets: SecretValues): string[] | undefined {
  const value = scope.fields.get(key);
  if (value === undefined || (isText(value) && value.text === undefined)) return undefined;

  const inSpec = (word: string, from: Value) => (word && isSecret(scope, from) ? `$(${secrets.word(word)})` : literal(word));
  if (!isText(value)) return itemsOf(value).map((item) => inSpec(stringOf(item), item));

  const { words, stop } = split(value);
  if (stop) reportKey(scope, value, key, `ends before the unquoted ${stop}, as in Docker Compose; to use a shell: sh -c '…'`);
  return words.map((word) => inSpec(word, value));
}

/** Splits the value of a command-line option. */
export const splitCommand = (text: string, option: string): string[] =>
  split({ text, location: { file: option, line: 1, dir: '' } }).words;

const escapes: Record<string, string> = { n: '\n', t: '\t' };
/** One piece of a word. No shell runs, so substitutions stay as they are written. */
const piece =
  /'(?<single>[^']*)'|"(?<double>(?:[^"\\]|\\.)*)"|\\(?<escaped>[^$]|\$(?!\())|\\?(?<kept>\$\((?:[^)\\]|\\.)*\)|`(?:[^`\\]|\\.)*`|[^'"\\`])/suy;

/** For the rest of a line in which a `$(` is not closed. No later one is, and each would search to the end. */
const pieceWithoutSubstitution = new RegExp(piece.source.replace('(?<kept>', '(?<kept>\\$|'), piece.flags);

/** Splits a line as Compose does: like a shell, but `\n` and `\t` are control characters, and an operator ends the line. */
function split(value: Value): { words: string[]; stop?: string } {
  const text = stringOf(value);
  const words: string[] = [];
  let word: string | undefined;
  let pattern = piece;
  for (let at = 0; at < text.length;) {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    if (!found) throw new ComposeError(value.location, 'unterminated quote');
    at = pattern.lastIndex;
    const { single, double, escaped, kept } = found.groups!;
    if (kept === '$' && text[at] === '(') pattern = pieceWithoutSubstitution;
    if (kept !== undefined && /^[ \t\r\n;&|<>]$/.test(kept)) {
      const isDescriptor = kept === '>' && /^\d+$/.test(word ?? '');
      if (word !== undefined && !isDescriptor) words.push(word);
      word = undefined;
      if (kept.trim()) return { words, stop: kept };
      continue;
    }
    const unescaped = double?.replace(/\\(.)/gsu, (_, letter: string) => escapes[letter] ?? letter);
    word = (word ?? '') + (single ?? unescaped ?? kept ?? escapes[escaped!] ?? escaped);
  }
  return { words: word === undefined ? words : [...words, word] };
}
