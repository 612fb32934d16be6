/**
 * Sparse files in a tar: only the data is stored, with a map of its positions (GNU tar manual, "Storing Sparse Files"). Reads all
 * four formats.
 */
import { blockBytes, numberAt, type SparseFile, TarError, type TarHeader } from './tar-format.ts';

/** A computation that yields whenever it needs more input: see tar-reader.ts. */
export type Reading<T> = Generator<void, T, void>;

/** An image with a larger map is refused. */
const partsMax = 30_000;
const oldType = 'S';
const numberBytes = 12;
const oldMapAt = 386;
const oldSizeAt = 483;

/** Returns the next block of the entry's body, or of the headers before it. */
type NextBlock = (of: 'body' | 'headers') => Reading<Buffer>;

/** Undefined when it is not a sparse file. `block` is its plain header. TarError. */
export function* readSparseFile(
  header: TarHeader,
  block: Buffer,
  records: ReadonlyMap<string, Buffer>,
  nextBlock: NextBlock,
): Reading<SparseFile | undefined> {
  if (header.type !== oldType && records.size === 0) return undefined;

  const record = (name: string) => records.get(`GNU.sparse.${name}`)?.toString('latin1');
  const size = record('realsize') ?? record('size');
  if (header.type === oldType) return sparseFile(numberAt(block, oldSizeAt, numberBytes), yield* oldNumbers(block, nextBlock));
  if (size === undefined) return undefined;
  const map = record('map');
  return sparseFile(whole(size), map === undefined ? yield* bodyNumbers(nextBlock) : map.split(',').filter(Boolean).map(whole));
}

/** `numbers` are pairs of position and length of each part. */
function sparseFile(sizeBytes: number, numbers: number[]): SparseFile {
  const parts: SparseFile['parts'] = [];
  let [end, storedBytes] = [0, 0];
  for (let index = 0; index < numbers.length; index += 2) {
    const [at = 0, length = Number.NaN] = numbers.slice(index, index + 2);
    // Parts start at block boundaries.
    if (!(at >= end && at + length <= sizeBytes && (length === 0 || storedBytes % blockBytes === 0))) throw malformed();
    end = at + length;
    storedBytes += length;
    if (length > 0) parts.push({ at, length });
  }
  return { sizeBytes, storedBytes, parts };
}

/** Four pairs in the header and 21 in each further block; a byte after them says whether another block follows. */
function* oldNumbers(header: Buffer, nextBlock: NextBlock): Reading<number[]> {
  const numbers: number[] = [];
  let [block, at, pairs] = [header, oldMapAt, 4];
  for (;;) {
    const end = at + 2 * pairs * numberBytes;
    for (; at < end && block[at + numberBytes] !== 0; at += 2 * numberBytes) {
      numbers.push(numberAt(block, at, numberBytes), numberAt(block, at + numberBytes, numberBytes));
    }
    if (block[end] === 0) return numbers;
    if (numbers.length > 2 * partsMax) throw malformed();
    [block, at, pairs] = [yield* nextBlock('headers'), 0, 21];
  }
}

/** Decimal lines before the data: the number of pairs, then the pairs. */
function* bodyNumbers(nextBlock: NextBlock): Reading<number[]> {
  let text = '';
  for (;;) {
    text += (yield* nextBlock('body')).toString('latin1');
    const [count = '', ...lines] = text.split('\n');
    const wanted = 2 * whole(count);
    if (wanted > 2 * partsMax) throw malformed();
    // The text after the last line feed is incomplete or not a number.
    if (lines.length > wanted) return lines.slice(0, wanted).map(whole);
  }
}

function whole(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value)) throw malformed();
  return value;
}

const malformed = () => new TarError('the map of a sparse file is malformed');
