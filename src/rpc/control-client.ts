/** The client of a daemon's control socket, and of an agent's socket. */

import { type IncomingMessage, request } from 'node:http';
import { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { errorMessage } from '../lib/errors.ts';
import { CliError, commandFailed } from '../machinery/commands/errors.ts';
import { type Status, StatusError } from '../machinery/values/status.ts';
import { decodeCallResponse, encodeCallRequest } from './codecs.ts';
import type { ByteStream, CallName, JsonCall, RequestOf, ResponseOf } from './table.ts';

/** An error from the daemon (`error`), or a Status from the agent. */
interface ErrorResponse extends Partial<Omit<Status, 'code'>> {
  error?: string;
  /** The code of the daemon's error. */
  code?: string;
  fields?: Record<string, unknown>;
}

/** A Status becomes the cause, so that callers can test its reason. */
function errorFromResponse(response: ErrorResponse, status: number | undefined): CliError {
  const { error, message, code, fields } = response;
  const text = error ?? message ?? `the daemon responded with status ${status}`;
  const cause = response.kind === 'Status' ? new StatusError(response as unknown as Status) : undefined;
  return new CliError(code === 'NeedsControlPlane' ? code : 'CommandFailed', text, fields, cause);
}

/** The arguments after a call's name. `timeoutMs` is the longest silence; 0 allows any. */
export type CallArguments<Name extends CallName> =
  undefined extends RequestOf<Name>
    ? [request?: RequestOf<Name>, timeoutMs?: number]
    : [request: RequestOf<Name>, timeoutMs?: number];

/** Calls throw CliError: that of `explain` for a failed connection that it knows, else 'CommandFailed' with the cause's message. */
export function controlClient(explain?: (error: Error, socketPath: string) => CliError | undefined) {
  async function callDaemon<Name extends JsonCall>(
    socketPath: string,
    name: Name,
    ...[body, timeoutMs]: CallArguments<Name>
  ): Promise<ResponseOf<Name>> {
    return decodeCallResponse(name, await requestJson(socketPath, name, encodeCallRequest(name, body), timeoutMs));
  }

  /** `line` is `METHOD /path`. It is untyped, for the agent's socket. A `body` that is a stream is sent as bytes. */
  async function requestJson<T>(socketPath: string, line: string, body?: unknown, timeoutMs = 20_000): Promise<T> {
    return (await json(await requestStream(socketPath, line, body, timeoutMs))) as T;
  }

  /** The stream throws if the response is cut off. */
  function requestStream(socketPath: string, line: string, body?: unknown, timeoutMs = 60_000): Promise<ByteStream> {
    const [, method, path] = /^(\w+) (.*)$/s.exec(line) ?? [];
    return new Promise((resolve, reject) => {
      const call = request({ socketPath, method, path, timeout: timeoutMs }, (response) => {
        if (response.statusCode === 200) resolve(unbroken(response));
        else json(response).then((failure) => reject(errorFromResponse(failure as ErrorResponse, response.statusCode)), reject);
      });
      call.on('timeout', () => call.destroy(commandFailed(`the daemon did not respond within ${timeoutMs} ms`)));
      call.on('error', (error) => {
        reject(explain?.(error, socketPath) ?? (error instanceof CliError ? error : commandFailed(errorMessage(error), error)));
      });
      if (body instanceof Readable) body.on('error', (error) => call.destroy(error)).pipe(call);
      else call.end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  return { callDaemon, requestJson, requestStream };
}

async function* unbroken(response: IncomingMessage): AsyncGenerator<Uint8Array> {
  try {
    yield* response as AsyncIterable<Uint8Array>;
  } catch (error) {
    throw commandFailed('the daemon closed the connection before its response was complete; see kontiki logs', error);
  }
}
