/** Reads the members of one name from the JSON of a stored object, without parsing it. */
import { asBuffer } from '../../lib/bytes.ts';
import type { StoreRecord } from '../../store/types.ts';

/**
 * Returns the function that finds the texts of all members with this name, wherever in the object they are. Only texts that JSON
 * writes without escapes come out right, as names and labels are.
 */
export function membersNamed(name: string): (record: StoreRecord) => string[] {
  const start = `${JSON.stringify(name)}:"`;
  return ({ value }) => {
    const bytes = asBuffer(value);
    const texts: string[] = [];
    for (let at = bytes.indexOf(start); at >= 0; at = bytes.indexOf(start, at)) {
      at += start.length;
      texts.push(bytes.toString('utf8', at, bytes.indexOf('"', at)));
    }
    return texts;
  };
}
