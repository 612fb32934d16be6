/** Finds the nodes that an agent may ask for images. */
import { addAbortSignal } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Asker, Machines, Question } from '../../agent/images/sharing/messages.ts';
import type { Host } from '../../host/host.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import type { Transport } from '../../transport/types.ts';
import type { Member } from '../peer-protocol.ts';
import type { Introductions } from './introductions.ts';

/** How long this node's agent may take to say whether it has an image. */
const ownAnswerMs = 2_000;

export interface ImageStreamsOptions {
  transport: Pick<Transport, 'id' | 'connected'>;
  members: () => readonly Member[];
  holdsState: (peer: string) => boolean;
  introductions: Pick<Introductions, 'guests' | 'hosts'>;
}

/**
 * Those that can be asked now, and of nodes without a link the ones with these names. With an image: only nodes that have it, wherever they
 * are.
 */
export async function machinesToAsk(
  { transport, members, holdsState, introductions }: ImageStreamsOptions,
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

/** Whether this node's agent has an image. It tells that to nodes only that hold the state. */
export async function hasImage(
  { sockets, clock }: Pick<Host, 'sockets' | 'clock'>,
  imagesSocket: string,
  asker: Asker,
  image: string,
): Promise<boolean> {
  const signal = timeoutSignal(clock, ownAnswerMs);
  const socket = addAbortSignal(signal, await sockets.dial(imagesSocket, signal));
  const question: Question = { has: image };
  socket.end(`${JSON.stringify(asker)}\n${JSON.stringify(question)}\n`);
  return (await text(socket)) === 'true\n';
}
