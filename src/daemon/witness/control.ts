/** The control socket of a witness. It serves `GET /status` and forwards every other call. node:http would cost two megabytes. */

import type { Duplex } from 'node:stream';
import type { Host, Listener } from '../../host/host.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { join } from '../../peer/joined.ts';
import { encodeCallResponse } from '../../rpc/codecs.ts';
import type { DaemonStatus } from '../../rpc/messages/status.ts';

const headBytesMax = 8 * 1024;
const headTimeoutMs = 5_000;

export interface WitnessControlOptions {
  host: Pick<Host, 'sockets' | 'clock'>;
  path: string;
  status: () => Promise<DaemonStatus>;
  /** Opens a stream to the RPCs of a control-plane node. */
  open: () => Promise<Duplex>;
  /** Called when a call was cut off. */
  onBroken: (error: unknown) => void;
}

export function serveControl({ host, path, status, open, onBroken }: WitnessControlOptions): Promise<Listener> {
  return host.sockets.listen(path, (socket) => {
    socket.on('error', onBroken);
    void serve(socket).catch((error: unknown) => respond(socket, '503 Service Unavailable', { error: errorMessage(error) }));
  });
  async function serve(socket: Duplex): Promise<void> {
    const head = await readHead(socket, host.clock);
    if (head.toString('latin1').startsWith('GET /status '))
      return respond(socket, '200 OK', encodeCallResponse('GET /status', await status()));
    const stream = await open();
    stream.write(head);
    join(socket, stream, onBroken);
  }
}

function respond(socket: Duplex, code: string, value: unknown): void {
  const body = JSON.stringify(value);
  const head = ['content-type: application/json', `content-length: ${Buffer.byteLength(body)}`, 'connection: close'];
  socket.end(`HTTP/1.1 ${code}\r\n${head.join('\r\n')}\r\n\r\n${body}`);
}

/** The beginning of a request, at least its first line. */
function readHead(socket: Duplex, clock: Clock): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let seen = Buffer.alloc(0);
    const settle = (how: () => void) => {
      timer.cancel();
      socket.off('data', onData);
      socket.off('end', onEnd);
      socket.pause();
      how();
    };
    const onData = (chunk: Buffer) => {
      seen = Buffer.concat([seen, chunk]);
      if (seen.includes('\r\n')) settle(() => resolve(seen));
      else if (seen.length > headBytesMax) settle(() => reject(new Error('malformed request')));
    };
    const onEnd = () => settle(() => reject(new Error('the caller disconnected')));
    const timer = clock.setTimer(headTimeoutMs, onEnd);
    socket.on('data', onData);
    socket.once('end', onEnd);
  });
}
