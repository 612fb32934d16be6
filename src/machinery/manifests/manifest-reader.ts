/** Reads the files of one source without holding the main thread. It parses only documents that it has not seen. */
import { hash } from 'node:crypto';
import { type Document, documentParser, documentsIn, type ParsedDocument } from './documents.ts';
import type { Pacer } from './pacer.ts';
import { type Manifest, manifestOf, objectsOf } from './reading.ts';
import { Tally } from './tally.ts';

/** Parsed documents by the hash of their text. */
export type ParsedDocuments = Map<string, ParsedDocument>;

/** The memory of a document or an object beside its text. */
const overheadBytes = 300;

export function bytesOf(documents: ParsedDocuments): number {
  const objects = [...documents.values()].flatMap((document) => document.objects);
  const overhead = overheadBytes * (documents.size + objects.length);
  return objects.reduce((sum, { json, fieldLines }) => sum + json.length + fieldLines.byteLength, overhead);
}

/** Its methods throw ManifestError. `file` is the name for messages. */
export class ManifestReader {
  /** All that it has used, for the reader of the next version. */
  readonly documents: ParsedDocuments = new Map();
  readonly #pacer: Pacer;
  readonly #earlier: ParsedDocuments | undefined;
  /** A document counts once for each purpose that it is read for. */
  readonly #tallies: Record<'applied' | 'skipped' | 'other' | 'empty', Tally>;

  constructor(pacer: Pacer, objectsMax: number, earlier?: ParsedDocuments) {
    this.#pacer = pacer;
    this.#earlier = earlier;
    const tally = () => new Tally(objectsMax);
    this.#tallies = { applied: tally(), skipped: tally(), other: tally(), empty: tally() };
  }

  manifests(text: string, file: string): Promise<Manifest[]> {
    return this.#manifests(text, file, this.#tallies.applied);
  }

  /** The manifests of a file that is not to be applied. */
  skipped(text: string, file: string): Promise<Manifest[]> {
    return this.#manifests(text, file, this.#tallies.skipped);
  }

  /** Whether the file configures something else, like values.yaml or renovate.json. */
  async isOtherFile(text: string, file: string): Promise<boolean> {
    if (/^apiVersion:/m.test(text) && /^kind:/m.test(text)) return false;

    let isOther = false;
    for (const document of documentsIn(text)) {
      const { content } = await this.#parsed(document, file, this.#tallies.other);
      if (content === 'manifests') return false;
      isOther ||= content === 'other';
    }
    return isOther;
  }

  /** Whether the file is valid, and has no objects. */
  async isEmpty(text: string, file: string): Promise<boolean> {
    for (const document of documentsIn(text)) {
      const { objects, problem } = await this.#parsed(document, file, this.#tallies.empty);
      if (problem || objects.length > 0) return false;
    }
    return true;
  }

  async #manifests(text: string, file: string, tally: Tally): Promise<Manifest[]> {
    const manifests: Manifest[] = [];
    for (const document of documentsIn(text)) {
      const parsed = await this.#parsed(document, file, tally);
      const objects = objectsOf(parsed, file);
      tally.addObjects(file, objects.length);
      for (const object of objects) {
        await this.#pacer.pause();
        manifests.push(manifestOf(object, file, document.line - parsed.line));
      }
    }
    return manifests;
  }

  async #parsed(document: Document, file: string, tally: Tally): Promise<ParsedDocument> {
    tally.addDocument(file);
    await this.#pacer.pause();
    const key = hash('sha256', document.text, 'base64');
    const known = this.documents.get(key) ?? this.#earlier?.get(key);
    // The text of a problem has line numbers, which cannot be shifted.
    const isUsable = known && (!known.problem || known.line === document.line);
    const parsed = isUsable ? known : await this.#pacer.run(documentParser, { ...document, objectsMax: tally.objectsMax });
    this.documents.set(key, parsed);
    tally.addAliases(file, parsed.aliasBytes);
    return parsed;
  }
}
