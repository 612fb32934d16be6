import type { Duplex } from 'node:stream';

/**
 * Connects two streams, each at its reader's speed, with half-close: sockets need `allowHalfOpen`. What breaks one breaks the other, and
 * `onBroken` gets the reason.
 */
export function join(left: Duplex, right: Duplex, onBroken: (error: Error) => void): void {
  if (left.destroyed || right.destroyed) {
    // One was lost before the other was there. It tells nobody any more.
    left.destroy();
    right.destroy();
    return;
  }
  for (const [one, other] of [
    [left, right],
    [right, left],
  ] as const) {
    one.on('error', (error) => {
      if (!other.destroyed) onBroken(error);
      other.destroy();
    });
    one.pipe(other);
  }
  // This comes after the pipes, which stop reading when the reader has gone.
  left.on('close', () => endAlone(right));
  right.on('close', () => endAlone(left));
}

/** Reads on although nobody wants it: a stream that is not read to its end stays open for ever. */
function endAlone(stream: Duplex): void {
  if (stream.writable) stream.end();
  stream.resume();
}
