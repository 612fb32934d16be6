/**
 * TCP that asks more often whether somebody is there. A kernel repeats the first packet of a connection after one second, and Debian 12's then after
 * two more, so a node whose cable had failed for a moment would be found that much later.
 */
import { type TCPComponents, type TCPDialOptions, type TCPOptions, tcp } from '@libp2p/tcp';
import type { Multiaddr } from '@multiformats/multiaddr';
import { type Clock, systemClock, type Timer } from '../lib/clock.ts';

/** A further connection begins so long after the one before, while none stands. */
export const againMs = 300;
/** They fill the first second. From then on the kernel repeats each of them. */
export const connectsMax = 4;

interface Closable {
  destroy(): unknown;
}

/** The part of @libp2p/tcp that is used here. */
interface Connecting {
  _connect(address: Multiaddr, options: TCPDialOptions): Promise<Closable>;
}

export function eagerTcp(options: TCPOptions): ReturnType<typeof tcp> {
  const make = tcp(options);
  return (components: TCPComponents) => {
    const transport = make(components);
    const connecting = transport as unknown as Connecting;
    const connect = connecting._connect.bind(transport);
    connecting._connect = (address, dialing) =>
      firstConnected((signal) => connect(address, { ...dialing, signal }), dialing.signal, systemClock);
    return transport;
  };
}

/** The first connection that stands; the others are given up. Rejects with the first error. */
export function firstConnected<T extends Closable>(
  connect: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
  clock: Clock,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const attempts: AbortController[] = [];
    let timer: Timer | undefined;
    let isOver = false;
    const end = (decisive: AbortController) => {
      isOver = true;
      timer?.cancel();
      // A connection ends with its signal, however long it has stood.
      for (const attempt of attempts) if (attempt !== decisive) attempt.abort();
    };
    const begin = () => {
      const attempt = new AbortController();
      attempts.push(attempt);
      timer = attempts.length < connectsMax ? clock.setTimer(againMs, begin) : undefined;
      connect(AbortSignal.any([signal, attempt.signal])).then(
        (connection) => {
          if (isOver) return void connection.destroy();
          end(attempt);
          resolve(connection);
        },
        (error: unknown) => {
          if (isOver) return;
          end(attempt);
          reject(error);
        },
      );
    };
    begin();
  });
}
