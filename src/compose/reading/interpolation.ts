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

const name = /[A-Za-z_][A-Za-z0-9_]*/y;

export function interpolated(text: string, how: Interpolation): string {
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
      result += braced(text.slice(next + 2, end), how);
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
  const lineEnd = text.indexOf('\n', from);
  const last = text.lastIndexOf('}', lineEnd < 0 ? text.length : lineEnd);
  for (let [at, depth] = [from, 1]; at <= last; at++) {
    if (text[at] === '}' && --depth === 0) return at;
    // Compose skips the character after an opening brace, so `{}` does not close.
    if (text[at] === '{') [at, depth] = [at + 1, depth + 1];
  }
  return last < from ? -1 : last;
}

function setValue(variable: string, { variables, missing }: Interpolation): string {
  const value = variables(variable);
  if (value === undefined) missing(variable);
  return value ?? '';
}

/** Expands the text between the braces. */
function braced(text: string, how: Interpolation): string {
  const variable = nameAt(text, 0);
  const [, colon, kind, rest = ''] = /^(:?)([-?+])([\s\S]*)$/.exec(text.slice(variable.length)) ?? [];
  if (!variable || (kind === undefined && text !== variable)) return how.refuse(`invalid variable reference \${${text}}`);
  if (kind === undefined) return setValue(variable, how);
  const value = how.variables(variable);
  const isSet = value !== undefined && (colon === '' || value !== '');
  if (kind === '+') return isSet ? interpolated(rest, how) : '';
  if (isSet) return value;
  if (kind === '-') return interpolated(rest, how);
  return how.refuse(`the variable ${variable} must be set${rest ? `: ${interpolated(rest, how)}` : ''}`);
}
