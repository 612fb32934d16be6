import { once } from 'node:events';
import { multiaddrConnectionPair } from '@libp2p/utils';
import * as assert from 'uvu/assert';
import { toDuplex } from '../../../src/transport/duplex.ts';
import { muxerFactory } from '../../../src/transport/muxer.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

test('a connection that is aborted while a stream opens raises no uncaught exception', async () => {
  const [connection] = multiaddrConnectionPair();
  // With a known round trip, yamux grows the window even of a stream that has ended, and announces that.
  const muxer = Object.assign(muxerFactory().createStreamMuxer(connection), { rtt: 60_000 });
  const opening = muxer.createStream();
  connection.abort(new Error('the peer is silent'));
  const stream = await opening;
  await new Promise(setImmediate);
  assert.is.not(stream.status, 'open');
});

test('a full stream waits for a slow peer, and fails when the peer has become silent', async () => {
  const clock = new ManualClock();
  const [connection] = multiaddrConnectionPair();
  const stream = toDuplex(await muxerFactory(clock).createStreamMuxer(connection).createStream());
  const errors: Error[] = [];
  stream.on('error', (error) => errors.push(error));
  stream.end(Buffer.alloc(1 << 20));

  try {
    // Too few bytes for one frame.
    for (let bytes = 0; bytes < 10; bytes++) {
      await clock.advance(20_000);
      connection.push(Uint8Array.of(0));
      await once(connection, 'message');
    }
    assert.is(errors.length, 0);

    await clock.advance(40_000);
    assert.equal([errors.length, connection.status, clock.timers], [1, 'aborted', 0]);
  } finally {
    connection.abort(new Error('the test has ended'));
  }
});

test.run();
