/** The volume part of an agent, in a process that tests can kill: NODE ROOT [BYTES that its disk reports as free]. */
import { rmSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { serveVolume } from '../../../src/agent/server/volumes.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { createLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom as random } from '../../../src/lib/random.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import { createHttpClient } from '../../../src/machinery/client/http-client.ts';
import { StatusError, serviceUnavailable } from '../../../src/machinery/values/status.ts';
import { LocalDisk } from '../../../src/storage/local/local-disk.ts';
import { LocalVolumes } from '../../../src/storage/local/local-volumes.ts';
import type { ReadFromNode } from '../../../src/storage/local/node-queries.ts';

const [nodeName = '', root = '', believes] = process.argv.slice(2);
const logger = createLogger('agent', (process.env.TEST_LOG as 'warn') ?? 'error');
const client = createHttpClient({ socketPath: join(root, 'api.sock') });
const executor = await createExecutor({ logger });
const keepFree = (capacity: number) => (believes ? -capacity : 0);
const disk = new LocalDisk({
  dir: join(root, nodeName, 'volumes'),
  blanks: join(root, nodeName, 'blanks'),
  executor,
  keepFree,
});
const stop = new AbortController();
const events = {
  record: (_about: unknown, type: string, reason: string, message: string) =>
    process.connected && process.send?.({ type, reason, message }),
};
const read: ReadFromNode = (node, path, signal) =>
  new Promise((resolve, reject) => {
    const call = request({ socketPath: join(root, `${node}.sock`), path, signal }, (response) => {
      if (response.statusCode === 200) resolve(response);
      else reject(serviceUnavailable(`${node} said ${response.statusCode}`));
    });
    call.on('error', (error) => reject(serviceUnavailable(error.message)));
    call.end();
  });
const recipient = async () => undefined;
const volumes = new LocalVolumes({
  disk,
  dataDir: join(root, nodeName),
  read,
  recipient,
  nodeName,
  client,
  events,
  clock,
  random,
  logger,
});
const server = createServer((requested, response) => {
  const { pathname, searchParams: query } = new URL(requested.url ?? '', 'http://agent');
  const names = pathname.split('/').slice(2);
  serveVolume(volumes, { request: requested, response, names, query }, stop.signal).catch((error) => {
    if (response.headersSent) return response.destroy();
    const code = error instanceof StatusError ? error.code : 500;
    response.writeHead(code ?? 500).end(String(error.message));
  });
});
const ownSocket = join(root, `${nodeName}.sock`);
rmSync(ownSocket, { force: true });
server.listen(ownSocket, () => process.connected && process.send?.('ready'));
await volumes.start(stop.signal);
