/** Decodes the text files that users write. */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { tolerating } from '../errors.ts';

export const encodingProblem = 'not UTF-8; save it as UTF-8, or as UTF-16 with a BOM';

/** UTF-8, or UTF-16 with a BOM. Undefined for anything else. */
export function strictText(bytes: Uint8Array): string | undefined {
  const text = tolerating(['ERR_ENCODING_INVALID_ENCODED_DATA'], () =>
    new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', { fatal: true }).decode(bytes),
  );
  // A text file has no NUL, but UTF-16 without a BOM is valid UTF-8 with many.
  return text?.includes('\0') ? undefined : text;
}

/** Every line of `text` ends with LF. With a `problem`, it is empty. */
export function decodeText(bytes: Uint8Array): { text: string; problem?: string } {
  const text = strictText(bytes);
  return text === undefined ? { text: '', problem: encodingProblem } : { text: text.replace(/\r\n?/g, '\n') };
}

/** Like `decodeText`, but throws an error that names the file. */
export function fileText(file: string, bytes: Uint8Array): string {
  const { text, problem } = decodeText(bytes);
  if (problem !== undefined) throw new Error(`${file} is ${problem}`);
  return text;
}
