/**
 * A gRPC client for local servers, over HTTP/2 on a Unix socket. Each call has its own connection, so a server may restart
 * between calls.
 */

import type { IncomingHttpHeaders } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { errorMessage } from '../../lib/errors.ts';
import { unescaped } from '../../lib/text/escapes.ts';
import { Frames, framed } from './frames.ts';
import { GrpcError, grpcErrorCode } from './grpc-error.ts';
import { http2 } from './http2.ts';
import { socketPath } from './socket-path.ts';
import { decode, encode, type MessageOf, type Shape } from './wire.ts';

export interface CallOptions {
  timeoutMs: number;
  /** Cancels the call; then it rejects with the signal's reason. */
  signal?: AbortSignal;
}

/** A method's request and response types. */
export type Method<Input extends Shape = Shape, Output extends Shape = Shape> = readonly [Input, Output];

/** `name` is `SERVICE/METHOD`. Rejects with GrpcError. */
export async function call<Input extends Shape, Output extends Shape>(
  socket: string,
  name: string,
  [requested, responded]: Method<Input, Output>,
  request: MessageOf<Input>,
  options: CallOptions,
): Promise<MessageOf<Output>> {
  return read(name, responded, await callRaw(socket, name, encode(requested, request), options));
}

/** Like `call`, for encoded messages. */
export async function callRaw(socket: string, name: string, request: Buffer, options: CallOptions): Promise<Buffer> {
  const responses: Buffer[] = [];
  await exchange(socket, name, request, { ...options, onResponse: (response) => responses.push(response) });
  if (responses.length !== 1) throw new GrpcError('Internal', `expected one response to ${name}, got ${responses.length}`);
  return responses[0]!;
}

/** A server-streaming call. Resolves when the server ends the stream; rejects with GrpcError, or the signal's reason. */
export function callServerStream<Input extends Shape, Output extends Shape>(
  socket: string,
  name: string,
  [requested, responded]: Method<Input, Output>,
  request: MessageOf<Input>,
  { signal, onResponse }: { signal: AbortSignal; onResponse: (response: MessageOf<Output>) => void },
): Promise<void> {
  const onBytes = (bytes: Buffer) => onResponse(read(name, responded, bytes));
  return exchange(socket, name, encode(requested, request), { signal, onResponse: onBytes });
}

function read<S extends Shape>(name: string, shape: S, bytes: Buffer): MessageOf<S> {
  try {
    return decode(shape, bytes);
  } catch (error) {
    throw new GrpcError('Internal', `failed to decode the response to ${name}: ${errorMessage(error)}`);
  }
}

interface Exchange {
  /** Default: no timeout. */
  timeoutMs?: number;
  signal?: AbortSignal;
  /** An exception ends the call. */
  onResponse: (response: Buffer) => void;
}

function exchange(socket: string, name: string, request: Buffer, { timeoutMs, signal, onResponse }: Exchange): Promise<void> {
  if (signal?.aborted) return Promise.reject(signal.reason);
  return new Promise((resolve, reject) => {
    const session = http2().connect('http://localhost', { createConnection: () => connectTo(socket) });
    const end = (settle: () => void) => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      session.destroy();
      settle();
    };
    const fail = (error: unknown) => end(() => reject(error));
    const onAbort = () => fail(signal?.reason);
    const onTimeout = () => fail(new GrpcError('DeadlineExceeded', 'context deadline exceeded'));
    const timer = timeoutMs === undefined ? undefined : setTimeout(onTimeout, timeoutMs);
    signal?.addEventListener('abort', onAbort, { once: true });
    session.on('error', (error) => fail(new GrpcError('Unavailable', `connection error: ${errorMessage(error)}`)));
    session.on('close', () => fail(new GrpcError('Unavailable', 'the server closed the connection')));
    const stream = session.request({
      ':method': 'POST',
      ':path': `/${name}`,
      'content-type': 'application/grpc',
      ...(timeoutMs === undefined ? {} : { 'grpc-timeout': timeoutText(timeoutMs) }),
      te: 'trailers',
    });
    let headers: IncomingHttpHeaders = {};
    const frames = new Frames();
    stream.on('response', (received) => {
      headers = { ...received };
    });
    stream.on('trailers', (received) => {
      headers = { ...headers, ...received };
    });
    stream.on('data', (chunk: Buffer) => {
      try {
        for (const response of frames.add(chunk)) onResponse(response);
      } catch (error) {
        fail(error);
      }
    });
    // If the connection failed, its error is more informative.
    stream.on('error', (error) => fail(new GrpcError('Unavailable', errorMessage(error.cause ?? error))));
    stream.on('close', () => {
      const failure = failureIn(headers) ?? (frames.isCut ? new GrpcError('Internal', 'the response is truncated') : undefined);
      if (failure) fail(failure);
      else end(resolve);
    });
    stream.end(framed(request));
  });
}

/** gRPC allows at most eight digits, so long times are in seconds. Pure. */
export function timeoutText(timeoutMs: number): string {
  return timeoutMs < 1e8 ? `${Math.ceil(timeoutMs)}m` : `${Math.ceil(timeoutMs / 1_000)}S`;
}

function connectTo(socket: string): Socket {
  const { path, release } = socketPath(socket);
  return connect(path).once('close', release);
}

function failureIn(headers: IncomingHttpHeaders): GrpcError | undefined {
  const status = headers['grpc-status'];
  if (status === '0') return undefined;
  if (status === undefined) return new GrpcError('Unavailable', 'the stream ended without a status');
  return new GrpcError(grpcErrorCode(Number(status)), unescaped(String(headers['grpc-message'] ?? '')));
}
