/** The subset of DER (ITU-T X.690) that Kontiki's certificates need. Pure. */

export interface DerValue {
  tag: number;
  content: Buffer;
  /** The bytes with tag and length. */
  whole: Buffer;
}

export const derTag = { integer: 2, bits: 3, octets: 4, sequence: 0x30, set: 0x31 } as const;

export function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const size = content.length;
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff];
  return Buffer.concat([Uint8Array.of(tag, ...length), content]);
}

/** Parses consecutive values. Throws RangeError when one is truncated. */
export function readDer(bytes: Uint8Array): DerValue[] {
  const all = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const values: DerValue[] = [];
  for (let at = 0; at < all.length;) {
    const first = all.readUInt8(at + 1);
    // Above 127, the first byte gives the size of the length field.
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    const end = start + (lengthBytes === 0 ? first : all.readUIntBE(at + 2, lengthBytes));
    if (end > all.length) throw new RangeError('truncated DER value');
    values.push({ tag: all[at]!, content: all.subarray(start, end), whole: all.subarray(at, end) });
    at = end;
  }
  return values;
}
