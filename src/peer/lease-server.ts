/**
 * Tells this machine's agent how long the fencing lease lasts, and when all machines lead clients elsewhere. It runs in the peer thread, so
 * that a stalled main thread does not look like a lost lease.
 */
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { EndpointSyncBarrier } from './endpoint-sync-barrier.ts';

/**
 * Serves `GET /lease` → `{ "remainingMs": number }`, and `GET /led/REVISION`, which answers when EndpointSyncBarrier knows it everywhere. Resolves when
 * it listens.
 */
export async function serveLease(
  path: string,
  lease: { remainingMs(): number },
  led: Pick<EndpointSyncBarrier, 'everywhere'>,
): Promise<Server> {
  rmSync(path, { force: true });
  const server = createServer((request, response) => {
    const [, revision] = /^\/led\/(\d+)$/.exec(request.url ?? '') ?? [];
    if (request.method === 'GET' && revision) {
      const gone = new AbortController();
      response.on('close', () => gone.abort(new Error('the agent canceled the request')));
      led.everywhere(Number(revision), gone.signal).then(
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
    // Without its length Node would send it in chunks, which takes both sides longer. There are two questions a second.
    response.writeHead(200, { 'content-type': 'application/json', 'content-length': answer.length }).end(answer);
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, resolve);
  });
  chmodSync(path, 0o600);
  return server;
}
