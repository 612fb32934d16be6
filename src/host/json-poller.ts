/**
 * Polls one URL on a Unix socket, over one connection. It writes the request itself: for a poll that runs every second, the
 * client of node:http costs more than the work on both sides.
 */
import type { Duplex } from 'node:stream';
import { tryParse } from '../lib/collections/json.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Sockets } from './host.ts';

export interface JsonPollerOptions {
  sockets: Pick<Sockets, 'dial'>;
  socketPath: string;
  url: string;
  clock: Clock;
  timeoutMs: number;
}

/** A longer response counts as none. */
const responseBytesMax = 16_384;
/** The body is one line of JSON. */
const wholeResponse = /^HTTP\/1\.1 200 .*?\r\n\r\n(\{.*\})$/s;

/** Resolves with the object in the body; undefined if there is none in time, or after an abort. Calls must not overlap. */
type Poll = (signal?: AbortSignal) => Promise<unknown>;

export function jsonPoller({ sockets, socketPath, url, clock, timeoutMs }: JsonPollerOptions): Poll {
  const request = Buffer.from(`GET ${url} HTTP/1.1\r\nHost: kontiki\r\n\r\n`);
  let connection: Duplex | undefined;
  let received = '';
  let settle: (body: unknown) => void = () => undefined;

  // A late response must not be mistaken for the next one, so every failure ends the connection.
  const fail = () => {
    connection?.destroy();
    connection = undefined;
    settle(undefined);
  };
  const onData = (text: string) => {
    received += text;
    const body = bodyOf(received);
    if (body !== undefined) settle(body);
    else if (received.length > responseBytesMax) fail();
  };
  const connect = async () => {
    // The caller learns that there is no response, and polls again.
    const socket = await sockets.dial(socketPath).catch(() => undefined);
    const onEnd = () => socket === connection && fail();
    socket?.setEncoding('utf8').on('data', (text) => socket === connection && onData(text));
    return socket?.on('end', onEnd).on('error', onEnd).on('close', onEnd);
  };

  return async (signal) => {
    connection ??= await connect();
    if (!connection || signal?.aborted) return undefined;
    const response = Promise.withResolvers<unknown>();
    settle = response.resolve;
    received = '';
    const timer = clock.setTimer(timeoutMs, fail);
    signal?.addEventListener('abort', fail);
    connection.write(request);
    const body = await response.promise;
    timer.cancel();
    signal?.removeEventListener('abort', fail);
    return body;
  };
}

/** Undefined while the response is incomplete, and if it is no success. */
function bodyOf(response: string): unknown {
  const match = wholeResponse.exec(response);
  // A part of the body may end with a brace too.
  return match ? tryParse(match[1]!) : undefined;
}
