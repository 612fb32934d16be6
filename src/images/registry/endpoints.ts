/**
 * Pulls from the endpoints of a registry: its mirrors in the configured order, then the registry itself. If one lacks something or sends
 * wrong content, the next is tried; everything is checked against its digest.
 */

import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { ImageError, isImageError } from '../errors.ts';
import type { Descriptor } from '../manifest.ts';
import { formatReference, type Reference } from '../reference.ts';
import type { Keyring, RegistryMirrors } from '../types.ts';
import { noRegistries, type Registries, registryOf, skipsWildcard } from './registries.ts';
import { type BlobSink, Registry, type RegistryEndpoint } from './registry.ts';
import { Unreachable } from './registry-connections.ts';
import type { Rewrite } from './rewrites.ts';

export interface EndpointsOptions {
  reference: Reference;
  mirrors: RegistryMirrors;
  /** host[:port] of registries that use plain HTTP. */
  insecureRegistries: readonly string[];
  credentials: Keyring;
  registries: Registries;
  clock: Clock;
  logger: Logger;
}

/** For an image that has no mirrors. */
type SingleEndpointOptions = Pick<EndpointsOptions, 'reference' | 'clock' | 'logger'> & { only: RegistryEndpoint };

/** What a pull has found out so far, as plain data for another process. It contains credentials. */
export interface EndpointsSnapshot {
  reference: Reference;
  /** Those that have not failed. */
  endpoints: RegistryEndpoint[];
  failures: string[];
}

type SnapshotOptions = Pick<EndpointsOptions, 'clock' | 'logger'> & { snapshot: EndpointsSnapshot };

export type { BlobSink };

/** The endpoints of a registry, best first; the registry itself is last. An endpoint is repeated only with other credentials. Pure. */
export function endpointsOf(
  domain: string,
  mirrors: RegistryMirrors,
  insecureRegistries: readonly string[],
  credentials: Keyring,
  registries: Registries = noRegistries,
): RegistryEndpoint[] {
  const host = domain === 'docker.io' ? 'registry-1.docker.io' : domain;
  const origin = `${insecureRegistries.includes(domain) ? 'http' : 'https'}://${host}`;
  const { configs } = registries;
  // The entry for a registry comes before the wildcard of the other source.
  const key = Object.hasOwn(mirrors, domain) || registries.mirrors.get(domain)?.endpoints.length ? domain : '*';
  const { endpoints = [], rewrites = [] } = registries.mirrors.get(skipsWildcard(registries, domain) ? domain : key) ?? {};
  const ofConfig = (mirrors[key] ?? []).flatMap((base) => apiUrlsOf(base).map((api) => ({ base, api, rewrites: [] })));
  const ofFile = endpoints.map(({ api }) => ({ base: api.replace(/\/v2$/, ''), api, rewrites }));
  const own = { base: origin, api: `${origin}/v2`, rewrites: [] };
  const all: { base: string; api: string; rewrites: readonly Rewrite[] }[] = [...ofConfig, ...ofFile];
  // As in k3s, the registry keeps its place among the file's endpoints. As the last one, it is queried only for the rewritten name.
  const isOwnEarly = ofFile.slice(0, -1).some(({ api }) => api === own.api);
  const isOwnRewritten = rewrites.length > 0 && ofFile.at(-1)?.api === own.api;
  const before = all.filter((one, index) => {
    const isFirst = all.findIndex(({ api }) => api === one.api) === index;
    return one.rewrites.length > 0 || (isFirst && (one.api !== own.api || isOwnEarly));
  });

  return (isOwnRewritten ? before : [...before, own]).flatMap((location) => {
    const name = location === own ? domain : registryOf(new URL(location.api).host);
    const written = endpoints.find(({ api }) => api === location.api)?.host ?? name;
    const config = configs.get(written) ?? configs.get(name) ?? configs.get(hostWithPort(location.api));
    const tls = config?.tls ?? configs.get('*')?.tls;
    // The pod's own secrets come first.
    const ofPod = credentials.get(name) ?? credentials.get(written) ?? [];
    const known = [...ofPod, config?.credentials].filter((each) => each !== undefined);
    const mirrorOf = location === own ? undefined : domain;
    return (known.length > 0 ? known : [undefined]).map((each) => ({ ...location, mirrorOf, credentials: each, tls }));
  });
}

function hostWithPort(address: string): string {
  const url = URL.parse(address);
  const defaultPort = url?.protocol === 'http:' ? 80 : 443;
  return url ? `${url.hostname}:${url.port || defaultPort}` : address;
}

/**
 * The path of a mirror in `agent.registryMirrors` is a prefix, to which /v2 is added. A path that has /v2 is complete, as in k3s. With /v2 in
 * its middle it can be either.
 */
function apiUrlsOf(base: string): string[] {
  const { pathname } = new URL(base);
  if (/^\/v2\/|\/v2$/.test(pathname)) return [base];
  return pathname.includes('/v2/') ? [`${base}/v2`, base] : [`${base}/v2`];
}

function startOf(options: EndpointsOptions | SingleEndpointOptions): EndpointsSnapshot {
  const { reference } = options;
  if ('only' in options) return { reference, endpoints: [options.only], failures: [] };

  const { mirrors, insecureRegistries, credentials, registries } = options;
  const endpoints = endpointsOf(reference.domain, mirrors, insecureRegistries, credentials, registries);
  return { reference, endpoints, failures: [] };
}

/** Like any other server, it gets none of the registry's credentials and TLS settings. */
function layerUrlEndpoint(url: string): RegistryEndpoint {
  const none = { tls: undefined, mirrorOf: undefined, credentials: undefined };
  return { base: new URL(url).origin, api: url, isLayerUrl: true, rewrites: [], ...none };
}

interface Endpoint {
  base: string;
  role: 'mirror' | 'registry' | 'layer-url';
  hasCredentials: boolean;
  registry: Registry;
}

/** The endpoints during one pull. One that fails is not used again by this pull. */
export class Endpoints {
  readonly #reference: Reference;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #left: Endpoint[];
  #requested: Registry | undefined;
  readonly #failures: string[];
  /** The registry's own failure. It decides whether a stored image may stand in, even if a mirror fails later. */
  #verdict: ImageError | undefined;
  #isMirrorUnreachable = false;

  constructor(options: EndpointsOptions | SingleEndpointOptions | SnapshotOptions) {
    const { clock, logger } = options;
    const { reference, endpoints, failures } = 'snapshot' in options ? options.snapshot : startOf(options);
    this.#reference = reference;
    this.#clock = clock;
    this.#logger = logger;
    this.#failures = [...failures];
    this.#left = endpoints.map((endpoint) => ({
      base: endpoint.base,
      role: endpoint.isLayerUrl ? 'layer-url' : endpoint.mirrorOf === undefined ? 'registry' : 'mirror',
      hasCredentials: endpoint.credentials !== undefined,
      registry: new Registry({ reference, endpoint, clock }),
    }));
  }

  /** The endpoint that got the latest request. */
  get currentHost(): string | undefined {
    return this.#requested?.base;
  }

  snapshot(): EndpointsSnapshot {
    const endpoints = this.#left.map(({ registry }) => registry.snapshot());
    return { reference: this.#reference, endpoints, failures: [...this.#failures] };
  }

  /** Works like Registry.digest, from the first endpoint that has it. */
  async digest(tagOrDigest: string, signal: AbortSignal): Promise<string | undefined> {
    for (const endpoint of this.#left) {
      // Another request has dropped this endpoint since the loop began.
      if (!this.#left.includes(endpoint)) continue;
      this.#requested = endpoint.registry;
      try {
        const digest = await endpoint.registry.digest(tagOrDigest, signal);
        if (digest !== undefined) return digest;
      } catch (error) {
        this.#giveUp(endpoint, error, signal);
      }
    }
    return undefined;
  }

  /** Works like Registry.manifest, from the first endpoint that has it. ImageError 'ImagePull' contains each endpoint's error. */
  manifest(tagOrDigest: string, signal: AbortSignal): Promise<{ bytes: Buffer; digest: string }> {
    return this.#first(signal, (registry) => registry.manifest(tagOrDigest, signal));
  }

  /** Works like Registry.blob. */
  blob(descriptor: Descriptor, signal: AbortSignal): Promise<Buffer> {
    return this.#first(signal, (registry) => registry.blob(descriptor, signal));
  }

  /** Works like Registry.download. `onRequest` gets each endpoint that is tried. */
  download(blob: Descriptor, sink: BlobSink, signal: AbortSignal, onRequest?: (endpoint: string) => void): Promise<void> {
    return (blob.urls ? this.#followedBy(blob.urls) : this).#first(signal, (registry) => {
      onRequest?.(registry.base);
      return registry.download(blob, sink, signal);
    });
  }

  /** A copy, since an endpoint that lacks such a layer still has the others. */
  #followedBy(urls: readonly string[]): Endpoints {
    const snapshot = this.snapshot();
    snapshot.endpoints.push(...urls.map(layerUrlEndpoint));
    return new Endpoints({ snapshot, clock: this.#clock, logger: this.#logger });
  }

  async #first<T>(signal: AbortSignal, request: (registry: Registry) => Promise<T>): Promise<T> {
    for (;;) {
      const endpoint = this.#left[0]!;
      this.#requested = endpoint.registry;
      try {
        return await request(endpoint.registry);
      } catch (error) {
        this.#giveUp(endpoint, error, signal);
      }
    }
  }

  /** Returns if there is another endpoint to try. */
  #giveUp(endpoint: Endpoint, error: unknown, signal: AbortSignal): void {
    signal.throwIfAborted();
    if (!isImageError(error, 'ImagePull')) throw error;
    if (!this.#left.includes(endpoint)) return;
    const { why = error.message, namesServer } = error.fields;
    this.#failures.push(namesServer ? String(why) : `${endpoint.base}: ${why}`);
    const isUnreachable = error.cause instanceof Unreachable;
    if (endpoint.role === 'mirror' && isUnreachable) this.#isMirrorUnreachable = true;
    if (endpoint.role === 'registry') this.#verdict = this.#verdictOf(endpoint, error);
    // If it cannot be reached, other credentials do not help.
    const others = this.#left.filter((other) => other !== endpoint && !(isUnreachable && other.base === endpoint.base));
    if (others.length === 0) throw this.#failures.length === 1 ? error : this.#refuse(this.#verdict ?? error);
    this.#left = others;
    if (endpoint.role !== 'mirror') return;
    const reference = formatReference(this.#reference);
    const fields = { code: 'RegistryMirrorFailed', mirror: endpoint.base, reference, why };
    this.#logger.warn(fields, 'failed to pull from a registry mirror; trying the next endpoint');
  }

  /** The image may be only at the unreachable mirror. Docker Hub denies access to what it lacks, but a rejected login counts. */
  #verdictOf({ hasCredentials }: Endpoint, error: ImageError): ImageError {
    const { refusal } = error.fields;
    const lacksImage = refusal === 'not-found' || (refusal === 'denied' && !hasCredentials);
    if (!lacksImage || !this.#isMirrorUnreachable) return error;
    return new ImageError('ImagePull', error.message, { ...error.fields, isAway: true }, error);
  }

  /** The image is named once for all endpoints. */
  #refuse(cause: ImageError): ImageError {
    const name = formatReference(this.#reference);
    return new ImageError('ImagePull', `${name}: ${this.#failures.join('; ')}`, cause.fields, cause);
  }
}
