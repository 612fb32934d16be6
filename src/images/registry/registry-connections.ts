/** HTTP requests to registries and their token services: trusted CAs, dead connections, and error messages. */

import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { pipeline, type Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import {
  discard,
  isBrokenConnection,
  OutgoingClient,
  type OutgoingRequest,
  type OutgoingResponse,
} from '../../lib/http/client.ts';
import { rehearsalVariable } from '../../lib/rehearsal.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { PullRefusal } from '../../machinery/diagnosis/findings.ts';

/** TLS settings of one registry. They also apply to its token service and its redirects, as in containerd. */
export interface RegistryTls {
  /** Trusted in addition to the host's CAs. */
  caFile: string | undefined;
  certFile: string | undefined;
  keyFile: string | undefined;
  skipVerify: boolean;
}

export interface RegistryRequest extends OutgoingRequest {
  tls: RegistryTls | undefined;
  clock: Clock;
  /** A connection without data for this long is considered dead. */
  stallMs: number;
}

/** Limit on distinct TLS settings, which take 1.2 MiB each with a CA. Beyond it, the least recently used connects again. */
const clientsMax = 8;
const clients = new BoundedMap<string, OutgoingClient>('registry connection pools', clientsMax);

/** The files are read each time, since certificates are renewed in place. */
async function clientFor(tls: RegistryTls | undefined): Promise<OutgoingClient> {
  const [ca, cert, key] = await Promise.all(
    [tls?.caFile, tls?.certFile, tls?.keyFile].map((file) => file && readFile(file, 'utf8')),
  );
  // Like containerd, accepts any certificate from localhost, where plain HTTP is allowed too.
  const verifies = !tls ? 'remote' : tls.skipVerify ? 'none' : 'all';
  const options = { tls: { ca, cert, key }, verifies, isLenient: true, proxy: process.env[rehearsalVariable] } as const;

  const id = JSON.stringify(options);
  const client = clients.get(id) ?? new OutgoingClient(options);
  clients.set(id, client);
  return client;
}

export class TransientError extends Error {
  /** The delay that the server requests. */
  readonly retryAfterMs: number;

  /** The message begins with the server. */
  readonly namesServer: boolean;

  constructor(message: string, { retryAfterMs = 0, namesServer = false, cause = undefined as unknown } = {}) {
    super(message, { cause });
    this.retryAfterMs = retryAfterMs;
    this.namesServer = namesServer;
  }
}

/** The server cannot be reached or is not trusted. */
export class Unreachable extends TransientError {}

/** The server has responded with status 429. */
export class RateLimit extends TransientError {}

export class DigestMismatch extends TransientError {}

/** The cause of a TransientError if the server has kept silent. */
export class Stall extends Error {
  constructor(stallMs: number) {
    super(`no data received for ${stallMs / 1_000} s`);
  }
}

/** Throws Unreachable, or TransientError when the connection breaks. Dispose of the response. */
export async function callRegistry(url: URL, { tls, clock, stallMs, ...request }: RegistryRequest): Promise<RegistryResponse> {
  const stalled = new AbortController();
  const timer = clock.setTimer(stallMs, () => stalled.abort(new Stall(stallMs)));
  const signal = AbortSignal.any([request.signal, stalled.signal]);
  let requested = url;
  const authorizationFor = (target: URL) => {
    requested = target;
    return request.authorizationFor?.(target);
  };

  try {
    const client = await clientFor(tls);
    return new RegistryResponse(await client.send(url, { ...request, authorizationFor, signal }), clock, stallMs);
  } catch (error) {
    // After a redirect, a firewall often blocks only the storage.
    const why = `${url.origin}: ${requested.origin === url.origin ? '' : `redirected to ${requested.origin}: `}${failureText(error)}`;
    throw new (isBrokenConnection(error) ? TransientError : Unreachable)(why, { namesServer: true, cause: error });
  } finally {
    timer.cancel();
  }
}

export class RegistryResponse implements AsyncDisposable {
  /** After redirects. */
  readonly url: URL;
  readonly status: number;
  readonly isOk: boolean;
  readonly headers: IncomingHttpHeaders;
  readonly #message: OutgoingResponse['message'];
  readonly #clock: Clock;
  readonly #stallMs: number;

  constructor({ url, status, message }: OutgoingResponse, clock: Clock, stallMs: number) {
    this.url = url;
    this.status = status;
    this.isOk = status < 300;
    this.headers = message.headers;
    this.#message = message;
    this.#clock = clock;
    this.#stallMs = stallMs;
  }

  /**
   * Passes on the body as it arrives, until `take` returns false or throws. Throws TransientError when it is cut off. The time
   * in `take` does not count as a stall.
   */
  async read(take: (part: Buffer) => boolean): Promise<void> {
    const message = this.#message;
    // Some proxies compress although they are told not to. `finished` reports the pipeline's error.
    const body: Readable =
      this.headers['content-encoding'] === 'gzip' ? pipeline(message, createGunzip(), () => undefined) : message;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const onBreak = (error: unknown) =>
      reject(new TransientError(`${this.url.origin}: ${failureText(error)}`, { namesServer: true, cause: error }));
    const arm = () => this.#clock.setTimer(this.#stallMs, () => onBreak(new Stall(this.#stallMs)));
    let timer = arm();

    // Events cost less than an iterator, which also copies the parts.
    const onData = (part: Buffer) => {
      timer.cancel();
      try {
        if (take(part)) {
          timer = arm();
          return;
        }
        resolve();
      } catch (error) {
        reject(error);
      }
      body.off('data', onData);
    };
    finished(body.on('data', onData)).then(resolve, onBreak);

    try {
      await promise;
    } finally {
      timer.cancel();
      body.off('data', onData);
    }
  }

  /** The whole body, or undefined if it has more than `bytesMax` bytes. */
  async bytes(bytesMax: number): Promise<Buffer | undefined> {
    const parts: Buffer[] = [];
    let sizeBytes = 0;
    await this.read((part) => {
      parts.push(part);
      sizeBytes += part.length;
      return sizeBytes <= bytesMax;
    });
    return sizeBytes <= bytesMax ? Buffer.concat(parts) : undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return discard(this.#message);
  }
}

/** By the error codes of a TLS handshake. */
const tlsFaults: [codes: RegExp, refusal: PullRefusal, remedy: string][] = [
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH/, 'no-tls', 'to allow plain HTTP, add it to insecureRegistries in the configuration'],
  [/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/, 'certificate-invalid', "check this node's clock, or renew the certificate"],
  [/CERT_ALTNAME/, 'certificate-invalid', 'use a name that the certificate lists, or add this one to it'],
  [
    /ISSUER|SELF_SIGNED|VERIFY_LEAF|CERT_SIGNATURE/,
    'ca-untrusted',
    'set ca_file in registries.yaml; or run update-ca-certificates, then restart the daemon',
  ],
];

const tlsFaultOf = (cause: unknown) => tlsFaults.find(([codes]) => codes.test(errorCode(cause) ?? ''));

/** Undefined if the registry cannot be reached at all. `hasServed`: it has responded to an earlier request. */
export function refusalOf(error: TransientError, hasServed: boolean): PullRefusal | undefined {
  if (error instanceof RateLimit) return 'rate-limit';
  if (error instanceof DigestMismatch) return 'damaged';

  const isReached = hasServed || !(error instanceof Unreachable) || error.cause instanceof Stall;
  return tlsFaultOf(error.cause)?.[1] ?? (isReached ? 'failing' : undefined);
}

/** The error text, with a remedy if there is a usual one. */
function failureText(cause: unknown): string {
  if (isBrokenConnection(cause)) return 'the connection was closed';
  const [, refusal, remedy] = tlsFaultOf(cause) ?? [];
  if (refusal === 'no-tls') return `the registry does not use TLS (${remedy})`;

  const code = errorCode(cause) ?? '';
  // After a semicolon, Node.js suggests one of its own flags.
  const message = (/CERT|ISSUER|VERIFY_LEAF/.test(code) ? errorMessage(cause).split(';')[0] : errorMessage(cause)) || code;
  if (refusal === 'ca-untrusted') return `${message}: this node does not trust the certificate's CA (${remedy})`;
  return remedy ? `${message} (${remedy})` : message;
}
