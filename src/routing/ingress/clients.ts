/** Client certificate requirements by host. TLS can request certificates only per host, so all its Ingresses share them. */

import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { Pem } from '../checked.ts';
import type { FindSecret } from '../finders.ts';
import { certificatesIn } from '../gateway/ca-certificates.ts';
import type { RoutingProblem } from '../problems.ts';
import { hostsOf } from './host-names.ts';

/** A wildcard matches one label. */
export const isWithin = (host: string, name: string) =>
  host === name || (name.startsWith('*.') && host.slice(host.indexOf('.')) === name.slice(1));

/** Whether one of the names is the host, or a wildcard for it. */
export const isAmong = (host: string, names: ReadonlySet<string>): boolean => names.has(host) || names.has(wildcardFor(host));

export const wildcardFor = (host: string): string => (host.includes('.') ? `*${host.slice(host.indexOf('.'))}` : host);

export class HostClients {
  /** CAs (PEM) by host. */
  readonly #caCertificates = new Map<string, Pem>();
  readonly #byWildcard = new Map<string, Set<string>>();

  /** The namespace of each host's oldest Ingress. */
  readonly #owners = new Map<string, string | undefined>();

  /** Call it for all Ingresses, oldest first. */
  noteHosts(ingress: Ingress): void {
    for (const host of hostsOf(ingress)) if (!this.#owners.has(host)) this.#owners.set(host, ingress.metadata.namespace);
  }

  /** A host of another namespace whose clients need no certificate so far. Requiring one would lock them out. */
  foreignHostOf(ingress: Ingress): string | undefined {
    const { namespace } = ingress.metadata;
    return hostsOf(ingress).find(
      (host) => (this.#owners.get(host) ?? namespace) !== namespace && !this.#caCertificates.has(host),
    );
  }

  /** Requires client certificates on an Ingress's hosts. Returns why that is impossible; all requests are then denied. */
  add({ metadata, spec }: Ingress, secretName: string, findSecret: FindSecret): RoutingProblem | undefined {
    const refused = (why: string) => ({ reason: 'AccessClosed', message: `All requests are refused: ${why}` });
    const secret = findSecret(metadata.namespace ?? '', secretName);
    const caCertificates = certificatesIn(Buffer.from(secret?.data?.['ca.crt'] ?? '', 'base64').toString());
    if (!caCertificates) {
      const cause = { type: 'visitors', secrets: [`${metadata.namespace}/${secretName}`] } as const;
      return { ...refused(`Secret ${secretName} has no CA certificate in ca.crt`), cause };
    }
    const routed = (spec?.rules ?? []).flatMap(({ host }) => host || []);
    const shown = new Set((spec?.tls ?? []).flatMap(({ hosts = [] }) => hosts));
    if (spec?.tls?.some(({ hosts }) => !hosts?.length)) for (const host of routed) shown.add(host);
    const hosts = (spec?.rules ?? []).map(({ host }) => host || '*');
    if (hosts.length === 0) hosts.push('*');
    const bare = hosts.find((host) => !isAmong(host, shown));
    if (bare) return refused(`client certificates can be required only for hosts listed in spec.tls, and ${bare} is not listed`);
    const taken = hosts.find((host) => (this.#caCertificates.get(host) ?? caCertificates) !== caCertificates);
    if (taken) return refused(`an older Ingress requires client certificates from a different CA for ${taken}`);
    for (const host of hosts) {
      const wildcard = wildcardFor(host);
      this.#caCertificates.set(host, caCertificates);
      if (host !== wildcard) this.#byWildcard.set(wildcard, (this.#byWildcard.get(wildcard) ?? new Set<string>()).add(host));
    }
    return undefined;
  }

  /** No `clients` means that no certificate is required. */
  of(host: string): { clients?: Pem } {
    const clients = this.#caCertificates.get(host);
    return clients ? { clients } : {};
  }

  /** The other hosts that match `name` and require certificates. */
  within(name: string): string[] {
    return [...(this.#byWildcard.get(name) ?? [])];
  }
}
