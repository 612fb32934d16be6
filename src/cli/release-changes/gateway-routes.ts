/** Finds the routes that Kontiki's Gateways now serve differently. */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { AttachedRoute } from '../../routing/gateway/attachment.ts';
import * as g from '../../routing/gateway/resources.ts';
import { gatewayRouting } from '../../routing/gateway/routing.ts';
import type { Filter } from '../../routing/gateway/types.ts';
import { emptyView, type GatewayView, ownGateways, type RouteKindName } from '../../routing/gateway/view.ts';
import { closedBy } from '../../routing/outcomes.ts';
import { readable } from '../../routing/readable.ts';
import type { Finder, Survey } from './survey.ts';

/** Has what decides whether a listener serves a route. Backends do not. */
async function viewOf(survey: Survey): Promise<GatewayView> {
  const list = async <T extends KubeObject>(resource: r.Resource<T>) => readable(resource, await survey.list(resource));
  async function finderOf<T extends KubeObject>(resource: r.Resource<T>) {
    const all = new Map((await list(resource)).map((one) => [`${one.metadata.namespace ?? ''}/${one.metadata.name}`, one]));
    return (namespace: string, name: string) => all.get(`${namespace}/${name}`);
  }

  const parents = { classes: await list(g.gatewayClasses), gateways: await list(g.gateways) };
  if (ownGateways(parents).length === 0) return emptyView;

  const namespaceIn = await finderOf(r.namespaces);
  const routes = [g.httpRoutes, g.grpcRoutes].map(async (one) => [one.kind as RouteKindName, await list(one)] as const);
  return {
    ...emptyView,
    ...parents,
    routes: new Map(await Promise.all(routes)),
    listenerSets: await list(g.listenerSets),
    grants: await list(g.referenceGrants),
    namespace: (name) => namespaceIn('', name),
    secret: await finderOf(r.secrets),
    configMap: await finderOf(r.configMaps),
  };
}

function attachedRoutes(matches: (attached: AttachedRoute) => unknown): Finder {
  return async (survey) =>
    gatewayRouting(await viewOf(survey))
      .routes.filter(matches)
      .map(({ kind, route: { metadata } }) => `${kind} ${metadata.namespace}/${metadata.name}`);
}

export const closingGatewayRoutes: Finder = attachedRoutes(({ refused }) => closedBy(refused).length > 0);

const sharesCredentials = ({ cors }: Filter) => cors?.allowCredentials && cors.allowOrigins?.includes('*');

export const withCredentialsForAll: Finder = attachedRoutes(({ route }) =>
  route.spec.rules?.some((rule) => [rule, ...(rule.backendRefs ?? [])].some(({ filters }) => filters?.some(sharesCredentials))),
);
