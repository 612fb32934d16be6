/**
 * The control socket of a witness. It tells its own status, and passes every other call on to a machine that holds the state. It speaks as much
 * HTTP as that needs, because Node's would cost two megabytes.
 */
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { errorMessage } from '../../lib/errors.ts';
import { join } from '../../peer/joined.ts';

const headBytesMax = 8 * 1024;
const headMs = 5_000;

export interface WitnessControlOptions {
  path: string;
  status: () => Promise<object>;
  /** Opens a stream to the control calls of another machine. */
  open: () => Promise<Duplex>;
  /** Told of calls that broke off. */
  onBroken: (error: unknown) => void;
}

export function serveControl({ path, status, open, onBroken }: WitnessControlOptions): Promise<Server> {
  rmSync(path, { force: true });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', onBroken);
    void serve(socket).catch((error: unknown) => answer(socket, '503 Service Unavailable', { error: errorMessage(error) }));
  });
  async function serve(socket: Socket): Promise<void> {
    const head = await readHead(socket);
    if (head.toString('latin1').startsWith('GET /status ')) return answer(socket, '200 OK', await status());
    const stream = await open();
    stream.write(head);
    join(socket, stream, onBroken);
  }
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, () => {
      chmodSync(path, 0o600);
      resolve(server);
    });
  });
}

function answer(socket: Socket, code: string, value: object): void {
  const body = JSON.stringify(value);
  const head = ['content-type: application/json', `content-length: ${Buffer.byteLength(body)}`, 'connection: close'];
  socket.end(`HTTP/1.1 ${code}\r\n${head.join('\r\n')}\r\n\r\n${body}`);
}

/** The beginning of a request, at least its first line. */
function readHead(socket: Socket): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let seen = Buffer.alloc(0);
    const settle = (how: () => void) => {
      clearTimeout(timer);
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
    const timer = setTimeout(onEnd, headMs);
    socket.on('data', onData);
    socket.once('end', onEnd);
  });
}
