/** Bounds what a project expands to. Aliases, variables, `extends` and `include` can each double a small file many times. */

import { sizeText } from '../lib/text/size-text.ts';
import { ComposeError } from './errors.ts';
import { isList, isText, type Value } from './value.ts';

/** A larger project is refused. */
const projectBytesMax = 64 << 20;
/** What a value counts besides its text. */
export const valueBytes = 64;

export class Budget {
  #leftBytes = projectBytesMax;

  /** Throws ComposeError once the budget is used up. */
  spend(bytes: number, location: { file: string; line?: number }): void {
    this.#leftBytes -= bytes;
    if (this.#leftBytes >= 0) return;

    const parts = 'aliases, variables, extends, includes, port ranges and the files of each service';
    throw new ComposeError(
      location,
      `with its ${parts}, the project is larger than ${sizeText(projectBytesMax, 'amount')}; split it`,
    );
  }
}

export function sizeOf(value: Value): number {
  let bytes = valueBytes;
  if (isText(value)) bytes += value.text?.length ?? 0;
  else if (isList(value)) for (const item of value.items) bytes += sizeOf(item);
  else for (const [key, field] of value.fields) bytes += key.length + sizeOf(field);
  return bytes;
}
