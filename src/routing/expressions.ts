/**
 * Validates the regular expressions of matches. They end up in the proxies shared by all Gateways, where a rejected one would
 * break every route. Accepts only syntax that all common dialects share. Pure.
 */

const lengthMax = 500;
/** Approximate limit on the compiled PCRE2 size, a third of its maximum. `{N}` multiplies the size. */
const sizeMax = 20_000;
const token = /\\.|\[(?:\\.|[^\]\\])*\]|\((?:\?.)?|\{\d+(?:,\d*)?\}|./g;
const escaped = /^\\[dDwWsSbB.*+?^$|()[\]{}/\\-]$/;

/** Why the expression cannot be served; undefined if it can. */
export function problemIn(expression: string): string | undefined {
  if (expression.length > lengthMax) return `regular expressions are limited to ${lengthMax} characters`;
  const unsupported = (part: string) => `${part} is not supported in the regular expression ${expression}`;
  try {
    new RegExp(expression, 'u');
  } catch {
    return `${expression} is not a valid regular expression`;
  }
  /** The size of each open group. */
  const sizes = [0];
  const add = (size: number) => sizes.push((sizes.pop() ?? 0) + size);
  let last = 0;
  for (const part of expression.match(token) ?? []) {
    if (!/^[\x20-\x7e]+$/.test(part)) return unsupported('non-ASCII text');
    if (part.startsWith('(?') && part !== '(?:') return unsupported(part);
    if (part.startsWith('(')) sizes.push(10);
    else if (part.startsWith('{')) {
      const times = Math.max(...part.match(/\d+/g)!.map(Number));
      add(last * times);
    } else {
      if (part.startsWith('\\') && !escaped.test(part)) return unsupported(part);
      if (part.startsWith('[') && !isClass(part)) return unsupported(part);
      last = part === ')' ? (sizes.pop() ?? 0) : part.startsWith('[') ? 40 : 4;
      add(last);
    }
  }
  return sizes[0]! > sizeMax ? `the regular expression ${expression} has too many repetitions` : undefined;
}

/** Dialects differ about empty classes, and about brackets within. */
function isClass(part: string): boolean {
  const inner = part.slice(part.startsWith('[^') ? 2 : 1, -1);
  return inner !== '' && (inner.match(/\\.|./g) ?? []).every((one) => (one.startsWith('\\') ? escaped.test(one) : one !== '['));
}

/** Whether a valid expression has `|` outside its groups. */
export function hasAlternatives(expression: string): boolean {
  let depth = 0;
  for (const part of expression.match(token) ?? []) {
    if (part === '|' && depth === 0) return true;
    if (part.startsWith('(')) depth++;
    if (part === ')') depth--;
  }
  return false;
}

/** The literal path segments that start every match, without a trailing slash. */
export function literalPrefixOf(expression: string): string {
  if (hasAlternatives(expression)) return '';
  const [plain = ''] = /^[\w/~-]*/.exec(expression.replace(/^\^/, '')) ?? [];
  const next = expression.replace(/^\^/, '').charAt(plain.length);
  // The last character may be optional or repeated.
  const sure = /[*+?{]/.test(next) ? plain.slice(0, -1) : plain;
  return sure.slice(0, Math.max(0, sure.lastIndexOf('/')));
}
