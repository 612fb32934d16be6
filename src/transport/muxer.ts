/** yamux with Kontiki's settings, a timeout for silent peers, and a guard against one of its races. */
import { yamux } from '@chainsafe/libp2p-yamux';
import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface';
import type { AbstractMessageStream } from '@libp2p/utils';
import { type Clock, systemClock, type Timer } from '../lib/time/clock.ts';
import { TransportError } from './errors.ts';
import { windowBytesMax } from './stream-window.ts';

const pingIntervalMs = 10_000;
/** A connection is aborted after this many intervals without a byte. They are counted, so that a pause of this process counts once. */
const silentIntervalsMax = 3;

/** The parts of yamux's muxer that are used here. */
interface Muxer {
  onCreateStream(...options: unknown[]): { sendWindowUpdate(): void };
}

export function muxerFactory(clock: Clock = systemClock): StreamMuxerFactory {
  const factory = yamux({
    maxInboundStreams: 4096,
    maxOutboundStreams: 4096,
    // Windows depend on pings (stream-window.ts). A connection's first ping hits a busy node.
    keepAliveInterval: pingIntervalMs,
    streamOptions: { maxStreamWindowSize: windowBytesMax },
  })();
  const create = factory.createStreamMuxer.bind(factory);
  factory.createStreamMuxer = (connection) => {
    const muxer = create(connection);
    guardOpening(muxer as unknown as Muxer, connection as AbstractMessageStream);
    abortWhenSilent(connection, clock);
    return muxer;
  };
  return factory;
}

/**
 * yamux waits forever for the response to a ping, and a link watches only the connection that it uses. On a guest's connection, or on a
 * member's second one, streams would wait for a vanished peer until TCP gives up. Any byte counts, since data delays pings on a slow path.
 */
function abortWhenSilent(connection: MessageStream, clock: Clock): void {
  let silentIntervals = 0;
  let timer: Timer | undefined;
  const check = () => {
    if (silentIntervals++ >= silentIntervalsMax)
      return connection.abort(new TransportError('Silent', 'the peer is not responding'));
    timer = clock.setTimer(pingIntervalMs, check);
    timer.unref?.();
  };

  connection.addEventListener('message', () => {
    silentIntervals = 0;
  });
  connection.addEventListener('close', () => timer?.cancel());
  check();
}

/**
 * yamux announces a new stream in a microtask. If the connection is aborted before that runs, it throws an uncatchable error that
 * crashes the daemon. The stream's opener learns of the loss anyway.
 */
function guardOpening(muxer: Muxer, connection: AbstractMessageStream): void {
  const open = muxer.onCreateStream.bind(muxer);
  muxer.onCreateStream = (...options) => {
    const stream = open(...options);
    const update = stream.sendWindowUpdate.bind(stream);
    stream.sendWindowUpdate = () => {
      if (connection.writeStatus !== 'closed' && connection.writeStatus !== 'closing') update();
    };
    return stream;
  };
}
