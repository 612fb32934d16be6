/** Sends one member's state to another that must replace its own: index and term, then the snapshot's bytes. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { type Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { StateMachine } from '../../consensus/types.ts';
import { type OfferedSnapshot, readOffered, snapshotHead } from './snapshot-head.ts';

const sendTimeoutMs = 120_000;
/** A witness may be far away, and waits for nothing meanwhile. */
export const farTimeoutMs = 30 * 60_000;

/** Sends the snapshot and ends the stream. Rejects and destroys the stream when this peer does not trust its own state. */
export async function sendState(
  stateMachine: Pick<StateMachine, 'snapshot'>,
  stream: Duplex,
  timeoutMs = sendTimeoutMs,
): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs);
  stream.resume();
  try {
    const { index, term, chunks } = await stateMachine.snapshot(signal);
    await pipeline(Readable.from(withHead(index, term, chunks)), stream, { signal });
  } catch (error) {
    stream.destroy();
    throw error;
  }
}

async function* withHead(index: number, term: number, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield snapshotHead(index, term);
  yield* chunks;
}

/** Fetches the state of `peer` through the peer thread. Rejects when the peer cannot be reached or has no state to give. */
export async function fetchState(streamsSocket: string, peer: string, signal: AbortSignal): Promise<OfferedSnapshot> {
  signal.throwIfAborted();
  const socket = connect({ path: streamsSocket, signal });
  await once(socket, 'connect');
  socket.write(`${peer} state\n`);
  return readOffered(peer, socket);
}
