/**
 * A registry during one pull: manifests and blobs by the distribution specification's HTTP API, with token or Basic authentication.
 * Everything is checked against its digest. Broken connections and responses of a busy registry are retried with growing delays. Permanent
 * errors are reported at once, and so is an unreachable registry, since the pod has its own back-off.
 */

import { isObject, tryParse } from '../../lib/collections/json.ts';
import { sharesCredentials } from '../../lib/http/client.ts';
import { retryAfterMs } from '../../lib/http/retry-after.ts';
import { isLoopback } from '../../lib/net/proxy.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { PullRefusal } from '../../machinery/diagnosis/findings.ts';
import { ImageError } from '../errors.ts';
import { type Descriptor, digestOf, manifestBytesMax, manifestTypes } from '../manifest.ts';
import { formatReference, type Reference, tagOrDigestOf } from '../reference.ts';
import type { PullCredentials } from '../types.ts';
import {
  callRegistry,
  DigestMismatch,
  RateLimit,
  type RegistryResponse,
  type RegistryTls,
  refusalOf,
  Stall,
  TransientError,
  Unreachable,
} from './registry-connections.ts';
import { reasonOf } from './registry-refusal.ts';
import { basicAuthorization, parseChallenges, requestToken } from './registry-token.ts';
import { type Rewrite, rewritten } from './rewrites.ts';

export interface RegistryEndpoint {
  /** The endpoint's name in messages: http(s)://host[:port][/path]. */
  base: string;
  /** The URL to which the repository is added, usually `base` with /v2. */
  api: string;
  rewrites: readonly Rewrite[];
  tls: RegistryTls | undefined;
  /** The registry that is mirrored, if this is a mirror. */
  mirrorOf: string | undefined;
  /** The mirror's own credentials, never those of the mirrored registry. */
  credentials: PullCredentials | undefined;
  /** `api` is the whole URL of one layer, which its manifest names. */
  isLayerUrl?: true;
  /** Set in a snapshot. */
  session?: Session;
}

/** What a pull has found out about an endpoint. */
interface Session {
  /** Set after the fallback from TLS. */
  isPlainHttp?: boolean;
  /** Authorization headers by origin: a server that the registry redirects to may require its own token. */
  authorizations: Readonly<Record<string, string | undefined>>;
  /** It has already worked, so retrying is worthwhile. */
  hasServed?: boolean;
  /** Why the token service did not get the credentials. */
  withheld?: string | undefined;
}

/** Where a download goes. */
export interface BlobSink {
  /** The bytes that it already has; the download continues there. */
  readonly sizeBytes: number;
  /** Synchronous; may throw (ENOSPC), which ends the download with that error. */
  write(part: Buffer): void;
  /** Called when it has blob.sizeBytes. Returns the digest of all it has. */
  digest(): string;
  /** Forgets everything, after a wrong digest. */
  reset(): void;
}

export interface RegistryOptions {
  reference: Reference;
  endpoint: RegistryEndpoint;
  clock: Clock;
}

interface FailureFields {
  refusal?: PullRefusal;
  /** The registry is unavailable, and has not refused. */
  isAway?: true;
  retryAfterMs?: number;
  namesServer?: boolean;
}

/** How often one request is sent to the registry itself without progress. Then the pull fails with ErrImagePull, which quotes every endpoint's response. */
const triesMax = 5;
/** A mirror gets few tries, since there is another endpoint after it. */
const mirrorTriesMax = 2;
/** How long a server may be silent. It exceeds the time for connecting, so that the error says which of the two has failed. */
const firstStallMs = 45_000;
/** Applies after an attempt that got nothing: a virus scanner or a cache may respond only when it has the whole layer or image. */
const laterStallMs = 300_000;
const firstPauseMs = 250;
/** If the registry requests a longer delay, this pull gives up and the pod's back-off applies. */
const pauseMsMax = 5_000;
/** Servers that may demand a token during one request. At one more, access counts as denied. */
const challengersMax = 3;

const manifestAccept = [...manifestTypes, '*/*'].join(', ');

/** The response to a Range request is unusable, so the next attempt requests the whole blob. */
class WrongRange extends TransientError {}

/** Where in the blob the response to a Range request begins. Undefined if its headers contradict each other. */
function rangeStart({ status, headers }: RegistryResponse, sizeBytes: number): number | undefined {
  const range = /^bytes (\d+)-(\d+)\//.exec(headers['content-range'] ?? '');
  if (!range && status === 206) return undefined;

  const [start, end] = range ? [Number(range[1]), Number(range[2]) + 1] : [0, sizeBytes];
  return Number(headers['content-length'] ?? end - start) === end - start ? start : undefined;
}

function isManifest(bytes: Buffer): boolean {
  const document = tryParse(new TextDecoder().decode(bytes));
  return isObject(document) && ['schemaVersion', 'manifests', 'layers'].some((field) => field in document);
}

export class Registry {
  readonly #options: RegistryOptions;
  readonly #repository: string;
  readonly #triesMax: number;
  readonly #session: Session;
  #stallMs = firstStallMs;

  constructor(options: RegistryOptions) {
    const { reference, endpoint } = options;
    this.#options = options;
    this.#repository = rewritten(reference.path, endpoint.rewrites);
    this.#triesMax = endpoint.mirrorOf === undefined ? triesMax : mirrorTriesMax;
    this.#session = { authorizations: {}, ...endpoint.session };
  }

  /** The endpoint for a Registry that continues this one's work. */
  snapshot(): RegistryEndpoint {
    return { ...this.#options.endpoint, session: { ...this.#session } };
  }

  /** The endpoint's name, with the scheme that is in use. */
  get base(): string {
    return this.#withScheme(this.#options.endpoint.base);
  }

  #withScheme(url: string): string {
    return this.#session.isPlainHttp ? url.replace('https:', 'http:') : url;
  }

  /**
   * Resolves a tag or digest by HEAD, since rate limits count requests for the document itself. Undefined if the registry reports
   * none; a request for the document then shows why. One silence ends it: a pod is waiting whose image the cluster has.
   */
  async digest(tagOrDigest: string, signal: AbortSignal): Promise<string | undefined> {
    const attempt = async () => {
      await using response = await this.#request('HEAD', `manifests/${tagOrDigest}`, { accept: manifestAccept }, signal);
      return response.isOk ? response.headers['docker-content-digest']?.toString() : undefined;
    };
    return this.#retry(signal, () =>
      attempt().catch((error: unknown) => {
        throw error instanceof TransientError && error.cause instanceof Stall ? this.#giveUp(error) : error;
      }),
    );
  }

  /** The document for a tag or digest, with its digest. ImageError 'ImagePull'. */
  async manifest(tagOrDigest: string, signal: AbortSignal): Promise<{ bytes: Buffer; digest: string }> {
    return this.#retry(signal, async () => {
      const bytes = await this.#getWhole(`manifests/${tagOrDigest}`, manifestAccept, manifestBytesMax, signal);
      // Such as a proxy's login or maintenance page.
      if (!isManifest(bytes)) throw new TransientError(`${this.base} did not send a manifest`, { namesServer: true });

      const digest = digestOf(bytes);
      if (tagOrDigest.startsWith('sha256:') && digest !== tagOrDigest) {
        throw this.#refuse(`the registry sent a manifest with digest ${digest} for ${tagOrDigest}`, { refusal: 'damaged' });
      }
      return { bytes, digest };
    });
  }

  async blob({ digest, sizeBytes }: Descriptor, signal: AbortSignal): Promise<Buffer> {
    return this.#retry(signal, async () => {
      const bytes = await this.#getWhole(`blobs/${digest}`, '*/*', sizeBytes, signal);
      if (digestOf(bytes) !== digest) throw new DigestMismatch(`digest mismatch for blob ${digest}`);
      return bytes;
    });
  }

  /** Continues at the sink's size. The sink is complete and verified when this resolves. */
  async download(blob: Descriptor, sink: BlobSink, signal: AbortSignal): Promise<void> {
    let usesRange = true;
    const attempt = () =>
      this.#fill(blob, sink, usesRange, signal).catch((error: unknown) => {
        usesRange = !(error instanceof WrongRange);
        throw error;
      });

    for (let tries = 1; ; tries++) {
      await this.#retry(signal, attempt, () => sink.sizeBytes);
      const digest = sink.digest();
      if (digest === blob.digest) return;

      sink.reset();
      if (tries === this.#triesMax)
        throw this.#giveUp(new DigestMismatch(`digest mismatch for blob ${blob.digest}: got ${digest}`));
    }
  }

  /** One request for the rest of a blob. */
  async #fill({ digest, sizeBytes }: Descriptor, sink: BlobSink, usesRange: boolean, signal: AbortSignal): Promise<void> {
    if (sink.sizeBytes >= sizeBytes) return;

    const path = `blobs/${digest}`;
    const isRanged = sink.sizeBytes > 0 && usesRange;
    const headers = { accept: '*/*', ...(isRanged && { range: `bytes=${sink.sizeBytes}-` }) };
    const wrongRange = () => new WrongRange(`the registry sent a wrong range of blob ${digest}`);

    await using response = await this.#request('GET', path, headers, signal);
    if (isRanged && response.status === 416) throw wrongRange();
    await this.#checkStatus(response, path);
    const start = isRanged ? rangeStart(response, sizeBytes) : 0;
    if (start === undefined || start > sink.sizeBytes) throw wrongRange();

    let position = start;
    await response.read((part) => {
      const knownBytes = sink.sizeBytes - position;
      position += part.length;
      if (position > sizeBytes) return false;
      if (knownBytes < part.length) sink.write(part.subarray(knownBytes));
      return true;
    });
    if (position > sizeBytes) throw isRanged ? wrongRange() : this.#tooLarge(path, sizeBytes);
    // Such a short response may be the rest, presented as the whole.
    if (isRanged && position < sizeBytes && !response.headers['content-range']) throw wrongRange();
    if (sink.sizeBytes < sizeBytes) throw new TransientError(`blob ${digest} ends after ${sink.sizeBytes} of ${sizeBytes} bytes`);
  }

  /** An attempt during which `progress` grows does not count as failed. */
  async #retry<T>(signal: AbortSignal, attempt: () => Promise<T>, progress = () => 0): Promise<T> {
    for (let failures = 0; ;) {
      const before = progress();
      try {
        return await attempt();
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof TransientError)) throw error;
        if (progress() > before) {
          failures = 0;
          continue;
        }

        const hasStalled = error.cause instanceof Stall;
        // Slow is not dead, and no endpoint follows the registry itself.
        const mayBeSlow = hasStalled && this.#stallMs === firstStallMs && this.#options.endpoint.mirrorOf === undefined;
        if (error instanceof Unreachable && !this.#session.hasServed && !mayBeSlow) {
          if (!hasStalled && this.#takePlainHttp()) continue;
          // Retrying would only delay the error.
          throw this.#giveUp(error);
        }

        if (hasStalled) this.#stallMs = laterStallMs;
        const pauseMs = Math.max(backoffMs(failures, firstPauseMs), error.retryAfterMs);
        if (++failures === this.#triesMax || pauseMs > pauseMsMax) throw this.#giveUp(error);
        await delay(this.#options.clock, pauseMs, signal);
      }
    }
  }

  /** Falls back to plain HTTP for a registry on localhost, which needs no TLS. False if there is nothing else to try. */
  #takePlainHttp(): boolean {
    if (this.#options.endpoint.tls?.skipVerify === false || !this.base.startsWith('https:') || !isLoopback(new URL(this.base)))
      return false;
    this.#session.isPlainHttp = true;
    return true;
  }

  async #getWhole(path: string, accept: string, bytesMax: number, signal: AbortSignal): Promise<Buffer> {
    await using response = await this.#request('GET', path, { accept }, signal);
    await this.#checkStatus(response, path);
    const bytes = await response.bytes(bytesMax);
    if (!bytes) throw this.#tooLarge(path, bytesMax);
    return bytes;
  }

  /** Always begins at the registry, since the signed URL of an earlier redirect may have expired. */
  async #request(
    method: 'GET' | 'HEAD',
    path: string,
    headers: Record<string, string>,
    signal: AbortSignal,
  ): Promise<RegistryResponse> {
    const { clock, endpoint } = this.#options;
    const session = this.#session;
    // A mirror of several registries needs this to know which one is meant; others ignore it.
    const whose = endpoint.mirrorOf === undefined ? '' : `?ns=${encodeURIComponent(endpoint.mirrorOf)}`;
    const url = new URL(this.#withScheme(endpoint.api) + (endpoint.isLayerUrl ? '' : `/${this.#repository}/${path}${whose}`));
    // A copy, so that concurrent requests cannot change it.
    const authorizations = { ...session.authorizations };
    const authorizationFor = ({ origin }: URL) => authorizations[origin];
    const request = {
      method,
      headers: { ...headers, 'accept-encoding': 'identity' },
      authorizationFor,
      tls: endpoint.tls,
      clock,
      stallMs: this.#stallMs,
      signal,
    };

    const challengers = new Set<string>();
    let mayHaveExpired = session.hasServed;
    for (;;) {
      const response = await callRegistry(url, request);
      const { origin } = response.url;
      const isChallenge = response.status === 401 && !challengers.has(origin) && challengers.size < challengersMax;
      // Storage rejects an expired signature with 403, and some registries an expired token.
      const isExpiry = response.status === 403 && mayHaveExpired;
      if (!isChallenge && !isExpiry) {
        session.hasServed ||= response.isOk;
        return response;
      }

      await response[Symbol.asyncDispose]();
      if (isExpiry) {
        mayHaveExpired = false;
        authorizations[origin] = undefined;
        continue;
      }

      challengers.add(origin);
      authorizations[origin] = await this.#authorize(url, response, signal);
      session.authorizations = { ...session.authorizations, [origin]: authorizations[origin] };
    }
  }

  async #checkStatus(response: RegistryResponse, path: string): Promise<void> {
    if (response.isOk) return;
    const { status } = response;
    const reason = await reasonOf(response);
    if (status === 401 || status === 403) {
      if (this.#session.withheld) throw this.#refuseImage(`access denied${reason}: ${this.#session.withheld}`);

      const denied = 'access denied: the repository may not exist, or may require other credentials (imagePullSecrets)';
      const tried = this.#options.endpoint.credentials ? 'tried with' : 'there are no';
      throw this.#refuseImage(`${denied}${reason}; ${tried} credentials for ${new URL(this.base).host}`, { refusal: 'denied' });
    }
    if (status === 404) {
      const isAsked = path === `manifests/${tagOrDigestOf(this.#options.reference)}`;
      throw this.#refuseImage(`${isAsked ? '' : `${path} `}not found${reason}`, { refusal: isAsked ? 'not-found' : 'damaged' });
    }
    const responded = `${this.base} returned status ${status}${reason}`;
    if (status === 408 || status === 429 || status >= 500) {
      const waitMs = retryAfterMs(response, this.#options.clock.wallMs());
      throw new (status === 429 ? RateLimit : TransientError)(responded, { retryAfterMs: waitMs, namesServer: true });
    }
    throw this.#refuseImage(responded, { namesServer: true });
  }

  /** The Authorization header for a challenge. Another server than the one that got the request gets no credentials. */
  async #authorize(requested: URL, { url, headers }: RegistryResponse, signal: AbortSignal): Promise<string | undefined> {
    const { clock, endpoint } = this.#options;
    const credentials = sharesCredentials(requested, url) ? endpoint.credentials : undefined;
    const insecure = requested.protocol === 'http:';
    const challenges = parseChallenges(headers['www-authenticate'] ?? '');
    const bearer = challenges.find(({ scheme }) => scheme === 'bearer');
    if (!bearer) return credentials && basicAuthorization(credentials);
    const scope = `repository:${this.#repository}:pull`;
    const { parameters } = bearer;
    const connection = { tls: endpoint.tls, clock, stallMs: this.#stallMs, signal };
    const response = await requestToken({ parameters, scope, credentials, insecure, connection });
    if ('why' in response) throw this.#refuseImage(response.why, response.isDenied ? { refusal: 'denied' } : {});

    this.#session.withheld = response.withheld;
    return `Bearer ${response.token}`;
  }

  #tooLarge(path: string, bytesMax: number): ImageError {
    const refusal = path.startsWith('blobs/') ? 'damaged' : 'image-invalid';
    return this.#refuse(`${path} exceeds the limit of ${bytesMax} bytes: build and push the image again`, { refusal });
  }

  #giveUp(error: TransientError): ImageError {
    const { message, retryAfterMs, namesServer } = error;
    const refusal = refusalOf(error, this.#session.hasServed === true);
    return this.#refuse(message, { retryAfterMs, namesServer, isAway: true, ...(refusal && { refusal }) }, error);
  }

  /** The fields `why` and `namesServer` are for merging the errors of several endpoints. */
  #refuse(why: string, fields: FailureFields, cause?: TransientError): ImageError {
    return new ImageError('ImagePull', why, { reference: formatReference(this.#options.reference), why, ...fields }, cause);
  }

  /** The message begins with the image. */
  #refuseImage(why: string, fields: FailureFields = {}): ImageError {
    const reference = formatReference(this.#options.reference);
    return new ImageError('ImagePull', `${reference}: ${why}`, { reference, why, ...fields });
  }
}
