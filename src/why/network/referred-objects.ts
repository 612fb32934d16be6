/** Reads the other controllers' objects that Ingress annotations reference. */

import type { IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type * as r from '../../machinery/resources/resources.ts';
import { kongClusterPlugins, kongConsumers, kongPlugins } from '../../routing/kong/types.ts';
import type { KongView } from '../../routing/kong/view.ts';
import { readable } from '../../routing/readable.ts';
import { middlewares, tlsOptions } from '../../routing/traefik/types.ts';
import type { TraefikView } from '../../routing/traefik/view.ts';
import type { Sources } from '../sources.ts';

/** Undefined if the caller may not read them, or their CRDs are missing. `own`: a namespace whose objects suffice. */
export async function traefikOf(sources: Sources, own?: string): Promise<TraefikView | undefined> {
  const list = async <T extends KubeObject>(resources: readonly r.Resource<T>[]) => {
    const found = await Promise.all(
      resources.map(async (one) => sources.list(one, own && (await sources.isForbidden(one)) ? { namespace: own } : {})),
    );
    return found.some((one) => one) ? found.flatMap((one, index) => readable(resources[index]!, one ?? [])) : undefined;
  };
  const [found, options] = [await list(middlewares), await list(tlsOptions)];
  return found && options && { routes: [], middlewares: found, options };
}

/** Undefined if the caller may not read them. Empty if their CRDs are missing. */
export async function kongOf(sources: Sources, classes: readonly IngressClass[]): Promise<KongView | undefined> {
  for (const resource of [kongPlugins, kongClusterPlugins, kongConsumers] as r.Resource[]) {
    if (await sources.isForbidden(resource)) return undefined;
  }

  const list = async <T extends KubeObject>(resource: r.Resource<T>) => readable(resource, (await sources.list(resource)) ?? []);
  return {
    plugins: await list(kongPlugins),
    clusterPlugins: await list(kongClusterPlugins),
    consumers: await list(kongConsumers),
    classes: classes.map(({ metadata }) => metadata.name),
  };
}
