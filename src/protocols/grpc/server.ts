/** A gRPC server on a local Unix socket. */
import { rm } from 'node:fs/promises';
import type { Http2Server, ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import { createServer } from 'node:net';
import { errorMessage } from '../../lib/errors.ts';
import type { Method } from './client.ts';
import { Frames, framed } from './frames.ts';
import { withoutAuthority } from './go-authority.ts';
import { GrpcError, grpcErrorCodes } from './grpc-error.ts';
import { http2 } from './http2.ts';
import { socketPath } from './socket-path.ts';
import { decode, encode, type MessageOf, type Shape } from './wire.ts';

export interface Served<Input extends Shape = Shape, Output extends Shape = Shape> {
  method: Method<Input, Output>;
  /**
   * The return value is sent after all streamed messages; a stream may return nothing. `signal` aborts when the client
   * disconnects. Errors other than GrpcError are reported as 'Internal'.
   */
  handle(
    request: MessageOf<Input>,
    call: { send(response: MessageOf<Output>): void; signal: AbortSignal },
  ): Promise<MessageOf<Output> | undefined>;
}

/** A type-checked method handler. */
export const served = <Input extends Shape, Output extends Shape>(
  method: Method<Input, Output>,
  handle: Served<Input, Output>['handle'],
): Served => ({ method, handle }) as unknown as Served;

export interface GrpcServer {
  /** Ends all connections and removes the socket. */
  close(): Promise<void>;
}

/** `methods` are named `SERVICE/METHOD`. Replaces a socket that an earlier server has left. */
export async function serveGrpc(socket: string, methods: (name: string) => Served | undefined): Promise<GrpcServer> {
  await rm(socket, { force: true });
  const sessions = new Set<ServerHttp2Session>();
  let requests: Http2Server | undefined;
  const server = createServer((client) => {
    requests ??= takeRequests(sessions, methods);
    requests.emit('connection', withoutAuthority(client));
  });
  const { path, release } = socketPath(socket);
  server.on('close', release);
  await new Promise<void>((resolve, reject) => server.once('error', reject).listen(path, resolve));
  return {
    async close() {
      for (const session of sessions) session.destroy();
      await new Promise((resolve) => server.close(resolve));
      await rm(socket, { force: true });
    },
  };
}

function takeRequests(sessions: Set<ServerHttp2Session>, methods: (name: string) => Served | undefined): Http2Server {
  const requests = http2().createServer();
  requests.on('session', (session) => {
    sessions.add(session);
    session.on('close', () => sessions.delete(session));
    session.on('error', () => session.destroy());
  });
  requests.on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', () => stream.destroy());
    void respond(stream, String(headers[':path']).slice(1), methods);
  });
  return requests;
}

async function respond(stream: ServerHttp2Stream, name: string, methods: (name: string) => Served | undefined): Promise<void> {
  const gone = new AbortController();
  stream.on('close', () => gone.abort(new GrpcError('Canceled', 'the client disconnected')));
  let trailers: Record<string, string> = { 'grpc-status': '0' };
  stream.on('wantTrailers', () => stream.sendTrailers(trailers));
  const begin = () => {
    if (!stream.headersSent && !stream.destroyed)
      stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  };
  try {
    const found = methods(name);
    if (!found) throw new GrpcError('Unimplemented', `unknown method ${name}`);
    const [requested, responded] = found.method;
    const send = (message: object) => {
      begin();
      if (!stream.destroyed) stream.write(framed(encode(responded, message)));
    };
    const last = await found.handle(decode(requested, await requestIn(stream)), { send, signal: gone.signal });
    if (last) send(last);
  } catch (error) {
    const { code, fields } = error instanceof GrpcError ? error : new GrpcError('Internal', errorMessage(error));
    const number = String(grpcErrorCodes.indexOf(code));
    trailers = { 'grpc-status': number, 'grpc-message': encodeURIComponent(String(fields.description)) };
  }
  begin();
  if (!stream.destroyed) stream.end();
}

async function requestIn(stream: ServerHttp2Stream): Promise<Buffer> {
  const frames = new Frames();
  const requests: Buffer[] = [];
  for await (const chunk of stream) requests.push(...frames.add(chunk as Buffer));
  if (requests.length !== 1 || frames.isCut) throw new GrpcError('Internal', 'the request must be exactly one complete message');
  return requests[0]!;
}
