/** Parses and rewrites Ingress paths, including ingress-nginx capture groups. Pure. */

import { trimTrailingSlashes } from '../lib/text/slashes.ts';
import { asPath, asText, type Path, type Text } from './checked.ts';

export interface Rewrite {
  /** The part of the path to replace; undefined for all of it. */
  from?: Path;
  to: Text;
  /** Replaces whole segments: `/x` by `/y` turns `/x/z` into `/y/z`. Otherwise `to` directly precedes the rest. */
  segments?: true;
}

export interface RoutedPath {
  path: Path;
  rewrite?: Rewrite;
}

/** `/app(/|$)(.*)`, `/app/(.*)`, `/app/?(.*)`, `/()(.*)` and `/app/.*`: a prefix, perhaps a group, and the rest, perhaps as a group. */
const grouped = /^(\/[\w./~%-]*?|)(?:\/\??)?(\((?:\/\|\$)?\))?(\(\.\*\)|\.\*)$/;
const plain = /^[\w./~%-]*$/;

export interface PathOptions {
  /** Replaces the path; `$1` and so on stand for capture groups. */
  rewrite?: string;
  /** Paths are regular expressions. */
  regular?: true;
  /** Strips the rule's path before forwarding. */
  strips?: true;
}

/** The result is URL-encoded; a prefix has no trailing slash. It reads only expressions that stand for a prefix. Throws RoutingError. */
export function pathOf(
  written: string,
  exact: boolean,
  { rewrite: target, regular, strips }: PathOptions = {},
): RoutedPath | { problem: string } {
  const [, prefix, separator, last] = (!exact && grouped.exec(written)) || [];
  if (prefix === undefined) {
    if (!exact && (regular ? /[[\]{}()*+?^$|\\]/ : /^[^(]*\(.*\)/).test(written)) {
      return {
        problem: `Path ${written} is not supported: this regular expression needs ingress-nginx's use-regex`,
      };
    }
    const path = exact ? asPath(encoded(written)) : prefixOf(written);
    if (target === undefined)
      return strips && path ? { path, rewrite: { from: path, to: asText(''), segments: true } } : { path };
    return target.includes('$') ? withoutGroup(written, target) : { path, rewrite: { to: asText(target) } };
  }
  const path = prefixOf(prefix);
  if (target === undefined) return { path };
  if (!target.includes('$')) return { path, rewrite: { to: asText(target) } };
  if (last === '.*') return withoutGroup(written, target);
  const rest = separator ? '$2' : '$1';
  const to = target.slice(0, -rest.length);
  if (!target.endsWith(rest) || to.includes('$') || !plain.test(path)) {
    return { problem: `Path ${written} cannot be rewritten to ${target}: the target must end with ${rest}` };
  }
  return { path, rewrite: { from: path, to: asText(to) } };
}

const withoutGroup = (written: string, target: string) => ({ problem: `Path ${written} has no capture group for ${target}` });

const prefixOf = (path: string) => asPath(trimTrailingSlashes(encoded(path)));

/** Encoded characters stay as they are. */
const encoded = (path: string) => encodeURI(path.toWellFormed()).replace(/%25(?=[\da-f]{2})/gi, '%');
