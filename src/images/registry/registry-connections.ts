/** HTTP requests to registries and their token services: trusted CAs, proxies, and connection error messages. */

import { readFile } from 'node:fs/promises';
import type { Dispatcher } from 'undici';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { outgoingFetch } from '../../lib/http/fetch.ts';
import { hasProxy, isLoopback } from '../../lib/net/proxy.ts';
import { trustSystemCas } from '../../lib/net/system-trust.ts';
import { rehearsalVariable } from '../../lib/rehearsal.ts';

/** TLS settings of one registry. They also apply to its token service and its redirects, as in containerd. */
export interface RegistryTls {
  /** Trusted in addition to the host's CAs. */
  caFile: string | undefined;
  certFile: string | undefined;
  keyFile: string | undefined;
  skipVerify: boolean;
}

/** Limit on distinct TLS settings, which take 1.2 MiB each with a CA. Beyond it, the least recently used connects again. */
const dispatchersMax = 8;
const dispatchers = new BoundedMap<string, Dispatcher>('registry connection pools', dispatchersMax);

/** The files are read each time, since certificates are renewed in place. */
async function dispatcherFor(tls: RegistryTls | undefined): Promise<Dispatcher> {
  const { openDispatcher } = await import('../../lib/http/dispatcher.ts');
  const [ca, cert, key] = await Promise.all(
    [tls?.caFile, tls?.certFile, tls?.keyFile].map((file) => file && readFile(file, 'utf8')),
  );
  const options = tls && { ca, cert, key, rejectUnauthorized: !tls.skipVerify };
  const id = JSON.stringify(options ?? null);
  const dispatcher = dispatchers.get(id) ?? openDispatcher(options, process.env[rehearsalVariable]);
  dispatchers.set(id, dispatcher);
  return dispatcher;
}

export class TransientError extends Error {
  /** The delay that the server requests. */
  readonly retryAfterMs: number;

  /** The message begins with the server. */
  readonly namesServer: boolean;

  constructor(message: string, { retryAfterMs = 0, namesServer = false } = {}) {
    super(message);
    this.retryAfterMs = retryAfterMs;
    this.namesServer = namesServer;
  }
}

/** The server cannot be reached or is not trusted. */
export class Unreachable extends TransientError {}

/** Works like fetch, but throws Unreachable, or TransientError when the connection breaks. */
export async function registryFetch(url: string | URL, init: RequestInit, tls?: RegistryTls): Promise<Response> {
  trustSystemCas();
  try {
    const isProxied = hasProxy(process.env) || rehearsalVariable in process.env;
    if (!tls && !isProxied && !isLoopback(new URL(url))) return await outgoingFetch(url, init);
    return await outgoingFetch(url, init, await dispatcherFor(tls));
  } catch (error) {
    const cause = causeOf(error);
    const why = `${new URL(url).origin}: ${failureText(cause)}`;
    const isBroken = ['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET'].includes(errorCode(cause) ?? '');
    throw new (isBroken ? TransientError : Unreachable)(why, { namesServer: true });
  }
}

/** The chunks of a response body. Throws TransientError when it is cut off. */
export async function* bodyOf({ body, url }: Response): AsyncGenerator<Uint8Array> {
  try {
    for await (const part of body ?? []) yield part;
  } catch (error) {
    throw new TransientError(`${new URL(url).origin}: ${failureText(causeOf(error))}`, { namesServer: true });
  }
}

/** fetch nests the actual error. */
function causeOf(error: unknown): unknown {
  let found = error;
  while (found instanceof Error && found.cause) found = found.cause;
  return found;
}

/** The error text, with a remedy if there is a usual one. */
function failureText(cause: unknown): string {
  const code = errorCode(cause) ?? '';
  if (/WRONG_VERSION_NUMBER|PACKET_LENGTH/.test(code))
    return 'the registry does not use TLS (to allow plain HTTP, add it to insecureRegistries in the configuration)';
  const message = errorMessage(cause) || code;
  if (!/ISSUER|SELF_SIGNED|VERIFY_LEAF/.test(code)) return message;
  return `${message}: this node does not trust the certificate's CA (set ca_file in registries.yaml; or run update-ca-certificates, then restart the daemon)`;
}
