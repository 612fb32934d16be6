/** `environment` and `env_file`. */
import { resolve } from 'node:path';
import { ComposeError } from '../errors.ts';
import { envFile } from '../reading/env-file.ts';
import { fieldsOf, isFields, isText, itemsOf, pairsOf, stringOf, wordOf } from '../value.ts';
import type { Scope } from './scope.ts';

/** Kubernetes replaces `$(NAME)` in variables and commands, Compose does not. */
export const literal = (text: string): string => text.replaceAll('$(', '$$$$(');

export function environmentOf({ fields, project, sources }: Scope): { name: string; value: string }[] {
  const { variables } = project;
  const found = new Map<string, string>();
  const add = (name: string, value: string | undefined) => {
    // A name alone takes the value that it has where the command runs.
    const known = value ?? variables(name);
    if (known !== undefined) found.set(name, known);
  };
  for (const item of itemsOf(fields.get('env_file'))) {
    const of = isFields(item) ? fieldsOf(item) : new Map([['path', item]]);
    const path = resolve(item.place.folder, wordOf(of.get('path')) ?? '');
    const file = sources.find(path);
    if (!file?.bytes) {
      if (wordOf(of.get('required')) === 'false') continue;
      throw new ComposeError(item.place, `the file ${path} does not exist`);
    }
    const refuse = (why: string) => {
      throw new ComposeError(item.place, `${path}: ${why}`);
    };
    const how = { variables, missing: () => {}, refuse };
    for (const [name, value] of envFile(file.bytes.toString(), how, wordOf(of.get('format')) === 'raw')) add(name, value);
  }
  for (const [name, value] of pairsOf(fields.get('environment')))
    add(name, isText(value) && value.text === undefined ? undefined : stringOf(value));
  return [...found].map(([name, value]) => ({ name, value: literal(value) }));
}
