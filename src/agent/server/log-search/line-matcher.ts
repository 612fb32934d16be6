/** Decides which lines match `grep`. Words are also found in whole blocks, which is many times as fast. Pure. */
import { type LineFilter, literalPattern, patternOf } from '../../../machinery/pods/log-search.ts';

export interface LineMatcher {
  matches(text: string): boolean;
  /** Only for words. Returns a function that finds the next position at which a line may match, or -1. */
  finderIn?(block: Buffer): (from: number) => number;
  /** False if a line with these bytes, as latin1, cannot match. */
  mayMatch(bytes: string): boolean;
  /** Whether `matches` may take any time. */
  mayHang: boolean;
}

const sampleBytes = 2_048;
/** A shorter part is found too often, and for a longer one `indexOf` changes its algorithm. */
const partBytes = { least: 3, most: 6 };

export function lineMatcher({ grep = '', ignoreCase }: LineFilter): LineMatcher {
  const pattern = patternOf(grep, ignoreCase);
  const matches = (text: string) => pattern.test(text);
  const word = wordOf(grep);

  if (word && !ignoreCase) {
    const bytes = Buffer.from(word);
    const inLatin1 = bytes.toString('latin1');
    const finderIn = (block: Buffer) => {
      const needle = block.length > sampleBytes ? fastestPart(bytes, block.subarray(0, sampleBytes)) : bytes;
      return (from: number) => block.indexOf(needle, from);
    };
    return { matches, finderIn, mayMatch: (line) => line.includes(inLatin1), mayHang: false };
  }

  // ASCII words match the same in latin1, where positions in the text are those in the block.
  if (/^[ -~]+$/.test(grep) && (word || grep.split('|').every(wordOf))) {
    const anywhere = new RegExp(pattern, `${pattern.flags}g`);
    const finderIn = (block: Buffer) => {
      const text = block.toString('latin1');
      return (from: number) => {
        anywhere.lastIndex = from;
        return anywhere.exec(text)?.index ?? -1;
      };
    };
    return { matches, finderIn, mayMatch: matches, mayHang: false };
  }
  return { matches, mayMatch: () => true, mayHang: grep !== '' };
}

/**
 * `indexOf` looks for the first byte of a short needle with vector instructions. So it is several times as fast with the part of the
 * word that begins with its rarest byte.
 */
function fastestPart(word: Buffer, sample: Buffer): Buffer {
  const counts = new Uint16Array(256);
  for (let at = 0; at < sample.length; at++) counts[sample[at]!]!++;

  let rarest = 0;
  for (let at = 1; at <= word.length - partBytes.least; at++) if (counts[word[at]!]! < counts[word[rarest]!]!) rarest = at;
  const part = word.subarray(rarest, rarest + partBytes.most);
  return sample.includes(part) ? word : part;
}

/** The text, if the pattern matches only one. */
function wordOf(grep: string): string | undefined {
  const word = grep.replace(/\\(\W)/g, '$1');
  return literalPattern(word) === grep ? word : undefined;
}
