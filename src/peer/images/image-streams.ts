/** Finds the nodes that an agent may query for images. */
import { addAbortSignal } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Host } from '../../host/host.ts';
import type { ImagePeers, ImageQuery, Requester } from '../../images/index.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { Transport } from '../../transport/types.ts';
import type { Member } from '../peer-protocol.ts';
import type { Introductions } from './introductions.ts';

/** The timeout for this node's agent to report whether it has an image. */
const ownResponseMs = 2_000;

export interface ImageStreamsOptions {
  transport: Pick<Transport, 'id' | 'connected'>;
  members: () => readonly Member[];
  holdsState: (peer: string) => boolean;
  introductions: Pick<Introductions, 'guests' | 'hosts'>;
}

/** The nodes that can be queried now, plus the named ones without a link. With an image: only nodes that have it, linked or not. */
export async function nodesToQuery(
  { transport, members, holdsState, introductions }: ImageStreamsOptions,
  names: readonly string[],
  image?: string,
): Promise<ImagePeers> {
  const found = await (image === undefined ? introductions.guests(names) : introductions.hosts(image));
  const connected = new Set(transport.connected());
  const linked = image === undefined ? members().filter(({ id }) => connected.has(id)) : [];
  const others = new Map([...found, ...linked].map(({ id, nodeName }) => [id, nodeName]));
  return {
    own: transport.id,
    others: Array.from(others, ([id, nodeName]) => ({ id, nodeName, speaksForCluster: holdsState(id) })),
  };
}

/** Whether this node's agent has an image. It reveals that only to control-plane nodes. */
export async function hasImage(
  { sockets, clock }: Pick<Host, 'sockets' | 'clock'>,
  imagesSocket: string,
  requester: Requester,
  image: string,
): Promise<boolean> {
  const signal = timeoutSignal(clock, ownResponseMs);
  const socket = addAbortSignal(signal, await sockets.dial(imagesSocket, signal));
  const request: ImageQuery = { has: image };
  socket.end(`${JSON.stringify(requester)}\n${JSON.stringify(request)}\n`);
  return (await text(socket)) === 'true\n';
}
