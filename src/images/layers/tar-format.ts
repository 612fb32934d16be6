/**
 * The tar headers in image layers: POSIX ustar with pax records and GNU long names (POSIX.1-2017 pax, GNU tar manual "Basic Tar Format").
 * This is our own code because names and extended attributes must be preserved byte for byte (file capabilities are binary), which
 * string-based libraries do not guarantee. Strings here are latin1: one character is one byte.
 */
export const blockBytes = 512;
/** The largest pax header or long name. */
export const metadataBytesMax = 1024 * 1024;

export interface TarHeader {
  /** '0' file, '1' hard link, '2' symbolic link, '3' character device, '4' block device, '5' directory, '6' FIFO. */
  type: string;
  path: string;
  linkPath: string;
  mode: number;
  uid: number;
  gid: number;
  /** The size of the body. */
  sizeBytes: number;
  sparse?: SparseFile;
  /** Seconds since 1970 as decimal text, possibly with a fraction. */
  modified: string;
  deviceMajor: number;
  deviceMinor: number;
  /** SCHILY.xattr.* by attribute name. */
  attributes: Map<string, Buffer>;
}

export interface SparseFile {
  /** Including the holes. */
  sizeBytes: number;
  storedBytes: number;
  /** Where the body's bytes belong, in their order. */
  parts: { at: number; length: number }[];
}

/** Two blocks of zeros. */
export const endMark = Buffer.alloc(2 * blockBytes);

/** Thrown for invalid tar data; callers turn it into their own error. */
export class TarError extends Error {
  /** What to do about an image with such a layer. */
  readonly remedy: string;

  constructor(message: string, remedy = 'build the image again, since this layer is malformed') {
    super(message);
    this.remedy = remedy;
  }
}

/**
 * Parses the plain header in a block; undefined for a block of zeros, the end mark. Its names and size are preliminary until `EntryMetadata`
 * has completed it.
 */
export function decodeHeader(block: Buffer): TarHeader | undefined {
  if (block.every((byte) => byte === 0)) return undefined;
  if (!checksums(block).includes(numberAt(block, 148, 8))) throw new TarError('header checksum mismatch');
  const type = String.fromCharCode(block[156]!).replace('\0', '0').replace('7', '0');
  const isPosix = block.toString('latin1', 257, 263) === 'ustar\0';
  const prefix = isPosix ? text(block, 345, 155) : '';
  const name = text(block, 0, 100);
  const path = prefix ? `${prefix}/${name}` : name;
  const hasBody = type === '0' || /[^1-6]/.test(type);
  return {
    type,
    path,
    linkPath: text(block, 157, 100),
    mode: numberAt(block, 100, 8) & 0o7777,
    uid: numberAt(block, 108, 8),
    gid: numberAt(block, 116, 8),
    sizeBytes: hasBody ? numberAt(block, 124, 12) : 0,
    modified: String(signedAt(block, 136, 12)),
    deviceMajor: numberAt(block, 329, 8),
    deviceMinor: numberAt(block, 337, 8),
    attributes: new Map(),
  };
}

/** Some old programs added the bytes as signed numbers, which matters for names that are not ASCII. */
function checksums(block: Buffer): [unsigned: number, signed: number] {
  let [sum, above] = [0, 0];
  for (let at = 0; at < blockBytes; at++) {
    const byte = at >= 148 && at < 156 ? 32 : block[at]!;
    sum += byte;
    if (byte > 127) above++;
  }
  return [sum, sum - 256 * above];
}

function text(block: Buffer, at: number, length: number): string {
  const end = block.indexOf(0, at);
  return block.toString('latin1', at, end < 0 ? at + length : Math.min(end, at + length));
}

/** Octal text, or base 256 if the top bit is set. */
export function numberAt(block: Buffer, at: number, length: number): number {
  const first = block[at]!;
  if (first & 0x80) {
    if (first === 0xff) throw new TarError('a header has a negative number');
    let value = first & 0x7f;
    for (let i = 1; i < length; i++) value = value * 256 + block[at + i]!;
    if (!Number.isSafeInteger(value)) throw new TarError('a header has a number that is too large');
    return value;
  }
  const digits = text(block, at, length).trim();
  if (digits === '') return 0;
  if (!/^[0-7]+$/.test(digits)) throw new TarError('a header has a malformed number');
  return Number.parseInt(digits, 8);
}

/** Works like `numberAt`, but a number in base 256 may be negative: a time before 1970. */
function signedAt(block: Buffer, at: number, length: number): number {
  if (block[at] !== 0xff) return numberAt(block, at, length);
  const value = BigInt.asIntN(8 * length, BigInt(`0x${block.toString('hex', at, at + length)}`));
  if (value < Number.MIN_SAFE_INTEGER) throw new TarError('a header has a number that is too large');
  return Number(value);
}

/** Parses the records of a pax header: `<length> <key>=<value>\n`. */
function decodePax(body: Buffer): Map<string, Buffer> {
  const records = new Map<string, Buffer>();
  for (let at = 0; at < body.length;) {
    const space = body.indexOf(32, at);
    const length = Number(body.toString('latin1', at, Math.max(at, space)));
    const equals = body.indexOf(61, space);
    const hasLength = space >= 0 && Number.isInteger(length) && length >= 5 && at + length <= body.length;
    if (!hasLength || equals < 0 || equals >= at + length) {
      if (body.subarray(at).every((byte) => byte === 0)) break;
      throw new TarError('a pax header is malformed');
    }
    const key = body.toString('latin1', space + 1, equals);
    const value = Buffer.from(body.subarray(equals + 1, at + length - 1));
    // The oldest form of a sparse file's map repeats a record for each number.
    if (!/^GNU\.sparse\.(offset|numbytes)$/.test(key)) records.set(key, value);
    else records.set('GNU.sparse.map', Buffer.concat([records.get('GNU.sparse.map') ?? value.subarray(0, 0), value, comma]));
    at += length;
  }
  return records;
}

const comma = Buffer.from(',');
const attributePrefix = 'SCHILY.xattr.';

/** Metadata entries that precede an entry's header: pax records, GNU long names, and the archive label. */
export class EntryMetadata {
  readonly records = new Map<string, Buffer>();
  #path: string | undefined;
  #linkPath: string | undefined;

  /** Whether the body of this header belongs to the entry that follows. */
  static is({ type }: TarHeader): boolean {
    return /[xgLKV]/.test(type);
  }

  add({ type }: TarHeader, body: Buffer): void {
    if (type === 'x') for (const [key, value] of decodePax(body)) this.records.set(key, value);
    else if (type === 'L') this.#path = text(body, 0, body.length);
    else if (type === 'K') this.#linkPath = text(body, 0, body.length);
  }

  /** Gives the entry's header its real names, size and attributes. */
  complete(header: TarHeader): void {
    header.path = this.#path ?? header.path;
    header.linkPath = this.#linkPath ?? header.linkPath;
    applyPax(header, this.records);
    // Before POSIX, a directory was a file whose name ended in a slash. The plain header may hold only a prefix of the name. In GNU
    // incremental archives a directory's body lists its files.
    if (header.type === 'D' || (header.type === '0' && header.path.endsWith('/'))) header.type = '5';
  }
}

function applyPax(header: TarHeader, records: Map<string, Buffer>): void {
  for (const [key, value] of records) {
    const content = value.toString('latin1');
    // An empty record means that the plain header's value applies.
    if (content === '' && !key.startsWith(attributePrefix)) continue;
    if (key === 'path') header.path = content;
    else if (key === 'linkpath') header.linkPath = content;
    else if (key === 'size') header.sizeBytes = header.type === '0' ? paxNumber(content) : 0;
    else if (key === 'uid') header.uid = paxNumber(content);
    else if (key === 'gid') header.gid = paxNumber(content);
    else if (key === 'mtime' && /^-?\d{1,15}(\.\d{1,9})?$/.test(content)) header.modified = content;
    else if (key.startsWith(attributePrefix)) header.attributes.set(key.slice(attributePrefix.length), value);
  }
  // In this format the path in the header is not the file's name.
  header.path = records.get('GNU.sparse.name')?.toString('latin1') ?? header.path;
}

function paxNumber(content: string): number {
  const value = Number(content);
  if (!/^\d+$/.test(content) || !Number.isSafeInteger(value)) throw new TarError('a pax header has a malformed number');
  return value;
}

/** Encodes an entry's headers: pax records for what does not fit into the plain header, then that header. */
export function encodeHeader(header: TarHeader): Buffer {
  const records: [string, Buffer][] = [];
  const latin = (value: string) => Buffer.from(value, 'latin1');
  if (header.path.length > 100) records.push(['path', latin(header.path)]);
  if (header.linkPath.length > 100) records.push(['linkpath', latin(header.linkPath)]);
  if (header.sizeBytes > 0o77777777777) records.push(['size', latin(String(header.sizeBytes))]);
  if (header.uid > 0o7777777) records.push(['uid', latin(String(header.uid))]);
  if (header.gid > 0o7777777) records.push(['gid', latin(String(header.gid))]);
  if (!/^\d{1,10}$/.test(header.modified)) records.push(['mtime', latin(header.modified)]);
  for (const [name, value] of header.attributes) records.push([`${attributePrefix}${name}`, value]);
  const plain = encodePlain(header);
  if (records.length === 0) return plain;
  const body = Buffer.concat(records.map(([key, value]) => encodeRecord(key, value)));
  const pax = encodePlain({ ...header, type: 'x', path: 'pax', linkPath: '', sizeBytes: body.length, mode: 0o644 });
  return Buffer.concat([pax, body, Buffer.alloc(paddingBytes(body.length)), plain]);
}

function encodeRecord(key: string, value: Buffer): Buffer {
  const rest = Buffer.concat([Buffer.from(` ${key}=`, 'latin1'), value, Buffer.from('\n')]);
  let length = rest.length;
  // The length includes its own digits.
  while (String(length).length + rest.length !== length) length = String(length).length + rest.length;
  return Buffer.concat([Buffer.from(String(length)), rest]);
}

function encodePlain(header: TarHeader): Buffer {
  const block = Buffer.alloc(blockBytes);
  const octal = (value: number, at: number, digits: number) => {
    const fits = value >= 0 && value < 8 ** digits;
    block.write((fits ? value : 0).toString(8).padStart(digits, '0'), at, 'latin1');
  };
  // A truncated name could end in a slash and look like a directory. The pax record has the full name.
  block.write(header.path.length > 100 ? 'long' : header.path, 0, 'latin1');
  octal(header.mode, 100, 7);
  octal(header.uid, 108, 7);
  octal(header.gid, 116, 7);
  octal(header.sizeBytes, 124, 11);
  octal(Math.floor(Number(header.modified)), 136, 11);
  block.write('        ', 148, 'latin1');
  block.write(header.type, 156, 'latin1');
  block.write(header.linkPath.slice(0, 100), 157, 'latin1');
  block.write('ustar\0' + '00', 257, 'latin1');
  octal(header.deviceMajor, 329, 7);
  octal(header.deviceMinor, 337, 7);
  let sum = 0;
  for (const byte of block) sum += byte;
  block.write(`${sum.toString(8).padStart(6, '0')}\0 `, 148, 'latin1');
  return block;
}

/** The number of zeros after a body of this length, up to the next block. */
export function paddingBytes(length: number): number {
  return (blockBytes - (length % blockBytes)) % blockBytes;
}
