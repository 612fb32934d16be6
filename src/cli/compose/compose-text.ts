/** What `kontiki compose` prints. */

import { stringify } from 'yaml';
import type { Converted } from '../../compose/convert.ts';
import { noteText } from '../../compose/sources.ts';
import { linesText, printable } from '../../lib/text/printable.ts';

export function yamlText(value: object): string {
  const options = { aliasDuplicateObjects: false, compat: 'yaml-1.1', lineWidth: 0 };
  const text = stringify(value, options);
  // An escape keeps its value only within double quotes.
  return printable(text) === text ? text : stringify(value, { ...options, defaultStringType: 'QUOTE_DOUBLE' });
}

export const manifestsText = ({ objects }: Pick<Converted, 'objects'>): string => objects.map(yamlText).join('---\n');

export const notesText = ({ notes }: Pick<Converted, 'notes'>): string => linesText(notes.map(noteText));
