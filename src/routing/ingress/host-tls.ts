/** TLS belongs to the host, as in ingress-nginx: what one Ingress demands holds for the other Ingresses of that host. Pure. */
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import { closedBackend } from '../access.ts';
import type { Route } from '../model.ts';
import { challengePath } from './acme.ts';
import { isAmong } from './clients.ts';
import { hostsOf } from './host-names.ts';
import { namespaceOf, type Table } from './table.ts';

/** The hosts with TLS, by namespace. */
export type TlsHosts = ReadonlyMap<string, ReadonlySet<string>>;

/** A wildcard in `tls` counts only for the hosts of its Ingress's rules. */
function tlsHostsOf(ingress: Ingress): string[] {
  const { tls = [] } = ingress.spec ?? {};
  const listed = new Set(tls.flatMap(({ hosts = [] }) => hosts));
  const isForAll = tls.some(({ hosts }) => !hosts?.length);
  const routed = hostsOf(ingress).filter((host) => host !== '*' && (isForAll || isAmong(host, listed)));
  return [...routed, ...[...listed].filter((host) => !host.startsWith('*'))];
}

export function tlsHostsIn(ingresses: readonly Ingress[]): TlsHosts {
  return new Map(
    [...Map.groupBy(ingresses, namespaceOf)].map(([namespace, own]) => [namespace, new Set(own.flatMap(tlsHostsOf))]),
  );
}

/** Call it once the table has all paths and canaries. ACME challenges stay on HTTP, so that certificates can be issued. */
export function addHostTls(table: Table, ingress: Ingress, tlsHosts: TlsHosts): void {
  const { options, locations } = table.stateOf(ingress);
  const secured = tlsHosts.get(namespaceOf(ingress)) ?? new Set();
  const followsHost = options.toTls === undefined && options.only === undefined;

  const routes = locations
    .filter(({ written }) => !`${written}/`.startsWith(`${challengePath}/`))
    .flatMap(({ byPath, byExpression }) => [...byPath, ...byExpression]);
  for (const route of routes) if (followsHost && isAmong(route.host, secured)) route.toTls = true;

  const checked = routes.filter(({ host }) => table.clients.of(host).clients);
  const byBackend = Map.groupBy(checked, ({ backend }) => backend);
  // They stay closed if the Ingress's budget ends.
  for (const route of checked) route.backend = closedBackend.name;
  for (const [name, own] of byBackend) {
    const backend = withCertificate(table, ingress, name);
    for (const route of own) route.backend = backend;
  }
}

/** The handshake's check is not enough: a client can open its connection for another host. */
function withCertificate(table: Table, ingress: Ingress, name: Route['backend']): Route['backend'] {
  const backend = table.backendsByName.get(name);
  if (!backend?.service || backend.backendOptions.isChecked) return name;

  const backendOptions = { ...backend.backendOptions, isChecked: true, namesClient: true as const };
  return table.register(ingress, { ...backend, backendOptions });
}
