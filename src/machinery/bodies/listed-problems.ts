/** Bounds the problems that a response lists. Each may repeat a long key or value, so together they could be far larger than the body. */

/** The problem that passes this total length is the last. */
export const listedLengthMax = 1024 * 1024;

/** The first `countMax` texts, or fewer if they are long. Does not read the others. */
export function firstProblems(texts: Iterable<string>, countMax: number): string[] {
  const listed: string[] = [];
  let length = 0;
  for (const text of texts) {
    listed.push(text);
    length += text.length;
    if (listed.length >= countMax || length > listedLengthMax) break;
  }
  return listed;
}
