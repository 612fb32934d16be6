/** Splits a manifest file into documents, and parses one into plain data, which can cross threads and be cached. Pure. */
import { isObject, tryParse } from '../../lib/collections/json.ts';
import { sizeText } from '../../lib/text/size-text.ts';
import { isQuickYaml } from '../bodies/yaml-aside.ts';
import { readYaml, type YamlLocation, YamlProblem, type YamlText } from '../bodies/yaml-text.ts';
import type { KubeObject } from '../kinds/types.ts';
import { fieldLines } from './field-lines.ts';
import type { Parser } from './pacer.ts';

/** The API takes no larger request, and the store no larger value. */
export const objectBytesMax = 3 << 20;

export interface Document {
  text: string;
  /** Its first line in the file. */
  line: number;
}

export interface ParsedObject {
  json: string;
  line: number;
  /** See field-lines.ts. */
  fieldLines: Uint32Array;
}

export interface ParsedDocument extends Pick<YamlText, 'aliasBytes'> {
  /** The first line of the document that was parsed. The other lines count from there. */
  line: number;
  objects: ParsedObject[];
  /** `other`: it configures something else. A manifest with a typo does not, nor does a failed download such as `404: Not Found`. */
  content: 'none' | 'other' | 'manifests';
  /** Why it is not valid as manifests. */
  problem?: { line?: number; why: string };
}

export interface DocumentRequest extends Document {
  /** A List ends with the first object past this number. */
  objectsMax: number;
}

const hasContent = /(?:^|\n)(?![%#])[^\S\n]*\S/;

/** A line that begins with `---` always separates documents, even inside a string. */
export function* documentsIn(text: string): Generator<Document, void> {
  let [start, line] = [0, 1];
  // As in kubectl, each document is a YAML stream of its own, which may begin with a BOM.
  const documentOf = (piece: string) =>
    piece.startsWith('---\n') ? { text: piece.slice('---\n'.length), line: line + 1 } : { text: piece, line };

  for (const { index } of text.matchAll(/^---(?=\s|$)/gm)) {
    const piece = text.slice(start, index);
    // Directives belong to the document after them.
    if (!hasContent.test(piece) && /^%/m.test(piece)) continue;
    yield documentOf(piece);
    line += lineBreaksIn(piece);
    start = index;
  }
  yield documentOf(text.slice(start));
}

function lineBreaksIn(text: string): number {
  let count = 0;
  for (let at = 0; at < text.length; at++) if (text.charCodeAt(at) === 10) count++;
  return count;
}

export const documentParser: Parser<DocumentRequest, ParsedDocument> = {
  name: 'manifestDocument',
  isQuick: ({ text }) => isQuickYaml(text),
  parse: parseDocument,
};

export function parseDocument({ text, line, objectsMax }: DocumentRequest): ParsedDocument {
  const empty = { line, objects: [], aliasBytes: 0 };
  // A large JSON file of another kind, such as a lock file, may be past the limits of YAML.
  if (text.length > objectBytesMax && contentOf(tryParse(text)) === 'other')
    return { ...empty, content: 'other', problem: { line, why: 'not a Kubernetes object' } };

  let read: YamlText;
  try {
    read = readYaml(text, { locations: true, firstLine: line });
  } catch (error) {
    if (!(error instanceof YamlProblem)) throw error;
    return { ...empty, content: 'manifests', problem: { why: error.message } };
  }

  const { value, location, duplicates, more, aliasBytes } = read;
  const parsed = { ...empty, aliasBytes, content: contentOf(value) };
  if (duplicates[0] !== undefined) return { ...parsed, problem: { why: duplicates[0] } };
  if (more) return { ...parsed, problem: { line, why: 'missing document separator: put a --- line between the documents' } };
  return value === null || value === undefined ? parsed : { ...parsed, ...objectsIn(value, location!, objectsMax) };
}

function contentOf(value: unknown): ParsedDocument['content'] {
  const count = (object: object, pattern: RegExp) => Object.keys(object).filter((key) => pattern.test(key)).length;
  const isOther = (one: unknown) =>
    isObject(one) &&
    count(one, /^(?:apiVersion|kind|metadata|spec|items)$/i) < 2 &&
    count(one, /^(?:\d{3}|message|errors?)$/) === 0;

  const values = [value ?? []].flat();
  if (values.length === 0) return 'none';
  return values.every(isOther) ? 'other' : 'manifests';
}

function objectsIn(root: unknown, start: YamlLocation, objectsMax: number): Pick<ParsedDocument, 'objects' | 'problem'> {
  const objects: ParsedObject[] = [];
  // The next one is last.
  const pending = [{ value: root, location: start }];
  while (pending.length > 0 && objects.length <= objectsMax) {
    const { value, location } = pending.pop()!;
    const line = firstLineOf(value, location);
    const refused = (why: string) => ({ objects: [], problem: { line, why } });
    if (!isObject(value)) return refused('not a Kubernetes object');

    const { apiVersion, kind, items, metadata } = value;
    if (typeof kind !== 'string' || kind === '') return refused('this object has no kind');
    if (typeof apiVersion !== 'string' || apiVersion === '') return refused(`this ${kind} has no apiVersion`);
    if (kind.endsWith('List') && Array.isArray(items)) {
      const list = location.at('items');
      for (let index = items.length - 1; index >= 0; index--) pending.push({ value: items[index], location: list.at(index) });
      continue;
    }

    const { name, generateName } = (metadata ?? {}) as Record<string, unknown>;
    if (!name && !generateName) return refused(`this ${kind} has no metadata.name`);
    const object = withoutState(value as unknown as KubeObject);
    const json = JSON.stringify(object);
    if (json.length > objectBytesMax)
      return refused(`this ${kind} is larger than ${sizeText(objectBytesMax, 'amount')}: split it`);
    objects.push({ json, line, fieldLines: fieldLines(object, location) });
  }
  return { objects };
}

/** Strips the server-populated fields that `kubectl get -o yaml` prints. */
function withoutState(object: KubeObject): KubeObject {
  const {
    uid: _,
    resourceVersion: _version,
    generation: _generation,
    creationTimestamp: _time,
    managedFields: _fields,
    selfLink: _link,
    ...metadata
  } = object.metadata;
  return { ...object, metadata };
}

/** A document's location is that of the separator before it. */
function firstLineOf(value: unknown, location: YamlLocation): number {
  const [first] = typeof value === 'object' && value !== null ? Object.keys(value) : [];
  return first === undefined ? location.line : location.at(Array.isArray(value) ? 0 : first).line;
}
