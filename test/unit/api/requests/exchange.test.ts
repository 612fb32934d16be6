/** When the bytes of a response are sent. */
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { Exchange } from '../../../../src/api/requests/exchange.ts';
import { test } from '../../../support/uvu.ts';

test('an event of a watch does not wait until promise callbacks have answered other requests', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const asking = get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, agent: false });
  const responded = once(asking, 'response');
  const [request, response] = await once(server, 'request');
  const exchange = new Exchange(request, response);
  exchange.open(200, 'application/json');
  const [result] = await responded;
  exchange.writeAtOnce(Buffer.from('event'));
  const heldBack = exchange.pendingBytes;
  exchange.end();
  assert.is(await text(result), 'event');
  server.close();
  assert.is(heldBack, 0);
});

test.run();
