/** A command that a POSIX shell splits into exactly these words. */
export function commandLine(...words: readonly string[]): string {
  return words.map((word) => (/^[\w./:=,@-]+$/.test(word) ? word : singleQuoted(word))).join(' ');
}

export const singleQuoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;
