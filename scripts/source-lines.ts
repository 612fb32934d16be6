/** Reduces the source maps of a build to the table that src/lib/source-lines.ts searches and describes. */
import { renameSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { recordBytes, type SourceLinesHeader, sourceLinesFile } from '../src/lib/source-lines.ts';

const digits = new Int8Array(128);
for (const [value, digit] of [...'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'].entries())
  digits[digit.charCodeAt(0)] = value;

/** Decodes the `mappings` of a source map (ECMA-426). All positions count from 0. */
function forEachMapping(
  mappings: string,
  visit: (line: number, column: number, source: number, sourceLine: number) => void,
): void {
  for (
    let at = 0, line = 0, field = 0, value = 0, shift = 0, column = 0, source = 0, sourceLine = 0;
    at <= mappings.length;
    at++
  ) {
    const character = mappings[at] ?? ';';
    if (character === ',' || character === ';') {
      if (field >= 4) visit(line, column, source, sourceLine);
      field = 0;
      if (character === ';') [line, column] = [line + 1, 0];
      continue;
    }
    // Five bits a digit, and a sixth if more follow. The lowest bit of the number is its sign.
    const digit = digits[mappings.charCodeAt(at)] as number;
    value |= (digit & 31) << shift;
    shift += 5;
    if (digit & 32) continue;
    const delta = value & 1 ? -(value >>> 1) : value >>> 1;
    if (field === 0) column += delta;
    else if (field === 1) source += delta;
    else if (field === 2) sourceLine += delta;
    field++;
    value = shift = 0;
  }
}

export class SourceLineTable {
  readonly #header: SourceLinesHeader = {};
  /** Four numbers for each record. The offset of a name still counts from the first name. */
  readonly #numbers: number[] = [];
  readonly #nameOffsets = new Map<string, number>();
  #nameBytes = 0;

  /** `firstLineShift`: how many characters were put in front of the bundle after its map was made. */
  add(bundle: string, sourceMap: string, firstLineShift = 0): void {
    const { sources, mappings } = JSON.parse(sourceMap) as { sources: string[]; mappings: string };
    const offsets = sources.map((source) => this.#offsetOf(relative('.', resolve(dirname(bundle), source))));
    const first = this.#numbers.length / 4;
    let [lastSource, lastLine] = [-1, -1];
    forEachMapping(mappings, (line, column, source, sourceLine) => {
      if (source === lastSource && sourceLine === lastLine) return;
      [lastSource, lastLine] = [source, sourceLine];
      this.#numbers.push(line + 1, column + 1 + (line === 0 ? firstLineShift : 0), offsets[source] as number, sourceLine + 1);
    });
    this.#header[basename(bundle)] = [first, this.#numbers.length / 4 - first];
  }

  write(directory: string): void {
    const header = Buffer.from(JSON.stringify(this.#header));
    const length = Buffer.alloc(4);
    length.writeUInt32LE(header.length);
    const records = Buffer.alloc((this.#numbers.length / 4) * recordBytes);
    this.#numbers.forEach((number, index) => {
      records.writeUInt32LE(index % 4 === 2 ? records.length + number : number, index * 4);
    });
    const names = Buffer.from([...this.#nameOffsets.keys(), ''].join('\n'));
    // Running daemons keep the previous file open, so it is replaced and not overwritten.
    const file = join(directory, sourceLinesFile);
    writeFileSync(`${file}.${process.pid}`, Buffer.concat([length, header, records, names]));
    renameSync(`${file}.${process.pid}`, file);
  }

  #offsetOf(name: string): number {
    if (!this.#nameOffsets.has(name)) {
      this.#nameOffsets.set(name, this.#nameBytes);
      this.#nameBytes += Buffer.byteLength(name) + 1;
    }
    return this.#nameOffsets.get(name) as number;
  }
}
