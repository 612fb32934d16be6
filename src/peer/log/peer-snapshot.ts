/** Sends one member's state to another that must replace its own: index and term, then the snapshot's bytes. */
import { addAbortSignal, type Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { StateMachine } from '../../consensus/types.ts';
import type { Sockets } from '../../host/host.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { StallTimeout } from '../../lib/time/stall-timeout.ts';
import { type OfferedSnapshot, readOffered, snapshotHead } from './snapshot-head.ts';

/** A receiver that reads nothing for this long loses the stream. */
const stallMs = 120_000;

/** Sends the snapshot and ends the stream. Rejects and destroys the stream when this peer does not trust its own state. */
export async function sendState(stateMachine: Pick<StateMachine, 'snapshot'>, stream: Duplex, clock: Clock): Promise<void> {
  using stall = new StallTimeout(clock, stallMs);
  const { signal } = stall;

  stream.resume();
  try {
    const { index, term, chunks } = await stateMachine.snapshot(signal);
    await pipeline(Readable.from(withHead(index, term, stall.watch(chunks)), { objectMode: false }), stream, { signal });
  } catch (error) {
    stream.destroy();
    throw error;
  }
}

async function* withHead(index: number, term: number, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield snapshotHead(index, term);
  yield* chunks;
}

/** Fetches the state of `peer` through the peer thread. Rejects when the peer is unreachable or has no state to offer. */
export async function fetchState(
  sockets: Sockets,
  streamsSocket: string,
  peer: string,
  signal: AbortSignal,
): Promise<OfferedSnapshot> {
  const socket = addAbortSignal(signal, await sockets.dial(streamsSocket, signal));
  socket.write(`${peer} state\n`);
  return readOffered(peer, socket);
}
