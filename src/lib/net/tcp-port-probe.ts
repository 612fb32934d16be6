import { connect } from 'node:net';
import { errorCode } from '../errors.ts';

const timeoutMs = 1_000;

/** `open`: a process listens there. `refused`: none does. Undefined: timed out, unreachable or filtered. */
export type TcpPortProbe = (host: string, port: number) => Promise<'open' | 'refused' | undefined>;

export const probeTcpPort: TcpPortProbe = (host, port) =>
  new Promise((resolve) => {
    const socket = connect({ host, port, timeout: timeoutMs });
    const end = (response: Awaited<ReturnType<TcpPortProbe>>) => {
      socket.destroy();
      resolve(response);
    };
    socket.once('connect', () => end('open'));
    socket.once('timeout', () => end(undefined));
    socket.once('error', (error) => end(errorCode(error) === 'ECONNREFUSED' ? 'refused' : undefined));
  });
