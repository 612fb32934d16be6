/** Named character classes: Perl's, POSIX names, Unicode categories and scripts. */
import { countSteps } from '../step-limit.ts';

/** Whether a code point is in the class. */
export type Test = (point: number) => boolean;

const within = (low: string, high: string): Test => {
  const [from, to] = [low.charCodeAt(0), high.charCodeAt(0)];
  return (point) => point >= from && point <= to;
};
const among = (characters: string): Test => {
  const points = new Set([...characters].map((character) => character.charCodeAt(0)));
  return (point) => points.has(point);
};
const not =
  (test: Test): Test =>
  (point) =>
    !test(point);

export const union = (tests: readonly Test[]): Test =>
  tests.length === 1 ? (tests[0] as Test) : (point) => tests.some((test) => test(point));

/** The code points in any of the ranges, which include their ends. A test takes logarithmic time. */
export function inRanges(ranges: readonly (readonly [low: number, high: number])[]): Test {
  const sorted = ranges.toSorted(([a], [b]) => a - b);
  const lows = sorted.map(([low]) => low);
  let highest = -1;
  const highestSoFar = sorted.map(([, high]) => {
    highest = Math.max(highest, high);
    return highest;
  });
  return (point) => {
    let [from, to] = [0, lows.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      if ((lows[middle] as number) <= point) from = middle + 1;
      else to = middle;
    }
    return from > 0 && point <= (highestSoFar[from - 1] as number);
  };
}

const digit = within('0', '9');
const lower = within('a', 'z');
const upper = within('A', 'Z');
const alpha = union([lower, upper]);
const alnum = union([alpha, digit]);
const space = among('\t\n\f\r ');

/** Letters, digits and the underscore; `\b` matches at the edges of words made of these. */
export const word = union([alnum, among('_')]);

const posix: Record<string, Test> = {
  alnum,
  alpha,
  ascii: (point) => point < 128,
  blank: among('\t '),
  cntrl: (point) => point < 32 || point === 127,
  digit,
  graph: within('!', '~'),
  lower,
  print: within(' ', '~'),
  punct: (point) => point > 32 && point < 127 && !alnum(point),
  space: among('\t\n\v\f\r '),
  upper,
  word,
  xdigit: union([digit, within('a', 'f'), within('A', 'F')]),
};

export function posixClass(name: string, negated: boolean): Test | undefined {
  const test = Object.hasOwn(posix, name) ? posix[name] : undefined;
  return test && negated ? not(test) : test;
}

const perl: Record<string, Test> = { d: digit, D: not(digit), s: space, S: not(space), w: word, W: not(word) };

export function escapedClass(letter: string): Test | undefined {
  return Object.hasOwn(perl, letter) ? perl[letter] : undefined;
}

/** A Unicode category (`L`, `Nd`) or script (`Greek`), negated by `^`. Each test looks at one character. */
export function namedClass(name: string, negated: boolean): Test | undefined {
  const plain = name.replace('^', '');
  if (plain === 'Any') return negated !== name.startsWith('^') ? () => false : () => true;
  const property = plain.length <= 2 ? `General_Category=${plain}` : `Script=${plain}`;
  countSteps(20_000);
  let pattern: RegExp;
  try {
    pattern = new RegExp(`^\\p{${property}}$`, 'u');
  } catch {
    return undefined;
  }
  const test: Test = (point) => {
    countSteps(5);
    return pattern.test(String.fromCodePoint(point));
  };
  return negated !== name.startsWith('^') ? not(test) : test;
}
