/**
 * Maps positions in the bundles to source files and lines. Node's --enable-source-maps parses every map at start and keeps it in memory. This
 * table stays on disk instead, and is searched only when a stack trace is formatted.
 *
 * The file (written by scripts/source-lines.ts): the header's length, the header as JSON, then the body: records and the source names, each
 * name ended by a newline. A record is four 32-bit numbers: line and column in the bundle, the offset of the source's name in the body, and
 * the line in the source. All count from 1 but the offset. A bundle's records are sorted, and each holds until the next.
 */

import { readSync } from 'node:fs';
import { BoundedMap } from '../collections/bounded-map.ts';

export const sourceLinesFile = 'source-lines.bin';
export const recordBytes = 16;
/** The index of each bundle's first record, and the number of its records. */
export type SourceLinesHeader = Record<string, [first: number, count: number]>;

/** Returns `source:line`, or undefined for a position in no bundle. `file` is a path or a file URL. */
export type SourceLookup = (file: string, line: number, column: number) => string | undefined;

/** A longer name is cut. */
const nameBytesMax = 256;
const cachedMax = 1_000;

/** `fd` is the open table of the bundles in the directory with this path and URL, both ending in a slash. */
export function sourceLookup(fd: number, directory: { path: string; url: string }): SourceLookup {
  const read = (position: number, length: number): Buffer => {
    const bytes = Buffer.alloc(length);
    return bytes.subarray(0, readSync(fd, bytes, 0, length, position));
  };
  let table: { header: SourceLinesHeader; body: number } | undefined;
  const readHeader = () => {
    const length = read(0, 4).readUInt32LE();
    return { header: JSON.parse(read(4, length).toString()) as SourceLinesHeader, body: 4 + length };
  };
  const search: SourceLookup = (file, line, column) => {
    const prefix = [directory.path, directory.url].find((one) => file.startsWith(one));
    if (!prefix) return undefined;
    table ??= readHeader();
    const [first, count] = table.header[file.slice(prefix.length)] ?? [0, 0];
    let found: Buffer | undefined;
    for (let low = first, high = first + count; low < high;) {
      const middle = (low + high) >>> 1;
      const record = read(table.body + middle * recordBytes, recordBytes);
      if ((record.readUInt32LE(0) - line || record.readUInt32LE(4) - column) > 0) high = middle;
      else [found, low] = [record, middle + 1];
    }
    if (!found) return undefined;
    const [source] = read(table.body + found.readUInt32LE(8), nameBytesMax)
      .toString()
      .split('\n');
    return `${source}:${found.readUInt32LE(12)}`;
  };
  // Node reads the stack of each error that destroys a stream, and a search takes 15 reads. Lost connections cause thousands.
  const cached = new BoundedMap<string, string | undefined>('source lines', cachedMax);
  return (file, line, column) => {
    const key = `${file}:${line}:${column}`;
    if (!cached.has(key)) cached.set(key, search(file, line, column));
    return cached.get(key);
  };
}

/** Each bundle has its own copy of this module, so the thread's lookup is kept in a global. */
const lookupKey = Symbol.for('kontiki.sourceLookup');
const shared = globalThis as { [lookupKey]?: SourceLookup };

/** Undefined also when the program runs from source. */
export const sourceLine: SourceLookup = (file, line, column) => {
  try {
    return shared[lookupKey]?.(file, line, column);
  } catch {
    // An unreadable table must not hide the error being reported, which keeps its position in the bundle.
    return undefined;
  }
};

function mapFrame(frame: NodeJS.CallSite): string {
  const [file, line, column] = [frame.getFileName() ?? '', frame.getLineNumber() ?? 0, frame.getColumnNumber() ?? 0];
  const source = sourceLine(file, line, column);
  return source ? String(frame).replace(`${file}:${line}:${column}`, () => source) : String(frame);
}

export const areStackTracesMapped = (): boolean => shared[lookupKey] !== undefined;

/** Makes the stack traces of this thread name source lines. V8 calls the hook when `stack` is first read, not when an error is created. */
export function mapStackTraces(lookup: SourceLookup): void {
  shared[lookupKey] = lookup;
  // Node's own hook writes the first line, which has the code of its errors.
  const format = Error.prepareStackTrace;
  Error.prepareStackTrace = (error, frames) => [format(error, []), ...frames.map(mapFrame)].join('\n    at ');
}
