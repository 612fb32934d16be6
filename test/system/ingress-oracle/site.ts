/** What the generators produce: the objects of one site, and the requests for it. Each site has its own hosts and namespaces. */
import type { Random } from '../../../src/lib/random.ts';
import { podPorts } from './layout.ts';

export interface Manifest {
  apiVersion: string;
  kind: string;
  metadata: { name: string; namespace?: string; annotations?: Record<string, string>; labels?: Record<string, string> };
  [field: string]: unknown;
}

export interface IngressPath {
  path: string;
  pathType: 'Prefix' | 'Exact' | 'ImplementationSpecific';
  backend: { service: { name: string; port: { number: number } } };
}

/** Each generated Ingress has one rule. */
export interface SiteIngress extends Manifest {
  metadata: { name: string; namespace: string; annotations: Record<string, string> };
  spec: {
    ingressClassName?: string;
    tls?: [{ hosts?: string[]; secretName: string }];
    defaultBackend?: IngressPath['backend'];
    rules: [{ host: string; http: { paths: IngressPath[] } }];
  };
}

/** What the pod does with a request, instead of answering it with 200. */
export type Act =
  | 'fails'
  | 'redirects'
  | 'closes'
  | 'resets'
  | 'hangs'
  | 'dies-in-body'
  | 'dies-in-stream'
  | 'stalls-in-stream'
  | 'streams'
  | 'upgrades';

export interface Probe {
  /** `h2` uses TLS too. */
  protocol: 'http' | 'https' | 'h2';
  host: string;
  method: string;
  /** Path and query. */
  target: string;
  headers: Record<string, string>;
  /** The client's IP address. */
  source: string;
  body?: { bytes: number; isChunked: boolean };
  showsCertificate?: boolean;
  act?: Act;
  /** How long a stream or a WebSocket is quiet. */
  quietSeconds?: number;
  /** Sends the cookies that earlier such requests have got, as a browser does. */
  keepsCookies?: true;
}

/** As curl does. A proxy that refuses a large body may reset the connection before the client has read why. */
export const asksBeforeBody = ({ body }: Probe) => body !== undefined && body.bytes > 2 ** 20;

export interface Site {
  /** Also its first namespace. Its hosts end in `.NAME.test`. */
  name: string;
  /** The controller that the objects are written for. */
  controller: 'ingress-nginx' | 'traefik';
  /** Oldest first. */
  ingresses: SiteIngress[];
  /** IngressRoutes and Middlewares. */
  others: Manifest[];
  probes: Probe[];
  /** Its requests mostly wait for timeouts, so they are sent at once. */
  waits?: true;
  /** The second part of its sequence. All proxies reload their configuration between `probes` and these. */
  afterReload?: Probe[];
}

const nginxPrefix = 'nginx.ingress.kubernetes.io/';

export const annotationOf = ({ metadata }: SiteIngress, name: string): string | undefined =>
  metadata.annotations[nginxPrefix + name];

export const hostOf = ({ spec }: SiteIngress) => spec.rules[0].host;
export const pathsOf = ({ spec }: SiteIngress) => spec.rules[0].http.paths;

export const withPrefix = (annotations: Record<string, string>) =>
  Object.fromEntries(Object.entries(annotations).map(([name, value]) => [nginxPrefix + name, value]));

export function ingressOf(metadata: SiteIngress['metadata'], spec: SiteIngress['spec']): SiteIngress {
  return { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata, spec };
}

export const backendOf = (name: string, port = podPorts.http) => ({ service: { name, port: { number: port } } });

/** Random choices, by a seed. */
export class Dice {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  chance(probability: number): boolean {
    return this.#random.float() < probability;
  }

  pick<const T>(items: readonly T[]): T {
    return items[this.#random.int(items.length)]!;
  }

  /** Between `least` and `most` different items, in random order. */
  some<T>(items: readonly T[], least: number, most: number): T[] {
    const left = [...items];
    const length = Math.min(least + this.#random.int(most - least + 1), left.length);
    return Array.from({ length }, () => left.splice(this.#random.int(left.length), 1)[0]!);
  }

  /** Each entry with a chance of one half. */
  someOf<T>(entries: Record<string, T>): Record<string, T> {
    return Object.fromEntries(Object.entries(entries).filter(() => this.chance(0.5)));
  }
}
