/** The client of audit.ts: sends the requests of each turn over eight connections. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import { assert } from '../src/lib/assert.ts';
import { forEachConcurrently } from '../src/lib/async/promises.ts';

export interface Turn {
  port: number;
  tls: { ca: string; cert?: string; key?: string };
  /** `NUMBER` is replaced in each request. */
  path: string;
  /** How many numbers there are. Default: each request has a new one. */
  names: number | undefined;
  code: number;
  requests: number;
}

const agents = new Map<number, https.Agent>();
let number = 0;

process.on('message', async ({ port, tls, path, code, names = Number.MAX_SAFE_INTEGER, requests }: Turn) => {
  const agent = agents.get(port) ?? new https.Agent({ keepAlive: true, ...tls });
  agents.set(port, agent);
  const headers = { 'user-agent': 'bench/1' };
  await forEachConcurrently(Array.from({ length: requests }), 8, async () => {
    const request = https.get({
      host: '127.0.0.1',
      port,
      path: path.replace('NUMBER', String(number++ % names)),
      headers,
      agent,
    });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    assert(response.statusCode === code, `the response has status ${code}`);
    await once(response.resume(), 'end');
  });
  process.send?.('done');
});
