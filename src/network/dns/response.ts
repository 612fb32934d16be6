/** Writes DNS responses, with compressed names, which dns-packet cannot do. Pure. */
import type { Answer } from 'dns-packet';
import { parseAddress } from '../../lib/net/addresses.ts';
import { flags, flagsOf, headerBytes, type Question, readEdns, readName, types, type WireRecord } from './message.ts';

export interface Content {
  /** Includes the response code. The flags that repeat the query's are added. */
  flags: number;
  /** The upper bits of the response code, which only a client with EDNS gets. */
  extendedCode?: number;
  answers?: Iterable<WireRecord>;
  authorities?: Iterable<WireRecord>;
  additionals?: Iterable<WireRecord>;
}

const plainBytesMax = 512;
/** What we accept ourselves. It fits into a packet on any network path. */
const ourBytesMax = 1_232;
const datagramBytesMax = 65_507;
/** TCP's length prefix has 16 bits. */
const messageBytesMax = 65_535;
const optionBytes = 11;
/** A pointer has 14 bits. */
const pointerMax = 0x3fff;
/** Only in the types of RFC 1035, up to MX, does every client expect pointers. */
const compressibleTypeMax = 15;

/** The largest response that the client of a query accepts. */
export function acceptedBytes(query: Buffer, question: Question, tcp: boolean): number {
  if (tcp) return messageBytesMax;
  return Math.min(Math.max(plainBytesMax, readEdns(query, question)?.bytes ?? 0), datagramBytesMax);
}

/** Has room for a record beyond the largest message, since a record is measured by writing it. */
const scratch = Buffer.allocUnsafeSlow(2 * messageBytesMax + 1_024);

class RecordWriter {
  at: number;
  readonly #asked: string;
  /** The offsets of the names so far, and of their suffixes. */
  #offsets: Map<string, number> | undefined;

  constructor(question: Question) {
    this.at = question.end;
    this.#asked = question.name;
  }

  /** Returns false, and leaves the record out, if it would end after `endMax`. Nothing may be written after that. */
  write({ name, type, class: group, ttl, data }: WireRecord, endMax: number): boolean {
    const start = this.at;
    // This gives the record the client's spelling: some clients randomize its case and compare.
    if (name === this.#asked) this.#pointer(headerBytes);
    else this.#name(name, true);

    scratch.writeUInt16BE(type, this.at);
    scratch.writeUInt16BE(group, this.at + 2);
    scratch.writeUInt32BE(ttl, this.at + 4);
    this.at += 10;
    const dataStart = this.at;
    for (const part of data) {
      if (typeof part === 'string') this.#name(part, type <= compressibleTypeMax);
      else this.#bytes(part);
    }

    const fits = this.at <= endMax;
    if (fits) scratch.writeUInt16BE(this.at - dataStart, dataStart - 2);
    else this.at = start;
    return fits;
  }

  #bytes(bytes: Uint8Array): void {
    scratch.set(bytes, this.at);
    this.at += bytes.length;
  }

  #pointer(offset: number): void {
    this.at = scratch.writeUInt16BE(0xc000 | offset, this.at);
  }

  #name(name: string, mayPoint: boolean): void {
    this.#offsets ??= offsetsInQuestion();
    for (let start = 0; start < name.length;) {
      const suffix = name.slice(start);
      const known = this.#offsets.get(suffix);
      if (known !== undefined && mayPoint) {
        this.#pointer(known);
        return;
      }
      if (known === undefined && this.at <= pointerMax) this.#offsets.set(suffix, this.at);

      const length = labelLength(suffix);
      scratch[this.at++] = length;
      for (let index = 0; index < length; index++) scratch[this.at++] = suffix.charCodeAt(index);
      start += length + 1;
    }
    scratch[this.at++] = 0;
  }
}

function labelLength(name: string): number {
  const dot = name.indexOf('.');
  return dot < 0 ? name.length : dot;
}

/** Keyed as the client spelled it, so that its case reaches no other name. */
function offsetsInQuestion(): Map<string, number> {
  const { name } = readName(scratch, headerBytes)!;
  const offsets = new Map<string, number>();
  for (let start = 0; start < name.length; start += scratch[headerBytes + start]! + 1)
    offsets.set(name.slice(start), headerBytes + start);
  return offsets;
}

const repeatedFlags = (query: Buffer) => flags.response | (flagsOf(query) & (flags.opcode | flags.desired | flags.unchecked));

/**
 * Has as many records as fit into `bytesMax`, and the flag for truncation if some do not. Clients that never retry over TCP, such as
 * musl before 1.2.4, use those.
 */
export function writeResponse(query: Buffer, question: Question, content: Content, bytesMax = plainBytesMax): Buffer {
  const edns = readEdns(query, question);
  const endMax = bytesMax - (edns ? optionBytes : 0);
  query.copy(scratch, 0, 0, question.end);

  const writer = new RecordWriter(question);
  let isComplete = true;
  const counts = [content.answers, content.authorities, content.additionals].map((records = []) => {
    let count = 0;
    for (const record of records) {
      if (record.type === types.OPT) continue;
      isComplete &&= writer.write(record, endMax);
      if (!isComplete) break;
      count++;
    }
    return count;
  });
  if (edns) {
    const ttl = (content.extendedCode ?? 0) * 2 ** 24 + (edns.wantsDnssec ? 0x8000 : 0);
    scratch.fill(0, writer.at, writer.at + optionBytes);
    scratch.writeUInt16BE(types.OPT, writer.at + 1);
    scratch.writeUInt16BE(ourBytesMax, writer.at + 3);
    scratch.writeUInt32BE(ttl, writer.at + 5);
    writer.at += optionBytes;
    counts[2]!++;
  }

  scratch.writeUInt16BE(repeatedFlags(query) | content.flags | (isComplete ? 0 : flags.truncated), 2);
  for (const [section, count] of counts.entries()) scratch.writeUInt16BE(count, 6 + 2 * section);
  // Not from the pool of small buffers, all of which a cached response would keep alive.
  const response = Buffer.allocUnsafeSlow(writer.at);
  scratch.copy(response, 0, 0, writer.at);
  return response;
}

/** A response without records. It lacks the question if that could not be read. */
export function writeFailure(query: Buffer, question: Question | undefined, code: number): Buffer {
  if (question) return writeResponse(query, question, { flags: flags.available | (code & 0x0f), extendedCode: code >> 4 });

  const header = Buffer.alloc(headerBytes);
  query.copy(header, 0, 0, 2);
  header.writeUInt16BE(repeatedFlags(query) | flags.available | code, 2);
  return header;
}

/** Converts a record of the cluster's zone. */
export function wireRecordOf(answer: Answer): WireRecord {
  const { name, type, ttl = 0 } = answer as Answer & { type: keyof typeof types; ttl?: number };
  return { name, type: types[type], class: 1, ttl, data: dataOf(answer) };
}

function dataOf(answer: Answer): WireRecord['data'] {
  switch (answer.type) {
    case 'A':
      return [new Uint8Array(answer.data.split('.').map(Number))];
    case 'AAAA':
      return [Buffer.from(parseAddress(answer.data)!.toString(16).padStart(32, '0'), 'hex')];
    case 'CNAME':
    case 'NS':
    case 'PTR':
      return [answer.data];
    case 'TXT':
      return [Uint8Array.of(answer.data.length), Buffer.from(answer.data as string)];
    case 'SRV': {
      const { priority = 0, weight = 0, port, target } = answer.data;
      return [Uint8Array.of(priority >> 8, priority, weight >> 8, weight, port >> 8, port), target];
    }
    case 'SOA': {
      const { mname, rname, serial = 0, refresh = 0, retry = 0, expire = 0, minimum = 0 } = answer.data;
      const numbers = Buffer.alloc(20);
      for (const [index, number] of [serial, refresh, retry, expire, minimum].entries()) numbers.writeUInt32BE(number, 4 * index);
      return [mname, rname, numbers];
    }
    default:
      throw new TypeError(`the cluster's zone has no records of type ${answer.type}`);
  }
}
