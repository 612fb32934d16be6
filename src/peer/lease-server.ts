/**
 * Serves the fencing lease and the endpoint sync barrier to the agent. It runs in the peer thread, so a stalled main thread costs no
 * lease. It does without node:http, whose objects cost more than its two responses a second. Its clients send no body, and one request at a time.
 */
import type { Duplex } from 'node:stream';
import type { Listener, Sockets } from '../host/host.ts';
import type { EndpointSyncBarrier } from './endpoint-sync-barrier.ts';

/** A longer request ends the connection. */
const requestBytesMax = 4_096;

const response = (status: string, body = '') =>
  `HTTP/1.1 ${status}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

/** `GET /lease` returns `{ "remainingMs": number }`. `GET /led/REVISION` returns when all live nodes have synced that revision. */
export function serveLease(
  sockets: Sockets,
  path: string,
  lease: { remainingMs(): number },
  barrier: Pick<EndpointSyncBarrier, 'everywhere'>,
): Promise<Listener> {
  const respond = (connection: Duplex, request: string) => {
    if (request.startsWith('GET /lease ')) {
      connection.write(response('200 OK', JSON.stringify({ remainingMs: Math.floor(lease.remainingMs()) })));
      // An old lease guard reads until the end, and runs until the agent has replaced it.
      if (request.includes('HTTP/1.0')) connection.end();
      return;
    }
    const [, revision] = /^GET \/led\/(\d+) /.exec(request) ?? [];
    if (!revision) return void connection.write(response('404 Not Found'));
    const gone = new AbortController();
    const onClose = () => gone.abort(new Error('the agent canceled the request'));
    connection.once('close', onClose);
    barrier.everywhere(Number(revision), gone.signal).then(
      () => connection.off('close', onClose).write(response('200 OK')),
      () => connection.destroy(),
    );
  };
  return sockets.listen(path, (connection) => {
    let received = '';
    connection.on('data', (bytes: Buffer) => {
      received += bytes.toString('latin1');
      if (received.length > requestBytesMax) connection.destroy();
      if (connection.destroyed || !received.endsWith('\r\n\r\n')) return;
      respond(connection, received);
      received = '';
    });
    // The client has gone.
    const close = () => connection.destroy();
    connection.on('end', close).on('error', close);
  });
}
