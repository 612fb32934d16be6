/** Escapes user text for haproxy's configuration. Pure. Source: haproxy manual, "Quoting and escaping". */

/** One word of a line. */
export function word(text: string): string {
  const escaped = (byte: number) => `\\x${byte.toString(16).padStart(2, '0')}`;
  return text.replace(/[^\w./:,=-]+/gu, (part) => [...Buffer.from(part)].map(escaped).join('')) || '""';
}

/** One word in a log-format context, where haproxy expands `%`. */
export const format = (text: string) => word(text.replaceAll('%', '%%'));

/** An empty value in a log-format context. An empty word would end the line. */
export const emptyFormat = '%[str()]';

/** A regular expression that matches this text literally. */
export const pattern = (text: string) => word(text.replace(/[^\w/%~-]/g, (character) => `[${character}]`));

/** Bounds a user's regular expression, so that it cannot stall other requests. At the limit the text does not match. */
export const bounded = (expression: string) => `(*LIMIT_MATCH=100000)${expression}`;

/** Divides a list of any length, since haproxy's lines have a limit. */
export const inChunks = <T>(list: readonly T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(list.length / size) }, (_, index) => list.slice(index * size, (index + 1) * size));
