/** Reads from this peer's store which objects use which hosts. */

import type { KubeObject, Namespace } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import * as g from '../../routing/gateway/resources.ts';
import type { RouteKindName } from '../../routing/gateway/view.ts';
import { type HostUse, hostUses } from '../../routing/hosts/host-uses.ts';
import { readable } from '../../routing/readable.ts';
import { ingressRoutes } from '../../routing/traefik/types.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedList, storedObject } from './lookups.ts';

/** An object that is about to be stored. */
export interface PendingWrite {
  resource: r.Resource;
  object: KubeObject;
}

export function storedHostUses(store: StoreReader, write?: PendingWrite): HostUse[] {
  function list<T extends KubeObject>(resource: r.Resource<T>): T[] {
    const stored = storedList<T>(store, `${resource.group || 'core'}/${resource.resource}`);
    if (write?.resource !== resource) return readable(resource, stored);

    const { namespace, name } = write.object.metadata;
    const others = stored.filter(({ metadata }) => metadata.name !== name || metadata.namespace !== namespace);
    return readable(resource, [...others, write.object as T]);
  }

  return hostUses({
    classes: list(r.ingressClasses),
    ingresses: list(r.ingresses),
    ingressRoutes: ingressRoutes.flatMap((resource) => list(resource)),
    services: list(r.services),
    gateways: {
      classes: list(g.gatewayClasses),
      gateways: list(g.gateways),
      listenerSets: list(g.listenerSets),
      routes: new Map(g.routeResources.map((resource) => [resource.kind as RouteKindName, list(resource)])),
      grants: [],
      policies: [],
      namespace: (name) => storedObject<Namespace>(store, 'core/namespaces', name),
    },
  });
}
