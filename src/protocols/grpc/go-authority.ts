/**
 * Older Go gRPC clients, and so many device plugins, send the socket path as `:authority`. Node.js rejects such a request before
 * any handler sees it. This filter replaces the incoming value. Formats: RFC 9113 (frames), RFC 7541 (fields).
 */
import { type Duplex, Transform } from 'node:stream';
import { duplexOf } from '../../lib/streams/duplex-of.ts';

const prefaceBytes = 24;
const frameHeadBytes = 9;
const headersFrame = 1;
const [padded, prioritized] = [0x08, 0x20];
/** The header's index in the static table of names. */
const authority = 1;

export function withoutAuthority(socket: Duplex): Duplex {
  let rest: Buffer = Buffer.alloc(0);
  let skipped = false;
  const filter = new Transform({
    transform(chunk: Buffer, _, done) {
      rest = Buffer.concat([rest, chunk]);
      if (!skipped && rest.length >= prefaceBytes) {
        this.push(rest.subarray(0, prefaceBytes));
        rest = rest.subarray(prefaceBytes);
        skipped = true;
      }
      while (skipped && rest.length >= frameHeadBytes && rest.length >= frameHeadBytes + rest.readUIntBE(0, 3)) {
        const end = frameHeadBytes + rest.readUIntBE(0, 3);
        const frame = rest.subarray(0, end);
        rest = rest.subarray(end);
        if (frame[3] === headersFrame) anonymize(frame);
        this.push(frame);
      }
      done();
    },
  });
  socket.on('error', (error) => filter.destroy(error));
  return duplexOf(socket.pipe(filter), socket);
}

/**
 * Mutates the frame. The new value is never longer than the decompressed old one, so the HPACK table can only retain more entries
 * than the client's.
 */
function anonymize(frame: Buffer): void {
  const flags = frame[4]!;
  let at = frameHeadBytes + (flags & padded ? 1 : 0) + (flags & prioritized ? 5 : 0);
  const number = (bits: number): number => {
    const most = (1 << bits) - 1;
    let value = (frame[at++] ?? 0) & most;
    if (value < most) return value;
    for (let shift = 0; at < frame.length; shift += 7) {
      const byte = frame[at++]!;
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return value;
  };
  const text = () => {
    const start = at;
    const length = number(7);
    at += length;
    return { start, from: at - length };
  };
  while (at < frame.length) {
    const first = frame[at]!;
    const isIndexed = first >= 0x80;
    const isResize = !isIndexed && (first & 0xe0) === 0x20;
    const name = number(isIndexed ? 7 : first & 0x40 ? 6 : isResize ? 5 : 4);
    if (isIndexed || isResize) continue;
    if (name === 0) text();
    const { start, from } = text();
    if (name !== authority) continue;
    // Clears the Huffman flag.
    frame[start] = frame[start]! & 0x7f;
    frame.fill('a', from, at);
  }
}
