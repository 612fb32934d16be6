/**
 * The socket on which the main thread and the agent open streams to other nodes. The first line names the peer, and the service
 * unless it is the agent; then bytes pass through. With the third word `held`, the stream survives an outage. The peer `*` means
 * whichever node serves this one, except the one named by a third word; it sends one byte first. `?` lists the nodes (peersQuery).
 * `@NAME` names a peer by its node.
 */
import type { Duplex } from 'node:stream';
import type { Listener, Sockets } from '../host/host.ts';
import { type ImagePeers, peersQuery } from '../images/index.ts';
import { type Clock, timeoutSignal } from '../lib/time/clock.ts';
import { join } from './joined.ts';
import type { RelayedService } from './voter-relay.ts';

const lineBytesMax = 2_048;
const openMs = 5_000;

export interface StreamsServerOptions {
  findPeers: (names: readonly string[], image: string | undefined) => Promise<ImagePeers>;
  /** See VoterRelay. */
  openRelayed: (service: RelayedService, signal: AbortSignal, except: string | undefined) => Promise<Duplex>;
  openStream: (peer: string, service: string, signal: AbortSignal) => Promise<Duplex>;
  /** See ResumableServices. */
  openHeld: StreamsServerOptions['openStream'];
  onBroken: (error: unknown) => void;
  clock: Clock;
}

export function serveStreams(sockets: Sockets, path: string, options: StreamsServerOptions): Promise<Listener> {
  return sockets.listen(path, (socket) => {
    passThrough(socket, options).catch((error: unknown) => {
      options.onBroken(error);
      socket.destroy();
    });
  });
}

async function passThrough(
  socket: Duplex,
  { findPeers, openRelayed, openStream, openHeld, onBroken, clock }: StreamsServerOptions,
): Promise<void> {
  const { line, rest } = await firstLine(socket);
  const [peer, second, third] = line.split(' ') as [string, string?, string?];
  if (peer === peersQuery) {
    const found = await findPeers(second ? second.split(',') : [], third);
    return void socket.end(`${JSON.stringify(found)}\n`);
  }
  if (peer === '*') {
    const gone = new AbortController();
    socket.once('close', () => gone.abort(new Error('the caller disconnected')));
    const stream = await openRelayed(second as RelayedService, gone.signal, third);
    socket.write('\n');
    return join(socket, stream, onBroken);
  }
  const name = peer.startsWith('@') ? peer.slice(1) : undefined;
  const id =
    name === undefined ? peer : (await findPeers([name], undefined)).others.find(({ nodeName }) => nodeName === name)?.id;
  if (id === undefined) throw new Error(`no link to node ${name}`);
  const open = third === 'held' ? openHeld : openStream;
  const stream = await open(id, second ?? 'agent', timeoutSignal(clock, openMs));
  if (rest.length > 0) stream.write(rest);
  join(socket, stream, onBroken);
}

/** Reads up to the first line feed. */
function firstLine(socket: Duplex): Promise<{ line: string; rest: Buffer }> {
  return new Promise((resolve, reject) => {
    let seen = Buffer.alloc(0);
    const onData = (chunk: Buffer) => {
      seen = Buffer.concat([seen, chunk]);
      const end = seen.indexOf(10);
      if (end < 0 && seen.length < lineBytesMax) return;
      socket.off('data', onData);
      socket.pause();
      if (end < 0) reject(new Error('no peer specified'));
      else resolve({ line: seen.subarray(0, end).toString(), rest: seen.subarray(end + 1) });
    };
    socket.on('data', onData);
    socket.once('end', () => reject(new Error('the caller disconnected')));
    socket.once('error', reject);
  });
}
