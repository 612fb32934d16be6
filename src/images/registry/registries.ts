/** The settings of registries.yaml, once parsed. Pure. */

import type { PullCredentials } from '../types.ts';
import type { RegistryTls } from './registry-connections.ts';
import type { Rewrite } from './rewrites.ts';

export interface Mirror {
  /** `api` has the whole path, such as /v2. `host` is as written, even with a default port: it is the key in `configs`. */
  endpoints: readonly { api: string; host: string }[];
  rewrites: readonly Rewrite[];
}

export interface HostConfig {
  credentials?: PullCredentials | undefined;
  tls?: RegistryTls | undefined;
}

export interface Registries {
  /** Keyed by registry, or `*`. */
  mirrors: ReadonlyMap<string, Mirror>;
  /** Keyed by host[:port], or `*`. */
  configs: ReadonlyMap<string, HostConfig>;
  /** The parts of the file that have no effect, as in k3s. */
  ignored: readonly string[];
}

export const noRegistries: Registries = { mirrors: new Map(), configs: new Map(), ignored: [] };

const hubHosts = ['docker.io', 'index.docker.io', 'registry-1.docker.io'];
/** Docker Hub has several names. */
export const registryOf = (host: string) => (hubHosts.includes(host) ? 'docker.io' : host);

/** As in k3s, a registry with settings of its own is private: the wildcard's mirrors may have other images by its names. */
export function skipsWildcard({ configs }: Registries, host: string): boolean {
  const config = configs.get(host);
  return host !== '*' && Boolean(config?.credentials || config?.tls);
}
