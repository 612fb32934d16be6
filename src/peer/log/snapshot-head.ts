/** The header of a snapshot, on the wire and on a witness's disk: its index and its term. */

export interface OfferedSnapshot {
  index: number;
  term: number;
  /** The sending node. */
  from: string;
  chunks: AsyncIterable<Uint8Array>;
}

export const snapshotHeadBytes = 16;

export function snapshotHead(index: number, term: number): Buffer {
  const head = Buffer.alloc(snapshotHeadBytes);
  head.writeBigUInt64BE(BigInt(index), 0);
  head.writeBigUInt64BE(BigInt(term), 8);
  return head;
}

export function readHead(head: Buffer): { index: number; term: number } {
  return { index: Number(head.readBigUInt64BE(0)), term: Number(head.readBigUInt64BE(8)) };
}

/** Reads the snapshot that `from` offers on this stream. Rejects when it has none. */
export async function readOffered(from: string, stream: AsyncIterable<Buffer>): Promise<OfferedSnapshot> {
  const parts = stream[Symbol.asyncIterator]() as AsyncIterator<Buffer> & AsyncIterable<Buffer>;
  let head = Buffer.alloc(0);
  while (head.length < snapshotHeadBytes) {
    const next = await parts.next();
    if (next.done) throw new Error(`${from} returned no snapshot`);
    head = Buffer.concat([head, next.value]);
  }
  async function* chunks(): AsyncGenerator<Uint8Array> {
    if (head.length > snapshotHeadBytes) yield head.subarray(snapshotHeadBytes);
    yield* parts;
  }
  return { from, ...readHead(head), chunks: chunks() };
}
