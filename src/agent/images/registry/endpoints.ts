/**
 * Pulls from the endpoints of a registry: its mirrors in the configured order, then the registry itself. If one lacks something or sends
 * wrong content, the next is tried; everything is checked against its digest.
 */
import type { Clock } from '../../../lib/clock.ts';
import { AgentError, isAgentError } from '../../errors.ts';
import type { Descriptor } from '../manifest.ts';
import { formatReference, type Reference } from '../reference.ts';
import type { Keyring, RegistryMirrors } from '../types.ts';
import { Registry, type RegistryEndpoint } from './registry.ts';
import { Unreachable } from './registry-connections.ts';

export interface EndpointsOptions {
  reference: Reference;
  mirrors: RegistryMirrors;
  /** host[:port] of registries that use plain HTTP. */
  insecureRegistries: readonly string[];
  credentials: Keyring;
  clock: Clock;
}

/** The endpoints of a registry, best first; the registry itself is last. An endpoint is repeated only with other credentials. Pure. */
export function endpointsOf(
  domain: string,
  mirrors: RegistryMirrors,
  insecureRegistries: readonly string[],
  credentials: Keyring,
): RegistryEndpoint[] {
  const host = domain === 'docker.io' ? 'registry-1.docker.io' : domain;
  const origin = `${insecureRegistries.includes(domain) ? 'http' : 'https'}://${host}`;
  const before = new Set(mirrors[domain] ?? mirrors['*'] ?? []);
  before.delete(origin);
  const withEach = (base: string, mirrorOf: string | undefined, host: string) => {
    const known = credentials.get(host) ?? [];
    return (known.length > 0 ? known : [undefined]).map((each) => ({ base, mirrorOf, credentials: each }));
  };
  const ofMirrors = [...before].flatMap((base) => withEach(base, domain, new URL(base).host));
  return [...ofMirrors, ...withEach(origin, undefined, domain)];
}

interface Endpoint {
  base: string;
  registry: Registry;
}

/** The endpoints during one pull. One that fails is not used again by this pull. */
export class Endpoints {
  readonly #options: EndpointsOptions;
  #left: Endpoint[];
  readonly #failures: string[] = [];

  constructor(options: EndpointsOptions) {
    this.#options = options;
    const { reference, mirrors, insecureRegistries, credentials, clock } = options;
    this.#left = endpointsOf(reference.domain, mirrors, insecureRegistries, credentials).map((endpoint) => ({
      base: endpoint.base,
      registry: new Registry({ reference, endpoint, clock }),
    }));
  }

  /** Works like Registry.digest, from the first endpoint that has it. */
  async digest(tagOrDigest: string, signal: AbortSignal): Promise<string | undefined> {
    for (const endpoint of this.#left) {
      // Another request has given it up since the loop began.
      if (!this.#left.includes(endpoint)) continue;
      try {
        const digest = await endpoint.registry.digest(tagOrDigest, signal);
        if (digest !== undefined) return digest;
      } catch (error) {
        this.#giveUp(endpoint, error, signal);
      }
    }
    return undefined;
  }

  /** Works like Registry.manifest, from the first endpoint that has it. AgentError 'ImagePull' contains each endpoint's error. */
  manifest(tagOrDigest: string, signal: AbortSignal): Promise<{ bytes: Buffer; digest: string }> {
    return this.#first(signal, (registry) => registry.manifest(tagOrDigest, signal));
  }

  /** Works like Registry.blob. */
  blob(descriptor: Descriptor, signal: AbortSignal): Promise<Buffer> {
    return this.#first(signal, (registry) => registry.blob(descriptor, signal));
  }

  /** Works like Registry.download. */
  download(blob: Descriptor, file: string, signal: AbortSignal, progress: (bytes: number) => void): Promise<void> {
    return this.#first(signal, (registry) => registry.download(blob, file, signal, progress));
  }

  async #first<T>(signal: AbortSignal, ask: (registry: Registry) => Promise<T>): Promise<T> {
    for (;;) {
      const endpoint = this.#left[0]!;
      try {
        return await ask(endpoint.registry);
      } catch (error) {
        this.#giveUp(endpoint, error, signal);
      }
    }
  }

  /** Returns if there is another endpoint to try. */
  #giveUp(endpoint: Endpoint, error: unknown, signal: AbortSignal): void {
    signal.throwIfAborted();
    if (!isAgentError(error, 'ImagePull')) throw error;
    if (!this.#left.includes(endpoint)) return;
    const { why = error.message, namesServer } = error.fields;
    this.#failures.push(namesServer ? String(why) : `${endpoint.base}: ${why}`);
    // If it cannot be reached, other credentials do not help.
    const isAway = error.cause instanceof Unreachable;
    const others = this.#left.filter((other) => other !== endpoint && !(isAway && other.base === endpoint.base));
    if (others.length === 0) throw this.#failures.length === 1 ? error : this.#refuse(error);
    this.#left = others;
  }

  /** The image is named once for all endpoints. */
  #refuse(cause: AgentError): AgentError {
    const name = formatReference(this.#options.reference);
    return new AgentError('ImagePull', `${name}: ${this.#failures.join('; ')}`, cause.fields, cause);
  }
}
