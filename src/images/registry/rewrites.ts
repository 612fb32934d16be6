/** Rewrites of repository names for mirrors, in the syntax of Go's regular expressions. Pure. */
import type { NativePattern } from '../../lib/regex/native.ts';

export interface Rewrite extends NativePattern {
  /** May refer to groups as $1, ${1}, $name or ${name}. */
  replacement: string;
}

/** Applies the first rewrite that changes the name. */
export function rewritten(repository: string, rewrites: readonly Rewrite[]): string {
  return rewrites.map((rewrite) => replaceAll(repository, rewrite)).find((name) => name !== repository) ?? repository;
}

function replaceAll(text: string, { pattern, names, replacement }: Rewrite): string {
  let result = '';
  let end: number | undefined;
  for (const match of text.matchAll(pattern)) {
    // Go ignores an empty match right after another one, so (.*) matches once.
    if (match[0] === '' && match.index === end) continue;
    const expanded = replacement.replace(/\$(?:\$|\{(\w+)\}|(\w+))/g, (_, braced?: string, bare?: string) => {
      const name = braced ?? bare;
      if (name === undefined) return '$';
      return (
        (/^\d+$/.test(name) ? match[Number(name)] : match.find((group, at) => names[at] === name && group !== undefined)) ?? ''
      );
    });
    result += text.slice(end ?? 0, match.index) + expanded;
    end = match.index + match[0].length;
  }
  return result + text.slice(end);
}
