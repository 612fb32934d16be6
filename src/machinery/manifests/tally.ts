/** Limits what all documents of a source amount to, while they are read. Pure. */

import { sizeText } from '../../lib/text/size-text.ts';
import { ManifestLimitError } from '../errors.ts';

/** Empty documents count too. */
const documentsMax = 50_000;
/** What the YAML aliases of all documents may add. */
const aliasBytesMax = 16 << 20;

/** Its methods throw ManifestLimitError. */
export class Tally {
  readonly objectsMax: number;
  #documents = 0;
  #objects = 0;
  #aliasBytes = 0;

  constructor(objectsMax = Number.POSITIVE_INFINITY) {
    this.objectsMax = objectsMax;
  }

  /** Comes before the document is parsed. */
  addDocument(file: string): void {
    if (++this.#documents > documentsMax) throw exceeded(file, `too many YAML documents: at most ${documentsMax} are read`);
  }

  addAliases(file: string, bytes: number): void {
    this.#aliasBytes += bytes;
    if (this.#aliasBytes > aliasBytesMax)
      throw exceeded(file, `YAML aliases add more than ${sizeText(aliasBytesMax, 'amount')} in all`);
  }

  addObjects(file: string, count: number): void {
    this.#objects += count;
    if (this.#objects > this.objectsMax) throw exceeded(file, `too many objects: at most ${this.objectsMax} are read`);
  }
}

const exceeded = (file: string, why: string) => new ManifestLimitError({ file }, `${why}; split the source`);
