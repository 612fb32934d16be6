/** `command` and `entrypoint`. */

import type { Container } from '../../machinery/types.ts';
import { ComposeError } from '../errors.ts';
import { isText, itemsOf, stringOf, type Value } from '../value.ts';
import { literal } from './environment.ts';
import type { Scope } from './scope.ts';

export function commandOf({ fields }: Scope): Pick<Container, 'command' | 'args'> {
  const [command, args] = [wordsOf(fields.get('entrypoint')), wordsOf(fields.get('command'))];
  // An empty entrypoint removes that of the image: the command is the program.
  if (command?.length === 0 && args?.length) return { command: args };
  return { ...(command?.length && { command }), ...(args?.length && { args }) };
}

function wordsOf(value: Value | undefined): string[] | undefined {
  if (value === undefined || (isText(value) && value.text === undefined)) return undefined;
  const words = isText(value) ? shellWords(value, stringOf(value)) : itemsOf(value).map(stringOf);
  return words.map(literal);
}

const word = /\s*((?:[^\s'"\\]|\\[\s\S]|'[^']*'|"(?:[^"\\]|\\[\s\S])*")+)\s*/y;

/** Splits a line as a shell does, without running one. */
function shellWords(value: Value, text: string): string[] {
  const words: string[] = [];
  word.lastIndex = 0;
  while (word.lastIndex < text.length && text.slice(word.lastIndex).trim() !== '') {
    const found = word.exec(text);
    if (!found) throw new ComposeError(value.place, 'unterminated quote');
    words.push(unquoted(found[1]!));
  }
  return words;
}

const unquoted = (text: string) =>
  text.replace(
    /'([^']*)'|"((?:[^"\\]|\\[\s\S])*)"|\\([\s\S])/g,
    (_, single?: string, double?: string, escaped?: string) =>
      single ?? double?.replace(/\\(["\\$`\n])/g, '$1') ?? (escaped === '\n' ? '' : (escaped ?? '')),
  );
