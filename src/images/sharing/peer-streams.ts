/** Streams to other nodes, through the socket of the local peer thread. */
import { connect } from 'node:net';
import { ByteSource } from '../byte-source.ts';
import { configBytesMax, manifestBytesMax } from '../manifest.ts';
import { type ImagePeer, type ImageQuery, imagesService } from './messages.ts';

export interface StreamResponse<T> {
  /** Null: not found. */
  head: T | null;
  /** What follows the first line. */
  rest: ByteSource;
}

/** A config and several manifests, in base64 and JSON. */
const responseBytesMax = 2 * (configBytesMax + 4 * manifestBytesMax);

/** Rejects when there is no response. The stream ends with the signal. */
export function queryPeer<T>(
  streamsSocket: string,
  node: ImagePeer,
  request: ImageQuery,
  signal: AbortSignal,
): Promise<StreamResponse<T>> {
  return queryPeerThread(streamsSocket, `${node.id} ${imagesService}\n${JSON.stringify(request)}`, signal);
}

export async function queryPeerThread<T>(streamsSocket: string, text: string, signal: AbortSignal): Promise<StreamResponse<T>> {
  const socket = connect({ path: streamsSocket, allowHalfOpen: true, signal });
  // Readers get the same error.
  socket.on('error', () => undefined);
  socket.write(`${text}\n`);

  const rest = new ByteSource(socket, () => new Error('the response is truncated'));
  const line = await rest.line(responseBytesMax);
  if (!line) throw new Error('empty response');
  return { head: JSON.parse(String(line)) as T | null, rest };
}
