/** Decides whether a response is indented. Indentation grows with depth times width, so a small object can need hundreds of MB. Pure. */

/** A value that needs more indentation, or is deeper, is sent as JSON on one line. Writing YAML copies the text at each level. */
const indentationBytesMax = 16 << 20;
const indentedDepthMax = 100;
/** YAML folds a long string into lines of about this length or more. */
const foldedLength = 20;

export const isIndentable = (value: unknown): boolean => indentationOf(value, 0) <= indentationBytesMax;

function indentationOf(value: unknown, depth: number): number {
  if (depth > indentedDepthMax) return Infinity;
  if (typeof value === 'string') return 2 * depth * linesOf(value);
  let bytes = 2 * depth;
  if (typeof value !== 'object' || value === null) return bytes;
  for (const member of Object.values(value)) bytes += indentationOf(member, depth + 1);
  return bytes;
}

function linesOf(text: string): number {
  let lines = 1 + Math.floor(text.length / foldedLength);
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) lines++;
  return lines;
}

/** JSON that is also YAML, which forbids some characters and reads others as line breaks. */
export const oneLine = (value: unknown): string =>
  JSON.stringify(value).replace(
    /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
