/**
 * Computes one routing table from all Ingresses of a cluster, for any server. Pure. Source: Kubernetes documentation, "Ingress": path
 * types, multiple matches, hostname wildcards, default backend, TLS.
 */

import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { FindSecret, FindService } from '../finders.ts';
import { oldestFirst } from '../gateway/view.ts';
import type { Referred } from './annotations.ts';
import { addHostNames, addHostRules, addPassthrough, addPrecedence, unservedAliases } from './host-rules.ts';
import { addHostTls, tlsHostsIn } from './host-tls.ts';
import { addCanary, addDefault, addRules, noteExpressionHosts } from './path-rules.ts';
import { type IngressRouting, Table } from './table.ts';

/** Several Ingresses can have rules for one host. If two have the same path, the older one gets it. */
export function routingOf(
  ingresses: readonly Ingress[],
  findSecret: FindSecret,
  findService: FindService = () => undefined,
  referred: Referred = {},
): IngressRouting {
  const table = new Table(findSecret, findService, referred);
  const all = ingresses.toSorted(oldestFirst);
  const { canaries = [], others = [] } = Object.groupBy(all, (one) => (table.isCanary(one) ? 'canaries' : 'others'));
  table.addEach(others, (ingress) => noteExpressionHosts(table, ingress));
  table.readEach(others, (ingress) => addRules(table, ingress));
  // Rules of all Ingresses take precedence over default backends.
  table.addEach(others, (ingress) => addDefault(table, ingress));
  table.addEach(all, (ingress) => table.addCertificates(ingress));
  table.readEach(canaries, (ingress) => addCanary(table, ingress));
  const tlsHosts = tlsHostsIn(others);
  table.addEach(others, (ingress) => addHostTls(table, ingress, tlsHosts));
  table.addEach(others, (ingress) => addHostRules(table, ingress));
  table.addEach(others, (ingress) => addPrecedence(table, ingress));
  table.addEach(others, (ingress) => addHostNames(table, ingress));
  table.readEach(others, (ingress) => unservedAliases(table, ingress));
  table.addEach(others, (ingress) => addPassthrough(table, ingress));
  table.addEach(others, (ingress) => table.reportClosedHosts(ingress));
  return table.routing();
}
