/** What a command gives the engine. The engine prints nothing, and knows no host: it reaches nodes only through the API. */
import type { Readable } from 'node:stream';
import { KontikiError } from '../lib/errors.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import { isReason } from '../machinery/values/status.ts';

export interface Session {
  client: Client;
  clock: Clock;
  /** For the paths that `client` does not know. The `cause` of an error is the server's StatusError. */
  stream(method: 'GET' | 'POST', path: string, body?: object): Promise<Readable>;
  /** Like `stream`, but parses a JSON response. */
  request<T>(method: 'GET' | 'POST', path: string, body?: object): Promise<T>;
}

/** An error for the user. */
export class RestoreError extends KontikiError<'Usage' | 'AmbiguousBackup' | 'CommandFailed'> {}

export const failed = (message: string) => new RestoreError('CommandFailed', message);

/** For the errors of `stream` and `request`. */
export const hasReason = (error: unknown, ...reasons: Parameters<typeof isReason>[1][]): boolean =>
  reasons.some((reason) => isReason((error as Error).cause, reason));
