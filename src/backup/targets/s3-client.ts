/** Signed requests to an S3 server, retried when it is busy or unreachable. */

import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Agent as HttpAgent, request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { LookupFunction } from 'node:net';
import aws4 from 'aws4';
import { succeeds } from '../../lib/async/promises.ts';
import { retry } from '../../lib/async/retry.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { outgoingAgent } from '../../lib/http/client.ts';
import { isNotTlsError, isUnknownCaError, trustSystemCas } from '../../lib/net/system-trust.ts';
import { readWhole } from '../../lib/streams/read-all.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { outageMsMax, type S3Settings, TargetError } from '../target.ts';
import type { S3Credentials } from './s3-credentials.ts';
import { endpointFix, missingObject, refusalError } from './s3-errors.ts';
import { isWhole, rootOf, textsOf } from './s3-xml.ts';

export type OnRetry = (error: unknown) => void;

export interface S3ClientOptions {
  bucket: string;
  settings: S3Settings;
  credentials: S3Credentials;
  clock: Clock;
  /** Called before each wait for another attempt. */
  onRetry?: OnRetry | undefined;
  /** DNS lookup, for tests. */
  lookup?: LookupFunction;
}

export interface S3Request {
  method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  /** The object's key; '': the bucket. */
  key: string;
  query?: Record<string, string>;
  headers?: Record<string, string>;
  body?: Uint8Array;
}

export const xmlHeaders = { 'content-type': 'application/xml' };

/** For a server that has not responded yet, whose address may be wrong, and for a damaged object. */
const quickAttempts = 5;
const retryMs = 500;
const retryMsMax = 5_000;
const silenceMsMax = 60_000;
const responseBytesMax = 8 << 20;

type Read<T> = (response: IncomingMessage, request: S3Request) => Promise<T>;

export class S3Client {
  readonly #options: S3ClientOptions;
  readonly #url: URL;
  readonly #region: string;
  readonly #hasEndpoint: boolean;
  readonly #inHost: boolean;
  readonly #agent: HttpAgent;
  /** The server has responded, so an outage is worth waiting for. */
  #wasUp = false;

  constructor(options: S3ClientOptions) {
    const { bucket, settings, lookup } = options;
    this.#options = options;
    this.#region = settings.region ?? process.env.AWS_REGION ?? process.env.AWS_DEFAULT_REGION ?? 'us-east-1';
    const named = settings.endpoint ?? process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL;
    this.#url = new URL(named ?? `https://s3.${this.#region}.amazonaws.com`);
    this.#hasEndpoint = named !== undefined;
    // Self-hosted servers seldom support virtual-hosted buckets. A name with dots matches no certificate.
    const auto = named === undefined && !bucket.includes('.');
    this.#inHost = settings.addressing === 'auto' ? auto : settings.addressing === 'host';
    const common = { keepAlive: true, ...(lookup ? { lookup } : {}) };
    const cas = settings.caFile === undefined ? {} : { ca: readCaFile(settings.caFile) };
    if (!cas.ca && this.#url.protocol === 'https:') trustSystemCas();
    const server = new URL(this.#url);
    if (this.#inHost) server.hostname = `${bucket}.${server.hostname}`;
    this.#agent = outgoingAgent(server, { ...common, ...cas });
  }

  /**
   * Resolves with the unread response. TargetError 'NoSuchBackup' for a missing object, 'NoPlace' for a missing bucket, or
   * 'Server'.
   */
  send(request: S3Request): Promise<IncomingMessage> {
    return this.#retried(request, this.#readHead);
  }

  /** The whole response body, which must be short. */
  text(request: S3Request): Promise<string> {
    return this.#retried(request, this.#readText);
  }

  /** Like `text`, without retries. For checks, which a user waits for. */
  once(request: S3Request): Promise<string> {
    return this.#attempt(request, this.#readText);
  }

  /** A whole page of ListObjectsV2. */
  listing(query: Record<string, string>): Promise<string> {
    return this.#retried(listingRequest(query), this.#readListing);
  }

  /** A proxy without a route may respond with an empty page or one of its own, which must not pass for a damaged backup. */
  readonly #readHead: Read<IncomingMessage> = async (response, { method }) => {
    const { etag, 'content-length': length, 'content-type': type } = response.headers;
    if (method !== 'GET' || etag !== undefined || (length !== '0' && !type?.startsWith('text/html'))) return response;
    response.destroy();
    throw this.#notS3(response);
  };

  readonly #readText: Read<string> = async (response, request) => {
    const text = await readText(response);
    if (rootOf(text) === 'Error') throw this.#refusal(response, text, request);
    return text;
  };

  readonly #readListing: Read<string> = async (response, request) => {
    const text = await this.#readText(response, request);
    if (!/^List(Bucket|Objects)/.test(rootOf(text) ?? '')) throw this.#notS3(response);
    if (isWhole(text)) return text;
    throw new TargetError('Server', `a listing from ${this.#url.origin} was cut off; check the network`, { isTransient: true });
  };

  async #retried<T>(request: S3Request, read: Read<T>): Promise<T> {
    const { clock, onRetry } = this.#options;
    const delayMs = (attempt: number) => backoffMs(attempt - 1, retryMs, retryMsMax);
    const attempt = () => this.#attempt(request, read);
    try {
      return await retry({ clock, delayMs, attemptsMax: quickAttempts, isRetryable: isTransient, onRetry }, attempt);
    } catch (error) {
      if (!this.#wasUp || !isTransient(error)) throw error;
    }

    // A server that lists an object but cannot send it has no outage.
    const readsObject = request.key !== '' && ['GET', 'HEAD'].includes(request.method);
    if (readsObject && (await succeeds(this.#isListed(request.key)))) return attempt().catch(rethrowAsDamage);

    const endMs = clock.monotonicMs() + outageMsMax;
    const isRetryable = (error: unknown) => isTransient(error) && clock.monotonicMs() < endMs;
    try {
      return await retry({ clock, delayMs: retryMsMax, attemptsMax: outageMsMax / retryMsMax, isRetryable, onRetry }, attempt);
    } catch (error) {
      // Cleaning up must not wait as long again.
      if (isTransient(error)) this.#wasUp = false;
      throw error;
    }
  }

  async #attempt<T>(request: S3Request, read: Read<T>): Promise<T> {
    try {
      const response = await this.#request(request);
      if ((response.statusCode ?? 0) >= 300) throw await this.#errorOf(response, request);
      const result = await read(response, request);
      this.#wasUp = true;
      return result;
    } catch (error) {
      throw error instanceof TargetError ? error : this.#failure(error);
    }
  }

  async #isListed(key: string): Promise<boolean> {
    const page = await this.#attempt(listingRequest({ 'max-keys': '1', prefix: key }), this.#readListing);
    return textsOf(page, 'Key').includes(key);
  }

  #request({ method, key, query = {}, headers = {}, body }: S3Request): Promise<IncomingMessage> {
    const { bucket, credentials } = this.#options;
    const { protocol, hostname, port, host, pathname } = this.#url;
    const path = [
      ...pathname.split('/').filter(Boolean),
      ...(this.#inHost ? [] : [bucket]),
      ...(key === '' ? [] : key.split('/')),
    ];
    const search = new URLSearchParams(query).toString().replaceAll('+', '%20');
    const signed = aws4.sign(
      {
        service: 's3',
        region: this.#region,
        method,
        path: `/${path.map(encodeSegment).join('/')}${search ? `?${search}` : ''}`,
        headers: {
          // Buckets with object lock require it, and no server rejects it, unlike the newer checksums.
          ...(method === 'PUT' && { 'content-md5': hash('md5', body ?? '', 'base64') }),
          host: this.#inHost ? `${bucket}.${host}` : host,
          // Proxies drop `Content-Length: 0`, so it must not be signed. Node.js adds it where a method needs it.
          ...(body?.byteLength && { 'content-length': String(body.byteLength) }),
          ...(body && { 'content-type': 'application/octet-stream' }),
          ...headers,
          // Some firewalls refuse requests without one.
          'user-agent': 'kontiki',
          'x-amz-content-sha256': hash('sha256', body ?? ''),
        },
      },
      credentials,
    );
    const send = protocol === 'https:' ? httpsRequest : httpRequest;
    const options: RequestOptions = {
      method,
      path: signed.path,
      headers: signed.headers as Record<string, string>,
      agent: this.#agent,
      host: this.#inHost ? `${bucket}.${hostname}` : hostname,
      port,
      timeout: silenceMsMax,
    };
    return new Promise((resolve, reject) => {
      const call = send(options, resolve);
      call.on('timeout', () => call.destroy(new Error(`no response for ${silenceMsMax / 1000} s`)));
      call.on('error', reject);
      call.end(body);
    });
  }

  #failure(error: unknown): TargetError {
    const { origin } = this.#url;
    if (isUnknownCaError(error)) {
      const fix = 'set backup.s3.caFile to its CA certificate';
      return new TargetError('Credentials', `the certificate of ${origin} is signed by an unknown CA: ${fix}`, {}, error);
    }
    const why = isNotTlsError(error)
      ? 'does not use TLS: begin the endpoint with http://, or check its port'
      : `is unreachable: ${errorMessage(error) || errorCode(error)}`;
    return new TargetError('Server', `${origin} ${why}`, { isTransient: true }, error);
  }

  async #errorOf(response: IncomingMessage, request: S3Request): Promise<TargetError> {
    const text = await readText(response).catch(() => '');
    if (response.statusCode !== 404 || textsOf(text, 'Code').length > 0) return this.#refusal(response, text, request);

    // A proxy also responds with 404, such as Traefik while the server restarts. So only a listing proves that an object is gone.
    const { method, key, query } = request;
    if (query?.['list-type'] || ['PUT', 'POST'].includes(method)) return this.#notS3(response);
    const isListed = await this.#isListed(key);
    return isListed && !query ? this.#notS3(response) : missingObject(this.#options.bucket, key);
  }

  #refusal({ statusCode: status = 0, headers }: IncomingMessage, body: string, { method, key }: S3Request): TargetError {
    const server = { origin: this.#url.origin, bucket: this.#options.bucket, region: this.#region };
    const context = { ...server, method, key, hasEndpoint: this.#hasEndpoint, wasAccepted: this.#wasUp };
    return refusalError({ status, headers, body }, context);
  }

  /** It is an outage if the server has responded before, and else a wrong address. */
  #notS3({ statusCode }: IncomingMessage): TargetError {
    const message = `${this.#url.origin} responded with ${statusCode}, but not as an S3 server: ${endpointFix}`;
    return new TargetError('Server', message, { isTransient: this.#wasUp });
  }
}

const listingRequest = (query: Record<string, string>): S3Request => ({
  method: 'GET',
  key: '',
  query: { 'list-type': '2', ...query },
});

/** Encodes as the signature does, since some servers check the path as they get it. */
const encodeSegment = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);

function readCaFile(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    throw new TargetError('Credentials', `failed to read backup.s3.caFile: ${errorMessage(error)}`, {}, error);
  }
}

/** For `catch`, after a request that the account may not make or the server may not know. An outage is still an error. */
export function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof TargetError) || isTransient(error)) throw error;
  return undefined;
}

const isTransient = (error: unknown): boolean => error instanceof TargetError && error.fields.isTransient === true;

/** Otherwise one corrupt object would fail every backup that verifies it. */
function rethrowAsDamage(error: unknown): never {
  if (!(error instanceof TargetError && error.fields.isUnreadable)) throw error;
  throw new TargetError('Damaged', `${error.message}; check the disks of the S3 server`, {}, error);
}

async function readText(response: IncomingMessage): Promise<string> {
  const tooLarge = () => new TargetError('Server', 'the response of the S3 server is too large');
  return (await readWhole(response, responseBytesMax, tooLarge)).toString();
}
