/** Serves the fencing lease and the endpoint sync barrier to the agent. It runs in the peer thread, so a stalled main thread costs no lease. */
import { createServer } from 'node:http';
import type { Listener, Sockets } from '../host/host.ts';
import type { EndpointSyncBarrier } from './endpoint-sync-barrier.ts';

/** `GET /lease` returns `{ "remainingMs": number }`. `GET /led/REVISION` returns when all live nodes have synced that revision. */
export function serveLease(
  sockets: Sockets,
  path: string,
  lease: { remainingMs(): number },
  barrier: Pick<EndpointSyncBarrier, 'everywhere'>,
): Promise<Listener> {
  const server = createServer((request, response) => {
    const [, revision] = /^\/led\/(\d+)$/.exec(request.url ?? '') ?? [];
    if (request.method === 'GET' && revision) {
      const gone = new AbortController();
      response.on('close', () => gone.abort(new Error('the agent canceled the request')));
      barrier.everywhere(Number(revision), gone.signal).then(
        () => response.writeHead(200).end(),
        () => response.destroy(),
      );
      return;
    }
    if (request.method !== 'GET' || request.url !== '/lease') {
      response.writeHead(404).end();
      return;
    }
    const answer = JSON.stringify({ remainingMs: Math.floor(lease.remainingMs()) });
    // Without Content-Length, Node.js would use chunked encoding, which is slower for both sides. There are two requests a second.
    response.writeHead(200, { 'content-type': 'application/json', 'content-length': answer.length }).end(answer);
  });
  return sockets.listen(path, (connection) => server.emit('connection', connection));
}
