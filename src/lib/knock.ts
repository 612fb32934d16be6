import { connect } from 'node:net';
import { errorCode } from './errors.ts';

const patienceMs = 1_000;

/** `open`: a process listens there. `refused`: none does. Undefined: timed out, unreachable or filtered. */
export type Knock = (host: string, port: number) => Promise<'open' | 'refused' | undefined>;

export const knock: Knock = (host, port) =>
  new Promise((resolve) => {
    const socket = connect({ host, port, timeout: patienceMs });
    const end = (answer: Awaited<ReturnType<Knock>>) => {
      socket.destroy();
      resolve(answer);
    };
    socket.once('connect', () => end('open'));
    socket.once('timeout', () => end(undefined));
    socket.once('error', (error) => end(errorCode(error) === 'ECONNREFUSED' ? 'refused' : undefined));
  });
