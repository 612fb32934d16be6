/** What `kontiki compose` prints. */
import { stringify } from 'yaml';
import type { Converted } from '../../compose/convert.ts';

export const manifestsText = ({ objects }: Pick<Converted, 'objects'>): string =>
  objects.map((object) => stringify(object, { aliasDuplicateObjects: false, compat: 'yaml-1.1', lineWidth: 0 })).join('---\n');

export const notesText = ({ notes }: Pick<Converted, 'notes'>): string =>
  notes.map(({ location: { file, line }, of, text }) => `${file}:${line}: ${of}: ${text}\n`).join('');
