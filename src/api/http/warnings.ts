import { cutText } from '../../lib/text/cut-text.ts';
import { firstWarnings } from '../objects/first-warnings.ts';
import { headerOfText } from '../requests/header-text.ts';

/** Limit for the total length. Beyond it each text is truncated. */
const charactersMax = 4096;
const cutTextMax = 256;

/** Warning headers (RFC 7234, code 299), which kubectl prints: one value for each distinct text. */
export function warningHeaders(texts: readonly string[]): string[] {
  const all = firstWarnings(new Set(texts)).map((text) => text.replace(/\p{Cc}/gu, ' '));
  const long = all.reduce((sum, text) => sum + text.length, 0) > charactersMax;
  const shown: string[] = [];
  let characters = 0;
  for (const text of all) {
    if (characters >= charactersMax) break;
    const part = long ? cutText(text, cutTextMax) : text;
    characters += part.length;
    shown.push(headerOfText(`299 - "${part.replace(/[\\"]/g, '\\$&')}"`));
  }
  return shown;
}
