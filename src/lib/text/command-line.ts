/** A command that a POSIX shell splits into exactly these words. */
export function commandLine(...words: readonly string[]): string {
  return words.map((word) => (/^[\w./:=,@-]+$/.test(word) ? word : singleQuoted(word))).join(' ');
}

/** `special` matches what the shell interprets even inside single quotes. */
export const singleQuoted = (word: string, special = /'/g): string => `'${word.replaceAll(special, "'\\$&'")}'`;
