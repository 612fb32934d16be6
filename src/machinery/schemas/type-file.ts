/**
 * Reads single types from a generated file (dist/*.json: an object with one type on each line). The text stays outside the heap as bytes,
 * and only requested types are parsed and cached. So a peer that serves a dozen kinds does not need memory for nine hundred types.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { MachineryError } from '../errors.ts';

/** The generated files are beside the bundle, above its chunks, or in dist/ of the source tree. */
const dirs = ['./', '../', '../../../dist/'];

function locate(file: string): URL {
  for (const dir of dirs) {
    const url = new URL(dir + file, import.meta.url);
    if (existsSync(url)) return url;
  }
  throw new MachineryError('GeneratedFileMissing', `${file} is missing: run "npm run generate"`, { file });
}

export class TypeFile<T> {
  readonly #file: string;
  readonly #parsed = new Map<string, T>();
  #bytes: Buffer | undefined;
  #digest: Buffer | undefined;
  /** The start and end of each type's JSON. */
  #ranges = new Map<string, [number, number]>();

  constructor(file: string) {
    this.#file = file;
  }

  #open(): Buffer {
    if (this.#bytes) return this.#bytes;
    const bytes = readFileSync(locate(this.#file));
    for (let start = 0; start < bytes.length;) {
      const newline = bytes.indexOf(10, start);
      const end = newline < 0 ? bytes.length : newline;
      if (bytes[start] === 0x22) {
        const colon = bytes.indexOf('":', start);
        const comma = bytes[end - 1] === 0x2c ? 1 : 0;
        this.#ranges.set(bytes.toString('latin1', start + 1, colon), [colon + 2, end - comma]);
      }
      start = end + 1;
    }
    this.#bytes = bytes;
    return bytes;
  }

  /** Undefined when the type does not exist. Throws when the file was not generated. The result is cached: treat it as read-only. */
  get(name: string): T | undefined {
    const known = this.#parsed.get(name);
    if (known !== undefined) return known;
    const type = this.peek(name);
    if (type !== undefined) this.#parsed.set(name, type);
    return type;
  }

  /** Works like get, but without caching, for types that are read once. */
  peek(name: string): T | undefined {
    const bytes = this.#open();
    const range = this.#ranges.get(name);
    return range && (JSON.parse(bytes.toString('utf8', ...range)) as T);
  }

  /** Changes with the generated file. */
  digest(): Buffer {
    this.#digest ??= createHash('sha256').update(this.#open()).digest();
    return this.#digest;
  }

  names(): string[] {
    this.#open();
    return [...this.#ranges.keys()];
  }
}
