/** ConfigMaps and Secrets from files and values, with the hash of their content in their names. */

import { createHash } from 'node:crypto';
import { isObject } from '../../../lib/json.ts';
import type { KubeObject } from '../../types.ts';

export interface GeneratorOptions {
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  disableNameSuffixHash?: boolean;
  immutable?: boolean;
}

export interface Generator {
  name: string;
  namespace?: string;
  behavior?: string;
  literals?: readonly string[];
  files?: readonly string[];
  env?: string;
  envs?: readonly string[];
  /** The type of Secrets. */
  type?: string;
  options?: GeneratorOptions;
}

/** `read` gives the content of a file, and throws for one that is missing. */
export function generated(
  kind: 'ConfigMap' | 'Secret',
  { name, namespace, literals = [], files = [], env, envs = [], type, options = {} }: Generator,
  read: (path: string) => Uint8Array,
): KubeObject {
  const entries = new Map<string, Uint8Array>();
  for (const path of env === undefined ? envs : [...envs, env]) {
    for (const line of Buffer.from(read(path)).toString().split(/\r?\n/)) {
      if (!/^\s*(?:#|$)/.test(line)) entries.set(...pairOf(line.trimStart()));
    }
  }
  for (const file of files) {
    const at = file.indexOf('=');
    const path = file.slice(at + 1);
    entries.set(at < 0 ? path.slice(path.lastIndexOf('/') + 1) : file.slice(0, at), read(path));
  }
  for (const literal of literals) entries.set(...pairOf(unquoted(literal)));
  const { labels, annotations, immutable } = options;
  const metadata = { name, ...(namespace && { namespace }), ...(labels && { labels }), ...(annotations && { annotations }) };
  const object = { apiVersion: 'v1', kind, metadata, ...contentOf(kind, entries), ...(immutable && { immutable }) };
  return (kind === 'Secret' ? { ...object, type: type ?? 'Opaque' } : object) as KubeObject;
}

function pairOf(line: string): [string, Uint8Array] {
  const at = line.indexOf('=');
  return at < 0 ? [line, Buffer.alloc(0)] : [line.slice(0, at), Buffer.from(line.slice(at + 1))];
}

/** `a="b c"` as people write it for a shell. */
const unquoted = (literal: string) => literal.replace(/^([^=]*=)(["'])(.*)\2$/s, '$1$3');

function contentOf(kind: 'ConfigMap' | 'Secret', entries: ReadonlyMap<string, Uint8Array>): object {
  const [data, binaryData]: Record<string, string>[] = [{}, {}];
  for (const [key, value] of entries) {
    const bytes = Buffer.from(value);
    const text = bytes.toString();
    if (kind === 'Secret') data![key] = bytes.toString('base64');
    else if (Buffer.from(text).equals(bytes)) data![key] = text;
    else binaryData![key] = bytes.toString('base64');
  }
  return { ...(Object.keys(data!).length > 0 && { data }), ...(Object.keys(binaryData!).length > 0 && { binaryData }) };
}

/** Digits and letters that could form words are replaced. */
const letters: Record<string, string> = { 0: 'g', 1: 'h', 3: 'k', a: 'm', e: 't' };

/** The same as that of `kubectl kustomize`, so that objects keep their names whoever applies them. */
export function contentHash(object: KubeObject): string {
  const { kind, data = '', binaryData, stringData, type = '' } = object as KubeObject & Record<string, unknown>;
  // The name counts as empty there.
  const common = { data, kind, name: '' };
  const content =
    kind === 'Secret'
      ? { ...common, ...(isObject(stringData) && { stringData }), type }
      : { ...common, ...(isObject(binaryData) && { binaryData }) };
  const digest = createHash('sha256').update(goJson(content)).digest('hex').slice(0, 10);
  return [...digest].map((digit) => letters[digit] ?? digit).join('');
}

/** JSON as Go writes it: sorted, with these characters escaped. */
function goJson(value: unknown): string {
  const sorted = (one: unknown): unknown =>
    isObject(one)
      ? Object.fromEntries(
          Object.keys(one)
            .sort()
            .map((key) => [key, sorted(one[key])]),
        )
      : one;
  return JSON.stringify(sorted(value)).replace(
    /[<>&\u2028\u2029]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
