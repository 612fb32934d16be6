/** Reads, trims and masks the texts in which the server prints an object. Pure. */
import { readJson } from '../../machinery/bodies/exact-json.ts';

/** They change without anybody's edit, or differ in each dry run. */
const serverMetadata = new Set(['uid', 'resourceVersion', 'generation', 'creationTimestamp', 'managedFields']);

/** `hasStatus`: the status is the server's too. */
export function withoutServerFields(text: string, hasStatus: boolean): string {
  let [outer, inner] = ['', ''];
  const kept = text.split(/(?<=\n)/).filter((line) => {
    // The server indents the rest of a value further than its key.
    const [, indent, key = ''] = /^( {2})?([^\s-][^:]*):/.exec(line) ?? [];
    if (key && indent) inner = key;
    else if (key) [outer, inner] = [key, ''];

    return outer === 'metadata' ? !serverMetadata.has(inner) : !(hasStatus && outer === 'status');
  });
  return kept.join('');
}

export const resourceVersionIn = (text: string): string | undefined =>
  /(?:^|\n)metadata:\n(?:(?: [^\n]*)?\n)*? {2}resourceVersion: "?([^"\n]+)/.exec(text)?.[1];

/** Large integers stay exact. */
export function withResourceVersion(json: string, resourceVersion: string | undefined): string {
  const object = readJson(json) as { metadata: object };
  return JSON.stringify({ ...object, metadata: { ...object.metadata, resourceVersion } });
}

const mask = '(hidden)';
const lastApplied = /^ {4}["']?kubectl\.kubernetes\.io\/last-applied-configuration["']?:/;

/** For display only: masks a Secret's values, and the annotation in which kubectl repeats them. Each line stays one line. */
export function withoutSecretValues(text: string): string {
  let outer = '';
  /** Lines that are indented further than this continue a masked value. */
  let maskedIndent = Number.POSITIVE_INFINITY;
  const lines = text.split('\n').map((line) => {
    const indent = line.search(/\S/);
    if (indent < 0) return line;
    if (indent > maskedIndent) return `${' '.repeat(indent)}${mask}`;
    if (indent === 0) outer = line;

    const isMasked = indent > 0 && (outer === 'data:' || (outer === 'metadata:' && lastApplied.test(line)));
    maskedIndent = isMasked ? indent : Number.POSITIVE_INFINITY;
    // The indicator of a block is no part of its value.
    return isMasked ? line.replace(/: (?![|>]).*/s, `: ${mask}`) : line;
  });
  return lines.join('\n');
}
