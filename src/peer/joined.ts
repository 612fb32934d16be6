import type { Duplex } from 'node:stream';

/**
 * Pipes two streams into each other, with backpressure and half-close: sockets need `allowHalfOpen`. An error in one destroys the
 * other, and `onBroken` gets it.
 */
export function join(left: Duplex, right: Duplex, onBroken: (error: Error) => void): void {
  if (left.destroyed || right.destroyed) {
    // One was destroyed before the other arrived, and emits no more events.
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

/** Drains the stream: one that is not read to its end stays open forever. */
function endAlone(stream: Duplex): void {
  if (stream.writable) stream.end();
  stream.resume();
}
