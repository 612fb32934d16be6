/**
 * Parses regular expressions with RE2's syntax. Features that RE2 omits because they have no time limit, such as backreferences and
 * look-around, are refused. Source: the RE2 page "Syntax".
 */
import { countSteps } from '../step-limit.ts';
import { escapedClass, inRanges, namedClass, posixClass, type Test, union } from './classes.ts';

export type Assertion = 'textStart' | 'textEnd' | 'lineStart' | 'lineEnd' | 'wordBoundary' | 'noWordBoundary';

export type Pattern =
  | { kind: 'empty' }
  | { kind: 'character'; test: Test }
  | { kind: 'assertion'; assertion: Assertion }
  /** A capturing group. */
  | { kind: 'group'; part: Pattern; name: string | undefined }
  | { kind: 'sequence'; parts: Pattern[] }
  | { kind: 'choice'; options: Pattern[] }
  | { kind: 'repeat'; part: Pattern; least: number; most: number; greedy: boolean };

/** An invalid pattern, with Go's message. */
export class PatternError extends Error {
  constructor(what: string, where: string) {
    super(`error parsing regexp: ${what}: \`${where}\``);
  }
}

/** RE2's limits. Patterns beyond them are refused. */
const repeatMax = 1000;
const depthMax = 250;
/** Longer patterns are refused before they are read. */
const lengthMax = 100_000;
/** Patterns with more different classes such as `\p{Greek}` are refused, since each is slow to build. */
const namedClassesMax = 100;

interface Flags {
  /** i: ignore case. */
  fold: boolean;
  /** m: ^ and $ match at line ends. */
  lines: boolean;
  /** s: . matches line breaks. */
  dotAll: boolean;
  /** U: repetitions are non-greedy unless marked. */
  swapGreed: boolean;
}

const controls: Record<string, number> = { a: 7, f: 12, t: 9, n: 10, r: 13, v: 11 };

export function parsePattern(text: string): Pattern {
  countSteps(1_000 + 50 * Math.min(text.length, lengthMax));
  if (text.length > lengthMax)
    throw new PatternError(`expression longer than ${lengthMax} characters`, `${text.slice(0, 20)}...`);
  const parser = new PatternParser(text);
  return parser.whole();
}

class PatternParser {
  readonly #text: string;
  readonly #points: string[];
  readonly #namedClasses = new Map<string, Test | undefined>();
  #at = 0;
  #depth = 0;
  #flags: Flags = { fold: false, lines: false, dotAll: false, swapGreed: false };

  constructor(text: string) {
    this.#text = text;
    this.#points = [...text];
  }

  whole(): Pattern {
    const pattern = this.#choice();
    if (this.#at < this.#points.length) throw new PatternError('unexpected )', this.#text);
    return pattern;
  }

  #peek(): string | undefined {
    return this.#points[this.#at];
  }

  #took(expected: string): boolean {
    if (this.#peek() !== expected) return false;
    this.#at++;
    return true;
  }

  #slice(from: number): string {
    return this.#points.slice(from, this.#at).join('');
  }

  #choice(): Pattern {
    if (++this.#depth > depthMax) throw new PatternError('expression nests too deeply', this.#text);
    const options = [this.#sequence()];
    while (this.#took('|')) options.push(this.#sequence());
    this.#depth--;
    return options.length === 1 ? (options[0] as Pattern) : { kind: 'choice', options };
  }

  #sequence(): Pattern {
    const parts: Pattern[] = [];
    for (let next = this.#peek(); next !== undefined && next !== '|' && next !== ')'; next = this.#peek()) {
      const part = this.#atom();
      if (part) parts.push(this.#repeated(part));
    }
    return parts.length === 1 ? (parts[0] as Pattern) : parts.length === 0 ? { kind: 'empty' } : { kind: 'sequence', parts };
  }

  #repeated(part: Pattern): Pattern {
    const start = this.#at;
    const bounds = this.#bounds();
    if (!bounds) return part;
    const lazy = this.#took('?');
    const written = this.#slice(start);
    const again = this.#at;
    if (this.#bounds()) throw new PatternError('invalid nested repetition operator', written + this.#slice(again));
    const [least, most] = bounds;
    if (least > repeatMax || (most !== Infinity && (most > repeatMax || most < least))) {
      throw new PatternError('invalid repeat count', written);
    }
    return { kind: 'repeat', part, least, most, greedy: lazy === this.#flags.swapGreed };
  }

  /** `*`, `+`, `?`, `{n}`, `{n,}`, `{n,m}`; other text after a brace is literal. */
  #bounds(): [number, number] | undefined {
    if (this.#took('*')) return [0, Infinity];
    if (this.#took('+')) return [1, Infinity];
    if (this.#took('?')) return [0, 1];
    if (this.#peek() !== '{') return undefined;
    const match = /^\{(\d{1,9})(,(\d{1,9})?)?\}/.exec(this.#points.slice(this.#at, this.#at + 24).join(''));
    if (!match) return undefined;
    this.#at += match[0].length;
    const least = Number(match[1]);
    return [least, match[2] === undefined ? least : match[3] === undefined ? Infinity : Number(match[3])];
  }

  #character(test: Test): Pattern {
    return { kind: 'character', test };
  }

  #literal(character: string): Pattern {
    const point = character.codePointAt(0) as number;
    if (!this.#flags.fold) return this.#character((other) => other === point);
    return this.#character(folded((other) => other === point));
  }

  /** Undefined when it only sets flags. */
  #atom(): Pattern | undefined {
    const start = this.#at;
    const next = this.#points[this.#at++] as string;
    const { lines, dotAll } = this.#flags;
    switch (next) {
      case '(':
        return this.#group();
      case '[':
        return this.#character(this.#class(start));
      case '.':
        return this.#character(dotAll ? () => true : (point) => point !== 10);
      case '^':
        return { kind: 'assertion', assertion: lines ? 'lineStart' : 'textStart' };
      case '$':
        return { kind: 'assertion', assertion: lines ? 'lineEnd' : 'textEnd' };
      case '\\':
        return this.#escape(start);
      case '*':
      case '+':
      case '?':
        throw new PatternError('missing argument to repetition operator', next);
      case '{': {
        this.#at--;
        if (this.#bounds()) throw new PatternError('missing argument to repetition operator', this.#slice(start));
        this.#at++;
        return this.#literal(next);
      }
      default:
        return this.#literal(next);
    }
  }

  #group(): Pattern | undefined {
    const outer = this.#flags;
    const isPlain = this.#peek() !== '?';
    let name: string | undefined;

    if (this.#took('?')) {
      const rest = this.#points.slice(this.#at, this.#at + 64).join('');
      const named = /^(?:P?<([A-Za-z0-9_]+)>)/.exec(rest);
      name = named?.[1];
      if (named) this.#at += named[0].length;
      else {
        const flags = /^([imsU]*)(?:-([imsU]+))?([:)])/.exec(rest);
        if (!flags)
          throw new PatternError('invalid or unsupported Perl syntax', `(?${rest.slice(0, rest.startsWith('<') ? 2 : 1)}`);
        this.#at += flags[0].length;
        this.#flags = withFlags(outer, flags[1] as string, flags[2] ?? '');
        if (flags[3] === ')') return undefined;
      }
    }

    const pattern = this.#choice();
    if (!this.#took(')')) throw new PatternError('missing closing )', this.#text);
    this.#flags = outer;
    return isPlain || name ? { kind: 'group', part: pattern, name } : pattern;
  }

  #escape(start: number): Pattern {
    const next = this.#peek();
    if (next === undefined) throw new PatternError('trailing backslash at end of expression', '');
    if (next === 'A' || next === 'z' || next === 'b' || next === 'B') {
      this.#at++;
      const assertions = { A: 'textStart', z: 'textEnd', b: 'wordBoundary', B: 'noWordBoundary' } as const;
      return { kind: 'assertion', assertion: assertions[next] };
    }
    if (next === 'Q') return this.#quoted();
    const set = this.#escapedSet(start);
    if (set) return this.#character(this.#flags.fold ? folded(set) : set);
    return this.#literal(this.#escapedCharacter(start));
  }

  #quoted(): Pattern {
    const points = this.#points;
    let end = this.#at + 1;
    while (end < points.length && !(points[end] === '\\' && points[end + 1] === 'E')) end++;
    const literal = points.slice(this.#at + 1, end);
    this.#at = Math.min(end + 2, points.length);
    return { kind: 'sequence', parts: literal.map((character) => this.#literal(character)) };
  }

  /** `\d`, `\pL`, `\p{Greek}` …; moves after it, or stays if there is none. */
  #escapedSet(start: number): Test | undefined {
    const next = this.#peek() as string;
    const perl = escapedClass(next);
    if (perl) {
      this.#at++;
      return perl;
    }
    if (next !== 'p' && next !== 'P') return undefined;
    this.#at++;
    const match = /^(?:\{(\^?[A-Za-z_]+)\}|([A-Z]))/.exec(this.#points.slice(this.#at, this.#at + 48).join(''));
    this.#at += match?.[0].length ?? 1;
    const written = this.#slice(start);
    const known = this.#namedClasses;
    if (match && !known.has(written)) {
      if (known.size === namedClassesMax) throw new PatternError(`more than ${namedClassesMax} Unicode classes`, written);
      known.set(written, namedClass((match[1] ?? match[2]) as string, next === 'P'));
    }
    const test = known.get(written);
    if (!test) throw new PatternError('invalid character class range', written);
    return test;
  }

  #escapedCharacter(start: number): string {
    const next = this.#points[this.#at++] as string;
    if (Object.hasOwn(controls, next)) return String.fromCodePoint(controls[next] as number);
    if (/[^A-Za-z0-9]/.test(next) && next.charCodeAt(0) < 128) return next;
    const rest = this.#points.slice(this.#at, this.#at + 12).join('');
    const hex = next === 'x' ? /^(?:\{([0-9a-fA-F]{1,8})\}|([0-9a-fA-F]{2}))/.exec(rest) : null;
    if (hex) {
      this.#at += hex[0].length;
      const point = Number.parseInt((hex[1] ?? hex[2]) as string, 16);
      if (point <= 0x10ffff) return String.fromCodePoint(point);
    }
    const octal = /^[0-7]{1,3}/.exec(next + rest)?.[0];
    if (octal !== undefined && (next === '0' || octal.length > 1)) {
      this.#at += octal.length - 1;
      return String.fromCodePoint(Number.parseInt(octal, 8));
    }
    throw new PatternError('invalid escape sequence', this.#slice(start));
  }

  #class(start: number): Test {
    const negated = this.#took('^');
    const ranges: [number, number][] = [];
    // Keyed by their text, so that a repeated set is tested once.
    const sets = new Map<string, Test>();
    let first = true;
    while (first || this.#peek() !== ']') {
      if (this.#peek() === undefined) throw new PatternError('missing closing ]', this.#points.slice(start).join(''));
      first = false;
      const from = this.#at;
      const item = this.#classItem(start);
      if (Array.isArray(item)) ranges.push(item);
      else sets.set(this.#slice(from), item);
    }
    this.#at++;
    const test = union([inRanges(ranges), ...sets.values()]);
    const counted: Test = (point) => {
      countSteps(1 + 2 * sets.size);
      return test(point);
    };
    const any = this.#flags.fold ? folded(counted) : counted;
    return negated ? (point) => !any(point) : any;
  }

  #classItem(start: number): Test | [low: number, high: number] {
    const from = this.#at;
    const posix = this.#peek() === '[' && /^\[:(\^?)([a-z]+):\]/.exec(this.#points.slice(this.#at, this.#at + 16).join(''));
    if (posix) {
      this.#at += posix[0].length;
      const test = posixClass(posix[2] as string, posix[1] === '^');
      if (!test) throw new PatternError('invalid character class range', posix[0]);
      return test;
    }
    if (this.#peek() === '\\') {
      this.#at++;
      if (this.#peek() === undefined) throw new PatternError('missing closing ]', this.#points.slice(start).join(''));
      const set = this.#escapedSet(from);
      if (set) return set;
      this.#at--;
    }
    const low = this.#classCharacter();
    if (this.#peek() !== '-' || this.#points[this.#at + 1] === ']' || this.#points[this.#at + 1] === undefined) {
      return [low, low];
    }
    this.#at++;
    const high = this.#classCharacter();
    if (high < low) throw new PatternError('invalid character class range', this.#slice(from));
    return [low, high];
  }

  #classCharacter(): number {
    const start = this.#at;
    const next = this.#points[this.#at++] as string;
    return (next === '\\' && this.#peek() !== undefined ? this.#escapedCharacter(start) : next).codePointAt(0) as number;
  }
}

function withFlags(flags: Flags, on: string, off: string): Flags {
  const set = (letter: string, before: boolean) => (off.includes(letter) ? false : on.includes(letter) || before);
  return {
    fold: set('i', flags.fold),
    lines: set('m', flags.lines),
    dotAll: set('s', flags.dotAll),
    swapGreed: set('U', flags.swapGreed),
  };
}

/** The test for a character, ignoring case. */
function folded(test: Test): Test {
  return (point) => {
    if (test(point)) return true;
    countSteps(8);
    const character = String.fromCodePoint(point);
    const [lower, upper] = [character.toLowerCase(), character.toUpperCase()];
    return test(lower.codePointAt(0) as number) || test(upper.codePointAt(0) as number);
  };
}
