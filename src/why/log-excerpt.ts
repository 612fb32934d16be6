/** The end of a log, as explanations show it. Pure. */
import { stripVTControlCharacters } from 'node:util';
import { cutText } from '../lib/text/cut-text.ts';
import type { LogExcerpt } from './explanation.ts';

export const excerptLinesMax = 10;
const lineLengthMax = 300;

/** A container's colours and line breaks would only clutter a response. */
export const unformatted = (text: string): string => stripVTControlCharacters(text).replace(/[\t\n\r]/g, ' ');

export function logExcerpt(pod: string, container: string, log: readonly string[]): LogExcerpt | undefined {
  const lines = log.slice(-excerptLinesMax).map((line) => unformatted(cutText(line, lineLengthMax)));
  return lines.length > 0 ? { pod, container, lines } : undefined;
}
