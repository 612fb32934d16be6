import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { StreamsServer } from '../../../../src/agent/server/server.ts';
import { test } from '../../../support/uvu.ts';

test('the summary has no Date header, which costs a timer', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-server-'));
  const socketPath = join(dir, 'agent.sock');
  const server = new StreamsServer({ socketPath, summary: async () => ({ pods: 1 }) } as never);
  await server.listen();

  try {
    const [response] = (await once(get({ socketPath, path: '/summary', agent: false }), 'response')) as [IncomingMessage];
    assert.equal([await json(response), response.headers.date], [{ pods: 1 }, undefined]);
  } finally {
    await server.close();
    rmSync(dir, { recursive: true });
  }
});

test.run();
