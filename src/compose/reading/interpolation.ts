/** Interpolates `$NAME`, `${NAME:-default}` and similar forms, as Compose does. */

export type Variables = (name: string) => string | undefined;

export interface Interpolation {
  variables: Variables;
  /** Called for an unset variable. */
  missing: (name: string) => void;
  /** Throws. */
  refuse: (why: string) => never;
}

export const unsetText = 'variable is not set; using an empty string. For a dollar sign, write $$';

/** Of references such as `${A:-${B}}`. Deeper ones are refused. */
const depthMax = 100;

const name = /[A-Za-z_][A-Za-z0-9_]*/y;

export function interpolated(text: string, how: Interpolation, depth = 0): string {
  if (depth > depthMax) return how.refuse(`variable references are nested more than ${depthMax} deep; set a variable in .env`);

  let result = '';
  let at = 0;
  for (let next = text.indexOf('$'); next >= 0; next = text.indexOf('$', at)) {
    result += text.slice(at, next);
    const rest = text[next + 1];
    if (rest === '$') {
      result += '$';
      at = next + 2;
    } else if (rest === '{') {
      const end = closing(text, next + 2);
      if (end < 0) return how.refuse(`unterminated \${; for a dollar sign, write $$`);
      result += braced(text.slice(next + 2, end), how, depth + 1);
      at = end + 1;
    } else {
      const found = nameAt(text, next + 1);
      if (found) result += setValue(found, how);
      else result += '$';
      at = next + 1 + found.length;
    }
  }
  return result + text.slice(at);
}

function nameAt(text: string, at: number): string {
  name.lastIndex = at;
  return name.exec(text)?.[0] ?? '';
}

/** The brace matching the one before `from`, else the line's last closing brace, else -1. */
function closing(text: string, from: number): number {
  let [depth, last] = [1, -1];
  let isSkipped = false;
  for (let at = from; at < text.length && text[at] !== '\n'; at++) {
    if (text[at] === '}') last = at;
    if (!isSkipped && text[at] === '}' && --depth === 0) break;
    // Compose skips the character after an opening brace, so `{}` does not close.
    isSkipped = !isSkipped && text[at] === '{';
    if (isSkipped) depth++;
  }
  return last;
}

function setValue(variable: string, { variables, missing }: Interpolation): string {
  const value = variables(variable);
  if (value === undefined) missing(variable);
  return value ?? '';
}

/** Expands the text between the braces. */
function braced(text: string, how: Interpolation, depth: number): string {
  const variable = nameAt(text, 0);
  const [, colon, kind, rest = ''] = /^(:?)([-?+])([\s\S]*)$/.exec(text.slice(variable.length)) ?? [];
  if (!variable || (kind === undefined && text !== variable)) return how.refuse(`invalid variable reference \${${text}}`);
  if (kind === undefined) return setValue(variable, how);
  const value = how.variables(variable);
  const isSet = value !== undefined && (colon === '' || value !== '');
  if (kind === '+') return isSet ? interpolated(rest, how, depth) : '';
  if (isSet) return value;
  if (kind === '-') return interpolated(rest, how, depth);
  return how.refuse(`the variable ${variable} must be set${rest ? `: ${interpolated(rest, how, depth)}` : ''}`);
}
