/** Decides which lines match `grep`. A literal is also searched for in whole blocks, which is many times as fast. Pure. */
import { type LineFilter, literalPattern, patternOf } from '../../../machinery/pods/log-search.ts';

export interface LineMatcher {
  matches(text: string): boolean;
  /** Only for literals, and alternatives of them. Returns a function that finds the next position at which a line may match, or -1. */
  finderIn?(block: Buffer): (from: number) => number;
  /** False if a line with these bytes, as latin1, cannot match. */
  mayMatch(bytes: string): boolean;
  /** Whether `matches` runs a user's regular expression, which can backtrack without end. */
  mayHang: boolean;
}

/** The start of a block, in which `fastestPart` counts bytes. */
const sampleBytes = 2_048;
/** A shorter part is found too often, and for a longer one `indexOf` changes its algorithm. */
const partBytes = { least: 3, most: 6 };

export function lineMatcher({ grep = '', ignoreCase }: LineFilter): LineMatcher {
  const pattern = patternOf(grep, ignoreCase);
  const matches = (text: string) => pattern.test(text);
  const literal = literalOf(grep);

  if (literal && !ignoreCase) {
    const bytes = Buffer.from(literal);
    const inLatin1 = bytes.toString('latin1');
    const finderIn = (block: Buffer) => {
      const needle = block.length > sampleBytes ? fastestPart(bytes, block.subarray(0, sampleBytes)) : bytes;
      return (from: number) => block.indexOf(needle, from);
    };
    return { matches, finderIn, mayMatch: (line) => line.includes(inLatin1), mayHang: false };
  }

  // ASCII literals match the same in latin1, where positions in the text are those in the block.
  const isAscii = /^[ -~]+$/.test(grep);
  const hasOnlyLiterals = literal || grep.split('|').every(literalOf);
  if (isAscii && hasOnlyLiterals) {
    const search = new RegExp(pattern, `${pattern.flags}g`);
    const finderIn = (block: Buffer) => {
      const text = block.toString('latin1');
      return (from: number) => {
        search.lastIndex = from;
        return search.exec(text)?.index ?? -1;
      };
    };
    return { matches, finderIn, mayMatch: matches, mayHang: false };
  }
  return { matches, mayMatch: () => true, mayHang: grep !== '' };
}

/**
 * `indexOf` looks for the first byte of a short needle with vector instructions. So it is several times as fast with the part of the
 * literal that begins with its rarest byte.
 */
function fastestPart(literal: Buffer, sample: Buffer): Buffer {
  const counts = new Uint16Array(256);
  for (let at = 0; at < sample.length; at++) counts[sample[at]!]!++;

  let rarest = 0;
  for (let at = 1; at <= literal.length - partBytes.least; at++)
    if (counts[literal[at]!]! < counts[literal[rarest]!]!) rarest = at;
  const part = literal.subarray(rarest, rarest + partBytes.most);
  // A part that is already in the sample is too common.
  return sample.includes(part) ? literal : part;
}

/** The pattern without its escapes, if it is a literal: it has no other special characters. */
function literalOf(grep: string): string | undefined {
  const literal = grep.replace(/\\(\W)/g, '$1');
  return literalPattern(literal) === grep ? literal : undefined;
}
