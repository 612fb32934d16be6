/** Leads questions about images from one machine's agent to another's. Each member may ask: what it gets is for the other agent to decide. */
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { type Asker, imagesService, type Machines, type Question } from '../../agent/images/sharing/messages.ts';
import type { Transport } from '../../transport/types.ts';
import type { Member } from '../peer-protocol.ts';
import type { Introductions } from './introductions.ts';

/** How long this machine's agent may take to say whether it has an image. */
const ownAnswerMs = 2_000;

export interface ImageStreamsOptions {
  transport: Pick<Transport, 'id' | 'connected' | 'handleStream'>;
  /** Where this machine's agent answers. */
  imagesSocket: string;
  members: () => readonly Member[];
  holdsState: (peer: string) => boolean;
  introductions: Pick<Introductions, 'guests' | 'hosts'>;
  join: (left: Duplex, right: Duplex) => void;
}

export function serveImages({ transport, imagesSocket, holdsState, join }: ImageStreamsOptions): void {
  const serve = (from: string, stream: Duplex) => {
    const asker: Asker = { from, to: transport.id, speaksForCluster: holdsState(from) };
    const socket = connect({ path: imagesSocket, allowHalfOpen: true });
    socket.write(`${JSON.stringify(asker)}\n`);
    join(stream, socket);
  };
  transport.handleStream(imagesService, serve, { forGuests: true });
}

/**
 * Those that can be asked now, and of machines without a link the ones with these names. With an image: only machines that have it, wherever they
 * are.
 */
export async function machinesToAsk(
  { transport, members, holdsState, introductions }: Omit<ImageStreamsOptions, 'join' | 'imagesSocket'>,
  names: readonly string[],
  image?: string,
): Promise<Machines> {
  const found = await (image === undefined ? introductions.guests(names) : introductions.hosts(image));
  const connected = new Set(transport.connected());
  const linked = image === undefined ? members().filter(({ id }) => connected.has(id)) : [];
  const others = new Map([...found, ...linked].map(({ id, nodeName }) => [id, nodeName]));
  return {
    own: transport.id,
    others: Array.from(others, ([id, nodeName]) => ({ id, nodeName, speaksForCluster: holdsState(id) })),
  };
}

/** Whether this machine's agent has an image. It tells that to machines only that hold the state. */
export async function hasImage(imagesSocket: string, asker: Asker, image: string): Promise<boolean> {
  const socket = connect({ path: imagesSocket, allowHalfOpen: true, signal: AbortSignal.timeout(ownAnswerMs) });
  const question: Question = { has: image };
  socket.end(`${JSON.stringify(asker)}\n${JSON.stringify(question)}\n`);
  return (await text(socket)) === 'true\n';
}
