/** Paths of Ingresses, also with the groups that people write for ingress-nginx, and what becomes of them. Pure. */
import { withoutLastSlashes } from '../lib/slashes.ts';

export interface Rewrite {
  /** The part of the path that goes; undefined when all of it does. */
  from?: string;
  /** What comes in its place. */
  to: string;
  /** Replaces whole segments: `/x` by `/y` makes `/y/z` of `/x/z`. Left out: `to` goes directly before the rest. */
  segments?: true;
}

export interface RoutedPath {
  path: string;
  rewrite?: Rewrite;
}

/** `/app(/|$)(.*)`, `/app/(.*)`, `/app/?(.*)`, `/()(.*)` and `/app/.*`: a prefix, perhaps a group, and the rest, perhaps as a group. */
const grouped = /^(\/[\w./~%-]*?|)(?:\/\??)?(\((?:\/\|\$)?\))?(\(\.\*\)|\.\*)$/;
const plain = /^[\w./~%-]*$/;

export interface PathWishes {
  /** Replaces the path; `$1` and so on stand for what the groups of a path hold. */
  rewrite?: string;
  /** Paths are meant as regular expressions. */
  regular?: true;
  /** Pods get paths without that of the rule. */
  strips?: true;
}

/** The result is in the form that clients send; a prefix has no slash at its end. Few regular expressions are understood. */
export function pathOf(
  written: string,
  exact: boolean,
  { rewrite: target, regular, strips }: PathWishes = {},
): RoutedPath | { problem: string } {
  const [, prefix, separator, last] = (!exact && grouped.exec(written)) || [];
  if (prefix === undefined) {
    if (!exact && (regular ? /[[\]{}()*+?^$|\\]/ : /^[^(]*\(.*\)/).test(written)) {
      return {
        problem: `Path ${written} is not supported: the only regular expressions allowed are a trailing (/|$)(.*), /(.*) or /.*`,
      };
    }
    const path = exact ? encoded(written) : prefixOf(written);
    if (target === undefined) return strips && path ? { path, rewrite: { from: path, to: '', segments: true } } : { path };
    return target.includes('$') ? withoutGroup(written, target) : { path, rewrite: { to: target } };
  }
  const path = prefixOf(prefix);
  if (target === undefined) return { path };
  if (!target.includes('$')) return { path, rewrite: { to: target } };
  if (last === '.*') return withoutGroup(written, target);
  const rest = separator ? '$2' : '$1';
  const to = target.slice(0, -rest.length);
  if (!target.endsWith(rest) || to.includes('$') || !plain.test(path)) {
    return { problem: `Path ${written} cannot be rewritten to ${target}: the target must end with ${rest}` };
  }
  return { path, rewrite: { from: path, to } };
}

const withoutGroup = (written: string, target: string) => ({ problem: `Path ${written} has no capture group for ${target}` });

const prefixOf = (path: string) => withoutLastSlashes(encoded(path));

/** Encoded characters stay as they are. */
const encoded = (path: string) => encodeURI(path.toWellFormed()).replace(/%25(?=[\da-f]{2})/gi, '%');
