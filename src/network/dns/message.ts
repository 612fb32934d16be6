/** Reads DNS messages (RFC 1035). Pure. */

export interface Question {
  /** The name in lower case, without a trailing dot. */
  name: string;
  type: number;
  /** The offset after the question. */
  end: number;
}

/** A record of any type, which loses nothing on its way from one message to another. */
export interface WireRecord {
  name: string;
  type: number;
  class: number;
  ttl: number;
  /** Names and bytes, in their order. */
  data: readonly (string | Uint8Array)[];
}

export interface Sections {
  answers: WireRecord[];
  authorities: WireRecord[];
  additionals: WireRecord[];
}

export const headerBytes = 12;
export const flags = {
  response: 0x8000,
  opcode: 0x7800,
  authoritative: 0x0400,
  truncated: 0x0200,
  desired: 0x0100,
  available: 0x0080,
  unchecked: 0x0010,
};
export const codes = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5 };
export const types = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  PTR: 12,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
};

export const idOf = (message: Buffer) => message.readUInt16BE(0);
export const flagsOf = (message: Buffer) => message.readUInt16BE(2);
export const isResponse = (message: Buffer) => (flagsOf(message) & flags.response) !== 0;
export const isTruncated = (message: Buffer) => (flagsOf(message) & flags.truncated) !== 0;
export const codeOf = (message: Buffer) => message[3]! & 0x0f;
export const hasAnswers = (message: Buffer) => message.readUInt16BE(6) > 0;
/** Whether the server could not say what the name has, or whether it exists. */
export const isFailure = (message: Buffer) => codeOf(message) !== codes.NOERROR && codeOf(message) !== codes.NXDOMAIN;

/** Stands for a dot within a label. Latin-1 keeps only the low byte of a character, so it is written as a dot again. */
const innerDot = '\u2e2e';
const nameBytesMax = 255;

/** The name at `start` and the offset after it; undefined if it is malformed, or points to `pointsBelow` or beyond. */
export function readName(message: Buffer, start: number, pointsBelow = start): { name: string; end: number } | undefined {
  let name = '';
  let end: number | undefined;
  for (let at = start, steps = 0; steps < nameBytesMax && name.length < nameBytesMax - 1; steps++) {
    const length = message[at++];
    if (length === 0) return { name, end: end ?? at };
    if (length === undefined || at >= message.length) return undefined;

    if (length >= 0xc0) {
      end ??= at + 1;
      at = message.readUInt16BE(at - 1) & 0x3fff;
      if (at >= pointsBelow) return undefined;
      continue;
    }
    if (length > 63) return undefined;
    const label = message.toString('latin1', at, at + length);
    name += (name && '.') + (label.includes('.') ? label.replaceAll('.', innerDot) : label);
    at += length;
  }
  return undefined;
}

/** The question of a message; undefined unless there is exactly one, well-formed. */
export function readQuestion(message: Buffer): Question | undefined {
  if (message.length < headerBytes || message.readUInt16BE(4) !== 1) return undefined;
  const read = readName(message, headerBytes, 0);
  if (!read || read.end + 4 > message.length) return undefined;
  return { name: read.name.toLowerCase(), type: message.readUInt16BE(read.end), end: read.end + 4 };
}

/** What a client says about itself in an OPT record (RFC 6891). */
export interface Edns {
  /** The largest UDP answer that it accepts. */
  bytes: number;
  version: number;
  wantsDnssec: boolean;
}

export function readEdns(query: Buffer, { end }: Question): Edns | undefined {
  if (query.readUInt16BE(10) === 0 || query.length < end + 11) return undefined;
  if (query[end] !== 0 || query.readUInt16BE(end + 1) !== types.OPT) return undefined;
  return { bytes: query.readUInt16BE(end + 3), version: query[end + 6]!, wantsDnssec: query[end + 7]! >= 0x80 };
}

/** Where each record begins, and where its name ends; undefined if the message is malformed. */
function locateRecords(message: Buffer, question: Question): { start: number; fields: number }[] | undefined {
  const records = [];
  let at = question.end;
  for (let left = message.readUInt16BE(6) + message.readUInt16BE(8) + message.readUInt16BE(10); left > 0; left--) {
    const start = at;
    while (at < message.length && message[at] !== 0 && message[at]! < 0xc0) at += message[at]! + 1;
    const fields = at + (message[at] === 0 ? 1 : 2);
    if (fields + 10 > message.length) return undefined;

    records.push({ start, fields });
    at = fields + 10 + message.readUInt16BE(fields + 8);
  }
  return at <= message.length ? records : undefined;
}

/** The offsets of the TTLs in an answer; undefined if it is malformed. The OPT record has no TTL. */
export function ttlOffsets(message: Buffer, question: Question): number[] | undefined {
  return locateRecords(message, question)
    ?.filter(({ fields }) => message.readUInt16BE(fields) !== types.OPT)
    .map(({ fields }) => fields + 4);
}

/** The types whose data may have compressed names (RFC 3597, section 4): the bytes before the names, and their number. */
const namesInData = new Map<number, { before: number; count: number }>([
  ...[types.NS, 3, 4, types.CNAME, 7, 8, 9, types.PTR, 39].map((type) => [type, { before: 0, count: 1 }] as const),
  ...[types.SOA, 14, 17].map((type) => [type, { before: 0, count: 2 }] as const),
  ...[15, 18, 21].map((type) => [type, { before: 2, count: 1 }] as const),
  [types.SRV, { before: 6, count: 1 }] as const,
]);

function readRecord(message: Buffer, start: number, fields: number): WireRecord | undefined {
  const owner = readName(message, start);
  if (!owner) return undefined;

  const type = message.readUInt16BE(fields);
  const end = fields + 10 + message.readUInt16BE(fields + 8);
  const { before = 0, count = 0 } = namesInData.get(type) ?? {};
  let at = fields + 10 + before;
  const data: (string | Uint8Array)[] = [message.subarray(fields + 10, at)];
  for (let left = count; left > 0; left--) {
    const read = readName(message, at);
    if (!read || read.end > end) return undefined;
    data.push(read.name);
    at = read.end;
  }
  data.push(message.subarray(at, end));
  return { name: owner.name, type, class: message.readUInt16BE(fields + 2), ttl: message.readUInt32BE(fields + 4), data };
}

/** The records of an answer; undefined if it is malformed. */
export function readSections(message: Buffer, question: Question): Sections | undefined {
  const records = locateRecords(message, question)?.map(({ start, fields }) => readRecord(message, start, fields));
  if (!records?.every((record) => record !== undefined)) return undefined;

  const answers = records.splice(0, message.readUInt16BE(6));
  return { answers, authorities: records.splice(0, message.readUInt16BE(8)), additionals: records };
}
