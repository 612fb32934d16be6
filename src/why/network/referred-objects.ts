/** Reads the other controllers' objects that Ingress annotations reference. */

import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type * as r from '../../machinery/resources/resources.ts';
import { kongClusterPlugins, kongConsumers, kongPlugins } from '../../routing/kong/types.ts';
import type { KongView } from '../../routing/kong/view.ts';
import { readable } from '../../routing/readable.ts';
import { middlewares, tlsOptions } from '../../routing/traefik/types.ts';
import type { TraefikView } from '../../routing/traefik/view.ts';
import { namesIn } from '../../routing/values.ts';
import type { Sources } from '../sources.ts';

interface TraefikNeeds {
  /** A namespace whose objects suffice. */
  own: string | undefined;
  /** The role `edit` may not read TLSOptions. */
  namesOptions: boolean;
}

/** Undefined if the caller may not read what is needed, or the CRDs are missing. */
export async function traefikOf(sources: Sources, { own, namesOptions }: TraefikNeeds): Promise<TraefikView | undefined> {
  const list = async <T extends KubeObject>(resources: readonly r.Resource<T>[]) => {
    const found = await Promise.all(
      resources.map(async (one) => sources.list(one, own && (await sources.isForbidden(one)) ? { namespace: own } : {})),
    );
    return found.some((one) => one) ? found.flatMap((one, index) => readable(resources[index]!, one ?? [])) : undefined;
  };
  const [found, options] = [await list(middlewares), (await list(tlsOptions)) ?? (namesOptions ? undefined : [])];
  return found && options && { routes: [], middlewares: found, options };
}

export function traefikNeedsOf({ metadata: { namespace, annotations = {} } }: Ingress): TraefikNeeds {
  const prefix = 'traefik.ingress.kubernetes.io/router.';
  const areOwn = namesIn(annotations[`${prefix}middlewares`]).every((id) => id.startsWith(`${namespace}-`));
  const namesOptions = `${prefix}tls.options` in annotations;
  return { own: areOwn && !namesOptions ? namespace : undefined, namesOptions };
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
