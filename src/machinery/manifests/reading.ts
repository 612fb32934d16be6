/** Reads manifest files: multiple documents, lists, JSON. Each object keeps its source location. Pure. */
import { decodeText } from '../../lib/text/text-encoding.ts';
import { readJson } from '../bodies/exact-json.ts';
import { readYaml, YamlProblem } from '../bodies/yaml-text.ts';
import { ManifestError } from '../errors.ts';
import type { KubeObject } from '../kinds/types.ts';
import { documentsIn, type ParsedDocument, type ParsedObject, parseDocument } from './documents.ts';
import { lineOfField } from './field-lines.ts';
import { Tally } from './tally.ts';

export interface Manifest {
  object: KubeObject;
  file: string;
  line: number;
  /** The line of a field such as `spec.containers[0].name`, or else of its parent. Missing after transfer over the network. */
  lineOf?: (field: string) => number;
  /** What `lineOf` needs, for a client; see field-lines.ts. Missing with `lineOf`. */
  fieldLines?: () => number[];
}

/** The same file extensions as kubectl. */
export const isManifestFile = (name: string): boolean => /\.(?:ya?ml|json)$/.test(name);

/** Whether an entry of a directory with these names belongs to a Helm chart, so that only Helm can read it. */
export const isChartPart = (name: string, names: ReadonlySet<string>): boolean =>
  ['templates', 'charts', 'crds'].includes(name) && names.has('Chart.yaml') && !names.has('Chart.yaml.skip');

/** Throws ManifestError. `file` is the name for messages. */
export function manifestText(source: Uint8Array, file: string): string {
  const { text, problem } = decodeText(source);
  if (problem !== undefined) throw new ManifestError({ file }, problem);
  return text;
}

/** Throws ManifestError. It does not yield, so a daemon uses ManifestReader. */
export function manifestsIn(source: Uint8Array, file: string): Manifest[] {
  const tally = new Tally();
  const manifests: Manifest[] = [];
  for (const document of documentsIn(manifestText(source, file))) {
    tally.addDocument(file);
    const parsed = parseDocument({ ...document, objectsMax: tally.objectsMax });
    tally.addAliases(file, parsed.aliasBytes);
    for (const object of objectsOf(parsed, file)) manifests.push(manifestOf(object, file, 0));
  }
  return manifests;
}

/** Throws ManifestError. */
export function objectsOf({ objects, problem }: ParsedDocument, file: string): ParsedObject[] {
  if (problem) throw new ManifestError({ file, line: problem.line }, problem.why);
  return objects;
}

/** `shift` is the number of lines by which the document has moved since it was parsed. */
export function manifestOf({ json, line, fieldLines }: ParsedObject, file: string, shift: number): Manifest {
  // The caller may change its object.
  const lineOf = (field: string) => lineOfField(JSON.parse(json), fieldLines, field) + shift;
  const lines = () => Array.from(fieldLines, (one) => one + shift);
  return { object: readJson(json) as KubeObject, file, line: line + shift, lineOf, fieldLines: lines };
}

/** The values of all documents, a list as its items. Duplicate keys are tolerated. Undefined for text that is not YAML. Throws ManifestLimitError. */
export function parsedDocuments(text: string, file: string, tally: Tally): unknown[] | undefined {
  const all: unknown[] = [];
  try {
    for (const document of documentsIn(text)) {
      tally.addDocument(file);
      const { value, aliasBytes } = readYaml(document.text);
      tally.addAliases(file, aliasBytes);
      all.push(value ?? []);
    }
  } catch (error) {
    if (!(error instanceof YamlProblem)) throw error;
    return undefined;
  }
  return all.flat();
}
