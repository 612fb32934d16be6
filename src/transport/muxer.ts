/** yamux with Kontiki's settings, and a guard against one of its races. */
import { yamux } from '@chainsafe/libp2p-yamux';
import type { StreamMuxerFactory } from '@libp2p/interface';
import type { AbstractMessageStream } from '@libp2p/utils';
import { windowBytesMax } from './stream-window.ts';

/** The parts of yamux's muxer that are used here. */
interface Muxer {
  onCreateStream(...options: unknown[]): { sendWindowUpdate(): void };
}

export function muxerFactory(): StreamMuxerFactory {
  const factory = yamux({
    maxInboundStreams: 4096,
    maxOutboundStreams: 4096,
    // Windows depend on pings (stream-window.ts). A connection's first ping hits a busy node.
    keepAliveInterval: 10_000,
    streamOptions: { maxStreamWindowSize: windowBytesMax },
  })();
  const create = factory.createStreamMuxer.bind(factory);
  factory.createStreamMuxer = (connection) => {
    const muxer = create(connection);
    guardOpening(muxer as unknown as Muxer, connection as AbstractMessageStream);
    return muxer;
  };
  return factory;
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
