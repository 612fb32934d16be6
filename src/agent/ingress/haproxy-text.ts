/** Writes users' text into haproxy's configuration so that it stays text. Pure. Source: haproxy manual, "Quoting and escaping". */

/** One word of a line. */
export function word(text: string): string {
  const escaped = (byte: number) => `\\x${byte.toString(16).padStart(2, '0')}`;
  return text.replace(/[^\w./:,=-]+/gu, (part) => [...Buffer.from(part)].map(escaped).join('')) || '""';
}

/** One word where haproxy replaces what follows a percent sign. */
export const format = (text: string) => word(text.replaceAll('%', '%%'));

/** A part of a regular expression that stands for this text. */
export const pattern = (text: string) => word(text.replace(/[^\w/%~-]/g, (character) => `[${character}]`));

/** A user's regular expression. The limit ends a search that would keep other requests waiting; the text then does not fit. */
export const bounded = (expression: string) => `(*LIMIT_MATCH=100000)${expression}`;

/** Divides a list of any length, since haproxy's lines have a limit. */
export const inChunks = <T>(list: readonly T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(list.length / size) }, (_, index) => list.slice(index * size, (index + 1) * size));
