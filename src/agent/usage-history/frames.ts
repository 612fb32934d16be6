/**
 * The on-disk format of usage history. A frame holds the values of everything running at one moment, as deltas from the previous
 * frame, which mostly fit into a byte. Frames are read from the start of their file. Each is verified, so a frame torn by a crash
 * ends the file.
 */
import { crc32 } from 'node:zlib';
import { type UsageSubject, type UsageValues, usageFieldNames, usageFields } from '../../machinery/metrics/usage.ts';

export interface UsageEntry {
  subject: UsageSubject;
  values: UsageValues;
}

export interface UsageFrame {
  atMs: number;
  entries: UsageEntry[];
}

const headBytes = 8;

/** A subject of a file. Frames refer to it by index. */
interface Known {
  subject: UsageSubject;
  /** The last values in units; 0: not known, so all others are one higher. */
  last: number[];
  /** The reader has selected it. */
  wanted: boolean;
}

export type Wanted = (subject: UsageSubject) => boolean;

const keyOf = ({ kind, namespace, name, uid }: UsageSubject) => JSON.stringify([kind, namespace, name, uid]);

/** Writes the frames of one file. */
export class FrameWriter {
  readonly #indexes = new Map<string, number>();
  readonly #known: Known[] = [];

  encode({ atMs, entries }: UsageFrame): Buffer {
    const out: number[] = [];
    pushNumber(out, Math.round(atMs / 1_000));
    const fresh = entries.filter(({ subject }) => !this.#indexes.has(keyOf(subject)));
    pushNumber(out, fresh.length);
    for (const { subject } of fresh) {
      const text = Buffer.from(JSON.stringify(subject));
      pushNumber(out, text.length);
      for (const byte of text) out.push(byte);
      this.#indexes.set(keyOf(subject), this.#known.length);
      this.#known.push({ subject, last: usageFieldNames.map(() => 0), wanted: true });
    }
    const placed = entries
      .map(({ subject, values }) => ({ index: this.#indexes.get(keyOf(subject)) ?? 0, values }))
      .sort((a, b) => a.index - b.index);
    pushNumber(out, placed.length);
    let before = 0;
    for (const { index, values } of placed) {
      pushNumber(out, index - before);
      before = index;
      this.#pushValues(out, this.#known[index]!.last, values);
    }
    const body = Buffer.from(out);
    const head = Buffer.alloc(headBytes);
    head.writeUInt32LE(body.length, 0);
    head.writeUInt32LE(crc32(body), 4);
    return Buffer.concat([head, body]);
  }

  #pushValues(out: number[], last: number[], values: UsageValues): void {
    const now = usageFieldNames.map((field) => {
      const value = values[field];
      return value === undefined ? 0 : Math.max(0, Math.round(value / usageFields[field].unit)) + 1;
    });
    pushNumber(
      out,
      now.reduce((mask, value, index) => (value === last[index] ? mask : mask | (1 << index)), 0),
    );
    for (const [index, value] of now.entries()) {
      const difference = value - last[index]!;
      if (difference !== 0) pushNumber(out, difference > 0 ? 2 * difference : -2 * difference - 1);
      last[index] = value;
    }
  }
}

/** The complete frames of a file, filtered by `wanted`. Stops at the first corrupt or truncated one. */
export function* readFrames(bytes: Buffer, wanted: Wanted = () => true): Generator<UsageFrame> {
  const known: Known[] = [];
  for (let at = 0; at + headBytes <= bytes.length;) {
    const length = bytes.readUInt32LE(at);
    const body = bytes.subarray(at + headBytes, at + headBytes + length);
    if (length === 0 || body.length < length || crc32(body) !== bytes.readUInt32LE(at + 4)) return;
    yield decode(body, known, wanted);
    at += headBytes + length;
  }
}

function decode(body: Buffer, known: Known[], wanted: Wanted): UsageFrame {
  let at = 0;
  const number = () => {
    let [value, weight] = [0, 1];
    for (;;) {
      const byte = body[at++] ?? 0;
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value;
      weight *= 0x80;
    }
  };
  const atMs = number() * 1_000;
  for (let left = number(); left > 0; left--) {
    const length = number();
    const subject = JSON.parse(body.toString('utf8', at, at + length)) as UsageSubject;
    at += length;
    known.push({ subject, last: usageFieldNames.map(() => 0), wanted: wanted(subject) });
  }
  const entries: UsageEntry[] = [];
  let subjectIndex = 0;
  for (let left = number(); left > 0; left--) {
    subjectIndex += number();
    const { subject, last, wanted } = known[subjectIndex]!;
    const mask = number();
    for (let index = 0; mask >> index > 0; index++) {
      if (!(mask & (1 << index))) continue;
      const code = number();
      last[index]! += code % 2 === 0 ? code / 2 : -(code + 1) / 2;
    }
    if (wanted) entries.push({ subject, values: valuesOf(last) });
  }
  return { atMs, entries };
}

function valuesOf(last: readonly number[]): UsageValues {
  const values: UsageValues = {};
  for (const [index, field] of usageFieldNames.entries()) {
    const value = last[index]!;
    // Units have one digit after the point at most.
    if (value > 0) values[field] = Math.round((value - 1) * usageFields[field].unit * 10) / 10;
  }
  return values;
}

/** Seven bits in a byte, the lowest first. */
function pushNumber(out: number[], value: number): void {
  let left = value;
  while (left >= 0x80) {
    out.push((left % 0x80) | 0x80);
    left = Math.floor(left / 0x80);
  }
  out.push(left);
}
