/** A command's connection to an API server. src/cli/client/api-access.ts opens it. */
import type { Readable } from 'node:stream';
import type { Client } from '../client/client.ts';
import type { RemoteServer } from '../client/http-client.ts';

export type Method = 'GET' | 'POST' | 'DELETE';

export interface Api {
  url: string;
  /** From the options, else the context, else `default`. */
  namespace: string;
  client: Client;
  /** For connections that `client` cannot make, such as WebSockets. */
  server: RemoteServer;
  /**
   * Sends a request and returns the response stream. A `body` that is no stream or Buffer is sent as JSON. Throws CliError
   * with the server's message.
   */
  stream(method: Method, path: string, body?: object, signal?: AbortSignal): Promise<Readable>;
  /** Like `stream`, but parses a JSON response. Without `timeoutMs`, or with 0, it waits for any time. */
  request<T>(method: Method, path: string, body?: object, timeoutMs?: number): Promise<T>;
}
