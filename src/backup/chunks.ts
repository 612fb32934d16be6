/** Splits a byte stream into chunks of exactly `size`; the last one may be smaller. */
export async function* inChunks(bytes: AsyncIterable<Uint8Array>, size: number): AsyncGenerator<Uint8Array, undefined> {
  let [pieces, length]: [Uint8Array[], number] = [[], 0];
  for await (let piece of bytes) {
    while (length + piece.length >= size) {
      const taken = piece.subarray(0, size - length);
      yield pieces.length === 0 ? taken : Buffer.concat([...pieces, taken]);
      piece = piece.subarray(taken.length);
      [pieces, length] = [[], 0];
    }
    if (piece.length === 0) continue;
    pieces.push(piece);
    length += piece.length;
  }
  if (length > 0) yield Buffer.concat(pieces);
  return undefined;
}

export async function* oneChunk(content: Uint8Array): AsyncGenerator<Uint8Array> {
  yield content;
}
