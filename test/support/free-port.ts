/** Ports for servers that need theirs in advance, or share one across protocols or addresses. All others listen on port 0. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Below Linux's ephemeral range (from 32768), or another test could get a port before it is used. */
const [least, end] = [20_000, 30_000];

export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(least, end);
    const server = createServer();
    const isFree = await new Promise<boolean>((resolve) => {
      server.once('error', () => resolve(false)).listen(port, () => resolve(true));
    });
    if (!isFree) continue;
    server.close();
    await once(server, 'close');
    return port;
  }
}
