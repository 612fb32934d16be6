/** Parses manifest files: multiple documents, lists, JSON. Each object keeps its source location. Pure. */
import { isObject } from '../../lib/collections/json.ts';
import { decodeText } from '../../lib/text/text-encoding.ts';
import { isDeep } from '../bodies/depth.ts';
import { readYaml, type YamlLocation, type YamlOptions, YamlProblem } from '../bodies/yaml-text.ts';
import { ManifestError } from '../errors.ts';
import type { KubeObject } from '../kinds/types.ts';

export interface Manifest {
  object: KubeObject;
  file: string;
  line: number;
  /** The line of a field such as `spec.containers[0].name`, or else of its parent. Missing after transfer over the network. */
  lineOf?: (field: string) => number;
}

type ReadOptions = Pick<YamlOptions, 'isRequest'>;

/** The same file extensions as kubectl. */
export const isManifestFile = (name: string): boolean => /\.(?:ya?ml|json)$/.test(name);

/** Whether an entry of a directory with these names belongs to a Helm chart, so that only Helm can read it. */
export const isChartPart = (name: string, names: readonly string[]): boolean =>
  ['templates', 'charts', 'crds'].includes(name) && names.includes('Chart.yaml') && !names.includes('Chart.yaml.skip');

/** Throws ManifestMistake. `file` is the name for messages. */
export function manifestsIn(source: Uint8Array, file: string, options: ReadOptions = {}): Manifest[] {
  const { text, problem } = decodeText(source);
  if (problem !== undefined) throw new ManifestError({ file }, problem);
  return valuesIn(text, file, options).flatMap(({ value, location }) => itemsOf(value, location, file));
}

/** The documents that are not empty. Throws ManifestMistake. */
export const valuesIn = (text: string, file: string, options: ReadOptions = {}): { value: unknown; location: YamlLocation }[] =>
  documentsIn(text).flatMap((document) => parsed(document, file, options));

/** The values of all documents, a list as its items. Duplicate keys are tolerated. Undefined for text that is not YAML. */
export function parsedDocuments(text: string): unknown[] | undefined {
  try {
    const values = documentsIn(text).flatMap((document) => [readYaml(document.text, { locations: true }).value ?? []].flat());
    // An alias may be circular.
    return isDeep(values) ? undefined : values;
  } catch (error) {
    if (!(error instanceof YamlProblem)) throw error;
    return undefined;
  }
}

/**
 * Whether the file configures something else, like values.yaml or renovate.json. A manifest with a typo does not count, nor does
 * a failed download such as `404: Not Found`: these are errors.
 */
export function isOtherFile(content: Uint8Array): boolean {
  const { text } = decodeText(content);
  // This spares most manifests a second parse.
  if (/^apiVersion:/m.test(text) && /^kind:/m.test(text)) return false;
  const count = (value: object, pattern: RegExp) => Object.keys(value).filter((key) => pattern.test(key)).length;
  const isOther = (value: unknown) =>
    isObject(value) &&
    count(value, /^(?:apiVersion|kind|metadata|spec|items)$/i) < 2 &&
    count(value, /^(?:\d{3}|message|errors?)$/) === 0;
  const values = parsedDocuments(text) ?? [];
  return values.length > 0 && values.every(isOther);
}

interface Document {
  text: string;
  /** Its first line in the file. */
  line: number;
}

/** A line that begins with `---` always separates documents, even inside a string. */
function documentsIn(text: string): Document[] {
  const documents: Document[] = [];
  let [start, line] = [0, 1];
  for (const at of [...text.matchAll(/^---(?=\s|$)/gm)].map(({ index }) => index).concat(text.length)) {
    const piece = text.slice(start, at);
    // Directives belong to the document after them.
    if (at < text.length && /^%/m.test(piece) && piece.split('\n').every((one) => /^(?:[%#].*|\s*)$/.test(one))) continue;
    // As in kubectl, each document is a YAML stream of its own, which may begin with a BOM.
    documents.push(piece.startsWith('---\n') ? { text: piece.slice('---\n'.length), line: line + 1 } : { text: piece, line });
    line += piece.split('\n').length - 1;
    start = at;
  }
  return documents;
}

function parsed({ text, line }: Document, file: string, options: ReadOptions): ReturnType<typeof valuesIn> {
  let read: ReturnType<typeof readYaml>;
  try {
    read = readYaml(text, { ...options, locations: true, firstLine: line });
  } catch (error) {
    if (!(error instanceof YamlProblem)) throw error;
    throw new ManifestError({ file }, error.message);
  }
  const { value, location, duplicates, more } = read;
  if (duplicates[0] !== undefined) throw new ManifestError({ file }, duplicates[0]);
  if (more) throw new ManifestError({ file, line }, 'missing document separator: put a --- line between the documents');
  return value === null || value === undefined ? [] : [{ value, location: location! }];
}

function itemsOf(value: unknown, location: YamlLocation, file: string): Manifest[] {
  const line = firstLineOf(value, location);
  const refuse = (why: string) => new ManifestError({ file, line }, why);
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw refuse('not a Kubernetes object');
  const { apiVersion, kind, items, metadata } = value as Record<string, unknown>;
  if (typeof kind !== 'string' || kind === '') throw refuse('this object has no kind');
  if (typeof apiVersion !== 'string' || apiVersion === '') throw refuse(`this ${kind} has no apiVersion`);
  if (kind.endsWith('List') && Array.isArray(items)) {
    return items.flatMap((item, index) => itemsOf(item, location.at('items').at(index), file));
  }
  const { name, generateName } = (metadata ?? {}) as Record<string, unknown>;
  if (!name && !generateName) throw refuse(`this ${kind} has no metadata.name`);
  return [{ object: withoutState(value as KubeObject), file, line, lineOf: (field) => lineAt(location, field) }];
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

function lineAt(location: YamlLocation, field: string): number {
  let at = location;
  for (const [, index, name] of field.matchAll(/\[([^\]]*)\]|([^.[\]]+)/g)) {
    at = at.at(index !== undefined && /^\d+$/.test(index) ? Number(index) : (name ?? index ?? ''));
  }
  return at.line;
}
